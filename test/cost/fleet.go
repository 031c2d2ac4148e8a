//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/test/oldjournal"
)

// These must match the defaults of ./node.
const (
	members     = 4
	quorum      = 3
	networkName = "cost"
	pairFormat  = "P%04d-USD"
)

// startTimeout is how long a fleet waits for the networks after the first to produce a certificate.
const startTimeout = 10 * time.Second

// load describes the networks that a fleet runs.
type load struct {
	program  string
	networks int
	extra    int // members in each network beyond the usual four
	pairs    int
	interval time.Duration
	history  time.Duration // how far back the members' journals reach at the start
}

func (l load) size() int { return members + l.extra }

// fleet is the set of processes in one run.
type fleet struct {
	load
	dir     string
	pids    []int // all processes
	members []int // PIDs of the members, whose CPU time is measured
	running sync.WaitGroup
	abort   context.CancelCauseFunc // ends the run and kills all processes
}

// runFleet starts the networks, calls measure, and then cleans up all processes and files. The context passed
// to measure is canceled if any process exits.
func runFleet(ctx context.Context, l load, measure func(context.Context, *fleet) error) error {
	dir, err := os.MkdirTemp("/dev/shm", "gossip-price-cost-") // in memory, to exclude disk latency
	if err != nil {
		return fmt.Errorf("create data directory: %w", err)
	}
	defer os.RemoveAll(dir)
	ctx, abort := context.WithCancelCause(ctx)
	f := &fleet{load: l, dir: dir, abort: abort}
	defer f.running.Wait()
	defer abort(nil)
	if err := f.startNetworks(ctx); err != nil {
		return err
	}
	if err := measure(ctx, f); err != nil {
		return err
	}
	return context.Cause(ctx)
}

// startNetworks starts the networks and waits for a certificate from each. Only the first network has to
// produce one. The others may overload the machine, which is a valid result.
func (f *fleet) startNetworks(ctx context.Context) error {
	if err := f.startNetwork(ctx, 0); err != nil {
		return err
	}
	if err := f.awaitCertificate(ctx, 0); err != nil {
		return err
	}
	for network := 1; network < f.networks; network++ {
		if err := f.startNetwork(ctx, network); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	for network := 1; network < f.networks; network++ {
		err := f.awaitCertificate(ctx, network)
		if err != nil && !errors.Is(err, context.DeadlineExceeded) {
			return err
		}
	}
	return nil
}

func (f *fleet) startNetwork(ctx context.Context, network int) error {
	if err := f.fillJournals(ctx, network); err != nil {
		return err
	}
	if err := f.startNode(ctx, network, 0, ""); err != nil {
		return err
	}
	var address []byte
	err := await(ctx, "the address of a bootstrap node", func() (_ bool, err error) {
		address, err = os.ReadFile(f.path(network, 0) + ".out")
		return len(address) > 0, err
	})
	if err != nil {
		return err
	}
	for number := 1; number <= f.size(); number++ {
		if err := f.startNode(ctx, network, number, strings.TrimSpace(string(address))); err != nil {
			return err
		}
	}
	f.members = append(f.members, f.pids[len(f.pids)-f.size():]...)
	return nil
}

// fillJournals gives each member of a network the same old journal, if the load has a history.
func (f *fleet) fillJournals(ctx context.Context, network int) error {
	if f.history == 0 {
		return nil
	}
	policy := consensus.Policy{Network: networkName, Interval: f.interval, Quorum: quorum}
	for i := range f.pairs {
		policy.Pairs = append(policy.Pairs, price.Pair(fmt.Sprintf(pairFormat, i)))
	}
	first := f.path(network, 1)
	err := oldjournal.Create(ctx, filepath.Join(first, networkName+".db"), policy, time.Now(), f.history)
	for number := 2; number <= members && err == nil; number++ {
		err = os.CopyFS(f.path(network, number), os.DirFS(first))
	}
	if err != nil {
		return fmt.Errorf("create full journals: %w", err)
	}
	return nil
}

// path returns a node's data directory.
func (f *fleet) path(network, number int) string {
	return filepath.Join(f.dir, fmt.Sprintf("node-%d-%d", network, number))
}

func (f *fleet) startNode(ctx context.Context, network, number int, bootstrap string) error {
	path := f.path(network, number)
	out, err := os.Create(path + ".out")
	if err != nil {
		return fmt.Errorf("create node output file: %w", err)
	}
	defer out.Close()
	command := exec.CommandContext(ctx, f.program, "-data", path, "-bootstrap", bootstrap,
		"-number", fmt.Sprint(number), "-members", fmt.Sprint(f.size()),
		"-pairs", fmt.Sprint(f.pairs), "-interval", f.interval.String())
	command.Stdout = out
	return f.start(command)
}

// start starts a process, and aborts the run if the process exits before its context is canceled.
func (f *fleet) start(command *exec.Cmd) error {
	stderr, err := os.CreateTemp(f.dir, "stderr-")
	if err != nil {
		return fmt.Errorf("create process log: %w", err)
	}
	defer stderr.Close()
	command.Stderr = stderr
	// With separate process groups, Ctrl-C reaches only this process, which then cleans up. Pdeathsig kills
	// the children if this process is killed.
	command.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	if err := command.Start(); err != nil {
		return fmt.Errorf("start a process: %w", err)
	}
	f.pids = append(f.pids, command.Process.Pid)
	f.running.Go(func() {
		_ = command.Wait()                      // ProcessState has the exit status
		output, _ := os.ReadFile(stderr.Name()) // only used in the error message
		f.abort(fmt.Errorf("%v exited unexpectedly (%v):\n%.2000s", command, command.ProcessState, output))
	})
	return nil
}

// certificates returns the certificates that a network's members have printed so far.
func (f *fleet) certificates(network int) (all []certificate, err error) {
	for number := 1; number <= f.size(); number++ {
		text, err := os.ReadFile(f.path(network, number) + ".out")
		if err != nil {
			return nil, fmt.Errorf("read certificates: %w", err)
		}
		list, err := parseCertificates(string(text), f.pairs)
		if err != nil {
			return nil, err
		}
		all = append(all, list...)
	}
	return all, nil
}

func (f *fleet) awaitCertificate(ctx context.Context, network int) error {
	return await(ctx, "the first certificate of a network", func() (bool, error) {
		list, err := f.certificates(network)
		return len(list) > 0, err
	})
}
