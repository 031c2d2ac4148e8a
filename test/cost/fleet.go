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
)

// As in ./node.
const (
	members = 4
	quorum  = 3
)

// longestStart is how long a fleet waits for the certificates of its further networks.
const longestStart = 10 * time.Second

// load is what a fleet runs.
type load struct {
	program  string
	networks int
	pairs    int
	interval time.Duration
}

// fleet is the processes of one run.
type fleet struct {
	load
	folder  string
	pids    []int // of all processes
	members []int // the pids whose CPU time counts
	running sync.WaitGroup
	abort   context.CancelCauseFunc // ends the run, and kills all processes
}

// runFleet starts the networks, calls measure, and leaves no process and no file behind. The context of
// measure ends if a process does.
func runFleet(ctx context.Context, l load, measure func(context.Context, *fleet) error) error {
	folder, err := os.MkdirTemp("/dev/shm", "gossip-price-cost-") // in memory, so no disk is measured
	if err != nil {
		return fmt.Errorf("make a folder for the nodes: %w", err)
	}
	defer os.RemoveAll(folder)
	ctx, abort := context.WithCancelCause(ctx)
	f := &fleet{load: l, folder: folder, abort: abort}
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

// startNetworks returns when each network has a certificate. Only the first one must get it: the others may
// be too much for the machine, which is a result.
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
	ctx, cancel := context.WithTimeout(ctx, longestStart)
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
	for number := 1; number <= members; number++ {
		if err := f.startNode(ctx, network, number, strings.TrimSpace(string(address))); err != nil {
			return err
		}
	}
	f.members = append(f.members, f.pids[len(f.pids)-members:]...)
	return nil
}

// path returns the folder of a node.
func (f *fleet) path(network, number int) string {
	return filepath.Join(f.folder, fmt.Sprintf("node-%d-%d", network, number))
}

func (f *fleet) startNode(ctx context.Context, network, number int, bootstrap string) error {
	path := f.path(network, number)
	out, err := os.Create(path + ".out")
	if err != nil {
		return fmt.Errorf("make the output of a node: %w", err)
	}
	defer out.Close()
	command := exec.CommandContext(ctx, f.program, "-data", path, "-bootstrap", bootstrap,
		"-number", fmt.Sprint(number), "-pairs", fmt.Sprint(f.pairs), "-interval", f.interval.String())
	command.Stdout = out
	return f.start(command)
}

// start starts a process that has to run until the end of its context.
func (f *fleet) start(command *exec.Cmd) error {
	stderr, err := os.CreateTemp(f.folder, "stderr-")
	if err != nil {
		return fmt.Errorf("make the log of a process: %w", err)
	}
	defer stderr.Close()
	command.Stderr = stderr
	// Ctrl-C reaches this process alone, which cleans up. If it is killed, the kernel kills the others.
	command.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	if err := command.Start(); err != nil {
		return fmt.Errorf("start a process: %w", err)
	}
	f.pids = append(f.pids, command.Process.Pid)
	f.running.Go(func() {
		_ = command.Wait()                    // ProcessState says how it ended
		said, _ := os.ReadFile(stderr.Name()) // only for the message
		f.abort(fmt.Errorf("%v ended early, %v:\n%.2000s", command, command.ProcessState, said))
	})
	return nil
}

// certificates returns what the members of a network have printed so far.
func (f *fleet) certificates(network int) (all []certificate, err error) {
	for number := 1; number <= members; number++ {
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
