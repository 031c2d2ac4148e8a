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

// The first signal ends the process, whatever its command waits for: main does not wait for the command.
// Only the commands that stopRuleOf names get time to finish. A second signal cuts that time short.

const (
	// shortGrace is enough to finish a line of output, or an answer.
	shortGrace = time.Second
	// longGrace bounds an orderly stop. A node needs about 20 s while its disk hangs.
	longGrace = time.Minute
)

var errInterrupted = errors.New("interrupted by a signal")

// stopRule says what a signal does to a command. With the zero value the command fails at once.
type stopRule struct {
	grace       time.Duration // how long the command may go on after its context has ended
	isNormalEnd bool          // the command runs until a signal comes, and has nothing to lose
}

// stopRuleOf returns the rule for a command whose flags are parsed.
func stopRuleOf(c *cobra.Command) stopRule {
	follow, _ := c.Flags().GetBool("follow") // false for a command without the flag
	watch, _ := c.Flags().GetBool("watch")
	if follow || watch || c.Name() == "replay-prices" {
		return stopRule{grace: shortGrace, isNormalEnd: true}
	}
	switch c.CommandPath() {
	case "gossip-price", "gossip-price devnet", "gossip-price relay": // they save what they have begun
		return stopRule{grace: longGrace}
	case "gossip-price org new", "gossip-price org change", "gossip-price keygen": // they finish their files
		return stopRule{grace: longGrace}
	case "gossip-price migrate": // the server takes back an unfinished transaction in any case
		return stopRule{grace: shortGrace}
	}
	return stopRule{}
}

// adoptStopRule sends the rule of a command to runUntilSignal, and returns the command's context. With a long
// grace it also keeps a blocked stdout from delaying the stop.
func (p *program) adoptStopRule(ctx context.Context, c *cobra.Command) context.Context {
	if p.stopRules == nil { // nobody waits for signals
		return ctx
	}
	rule := stopRuleOf(c)
	p.stopRules <- rule
	if rule.grace == 0 {
		return context.WithoutCancel(ctx) // otherwise the command could blame its server, just before the exit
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
		// Ctrl-C also ends the program that feeds this one, so a success may be about half of the input.
		if code != 0 || !receivePendingSignal(signals) {
			return code
		}
		ended <- code // put it back: awaitStop decides whether it counts
	}
	cancel()
	return p.awaitStop(ended, signals)
}

// awaitStop gives a command the time of its rule, and returns the exit code.
func (p *program) awaitStop(ended <-chan int, signals <-chan os.Signal) int {
	var rule stopRule
	select {
	case rule = <-p.stopRules:
	case <-time.After(shortGrace): // no command runs, as with --help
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

// reportStop returns the exit code of a command that a signal has cut short.
func (p *program) reportStop(rule stopRule) int {
	if rule.isNormalEnd {
		return 0
	}
	return p.fail(errInterrupted)
}

// catchSignals returns the channel of the signals that end the program. Their default action would not do:
// process 1 of a container has none, and the background jobs of a script ignore SIGINT.
func catchSignals() chan os.Signal {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	if !signal.Ignored(syscall.SIGHUP) { // it is under nohup
		signal.Notify(signals, syscall.SIGHUP)
	}
	return signals
}

// receivePendingSignal reports whether a signal has reached the process, even if it is still on its way to
// the channel.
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
