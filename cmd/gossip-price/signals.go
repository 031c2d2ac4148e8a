package main

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/spf13/cobra"
)

// The first signal terminates the process even if the command is blocked, because main does not wait for the
// command. Only the commands listed in stopRuleOf get a grace period, and a second signal cuts it short.

const (
	// shortGrace is long enough to finish a line of output or an HTTP response.
	shortGrace = time.Second
	// longGrace limits a graceful shutdown. A node needs about 20 s if its disk is unresponsive.
	longGrace = time.Minute
)

var errInterrupted = errors.New("interrupted by a signal")

// stopRule describes how a command handles a signal. With the zero value, it fails immediately.
type stopRule struct {
	grace     time.Duration // how long the command may keep running after its context is canceled
	cleanExit bool          // a signal is the normal way to stop the command, so it exits 0
}

// stopRuleOf returns the stop rule for c, whose flags must already be parsed.
func stopRuleOf(c *cobra.Command) stopRule {
	follow, _ := c.Flags().GetBool("follow") // false for a command without the flag
	watch, _ := c.Flags().GetBool("watch")
	isWatcher := c.Name() == "watch" && !c.Flags().Changed("once") && !c.Flags().Changed("json")
	if follow || watch || isWatcher || c.Name() == "replay-prices" {
		return stopRule{grace: shortGrace, cleanExit: true}
	}
	switch c.CommandPath() {
	case "gossip-price", "gossip-price devnet", "gossip-price relay": // flush work in progress
		return stopRule{grace: longGrace}
	case "gossip-price org new", "gossip-price org join", "gossip-price org change", "gossip-price keygen",
		"gossip-price compose setup":
		return stopRule{grace: longGrace} // finish writing files
	case "gossip-price migrate", "gossip-price compose migrate": // Postgres rolls back an unfinished transaction anyway
		return stopRule{grace: shortGrace}
	}
	return stopRule{}
}

// adoptStopRule sends the command's stop rule to runUntilSignal and returns the context to run it with. For
// commands with a long grace period, it also keeps a blocked stdout from delaying shutdown.
func (p *program) adoptStopRule(ctx context.Context, c *cobra.Command) context.Context {
	if p.stopRules == nil { // not called from runUntilSignal
		return ctx
	}
	rule := stopRuleOf(c)
	p.stopRules <- rule
	if rule.grace == 0 {
		return context.WithoutCancel(ctx) // so the command can't report a bogus server error on exit
	}
	if rule.grace > shortGrace {
		p.Stdout = &stopAwareWriter{out: p.Stdout, stopping: ctx.Done()}
	}
	return ctx
}

// runUntilSignal runs a command and returns the exit code. After a signal the command may still be running.
func (p *program) runUntilSignal(args []string) int {
	signals := catchSignals()
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	p.stopRules = make(chan stopRule, 1)
	ended := make(chan int, 1)
	go func() { ended <- p.run(ctx, args) }()
	select {
	case <-signals:
	case code := <-ended:
		// Ctrl-C also kills the upstream process in a pipeline, so the command may have succeeded on
		// truncated input.
		if code != 0 || !receivePendingSignal(signals) {
			return code
		}
		ended <- code // awaitStop decides whether to use this code
	}
	cancel()
	return p.awaitStop(ended, signals)
}

// awaitStop waits up to the command's grace period and returns the exit code.
func (p *program) awaitStop(ended <-chan int, signals <-chan os.Signal) int {
	var rule stopRule
	select {
	case rule = <-p.stopRules:
	case <-time.After(shortGrace): // no command was started, as with --help
	}
	if rule.grace == 0 {
		return p.fail(errInterrupted)
	}
	select {
	case code := <-ended:
		return code
	case <-signals:
	case <-time.After(rule.grace):
	}
	return p.reportStop(rule)
}

// reportStop returns the exit code for a command that was interrupted by a signal.
func (p *program) reportStop(rule stopRule) int {
	if rule.cleanExit {
		return 0
	}
	return p.fail(errInterrupted)
}

// catchSignals returns a channel that receives termination signals. The default signal disposition is not
// enough: PID 1 in a container has none, and background jobs started by a script ignore SIGINT.
func catchSignals() chan os.Signal {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	if !signal.Ignored(syscall.SIGHUP) { // nohup ignores SIGHUP; leave it that way
		signal.Notify(signals, syscall.SIGHUP)
	}
	return signals
}

// receivePendingSignal reports whether the process has received a signal, including one that the runtime has
// not yet delivered to the channel.
func receivePendingSignal(signals chan os.Signal) bool {
	probe := catchSignals()
	signal.Stop(probe) // returns only after pending signals have reached all channels
	select {
	case <-signals:
		return true
	default:
		return false
	}
}

// stopAwareWriter keeps a full pipe from blocking shutdown.
type stopAwareWriter struct {
	out      io.Writer
	stopping <-chan struct{}
	gaveUp   bool
}

// Write implements io.Writer. If a write blocks for shortGrace during shutdown, it and all later writes fail.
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
