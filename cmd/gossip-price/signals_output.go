package main

import (
	"bytes"
	"io"
	"time"
)

// stopAwareWriter keeps a pipe that nobody reads from holding up a stop.
type stopAwareWriter struct {
	out      io.Writer
	stopping <-chan struct{}
	gaveUp   bool
}

// Write implements io.Writer. During a stop it fails for good if the reader stands still for shortGrace.
func (w *stopAwareWriter) Write(text []byte) (int, error) {
	if w.gaveUp {
		return 0, errInterrupted
	}
	text = bytes.Clone(text) // the write may outlive this call
	written := make(chan error, 1)
	go func() {
		_, err := w.out.Write(text)
		written <- err
	}()
	if err := w.await(written); err != nil {
		return 0, err
	}
	return len(text), nil
}

func (w *stopAwareWriter) await(written <-chan error) error {
	select {
	case err := <-written:
		return err
	case <-w.stopping:
	}
	select {
	case err := <-written:
		return err
	case <-time.After(shortGrace):
		w.gaveUp = true
		return errInterrupted
	}
}
