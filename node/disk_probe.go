package node

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/node/health"
)

// diskProbe measures the free space and inspects the key file, so that the checks never wait for a disk.
type diskProbe struct {
	inspect func() health.Machine
	last    atomic.Pointer[health.Machine]
}

// probeLimit is how long an inspection may take until the disk counts as hanging.
const probeLimit = 4 * time.Second

func newDiskProbe(cfg config.Config) *diskProbe {
	p := &diskProbe{inspect: func() health.Machine { return inspectDisk(cfg) }}
	p.last.Store(new(p.inspect()))
	return p
}

// Run inspects the disk every few seconds until ctx ends.
func (p *diskProbe) Run(ctx context.Context) {
	for global.Wait(ctx, health.Period) {
		// Nothing interrupts a call to a disk that hangs, so a node that stops leaves this goroutine behind.
		result := make(chan health.Machine, 1)
		go func() { result <- p.inspect() }()
		p.await(ctx, result)
	}
}

// await publishes a result when it comes. While it is late, the checks learn that the disk does not answer.
func (p *diskProbe) await(ctx context.Context, result <-chan health.Machine) {
	late := time.After(probeLimit)
	for {
		select {
		case <-ctx.Done():
			return
		case machine := <-result:
			p.last.Store(&machine)
			return
		case <-late:
			machine := p.lastResult()
			machine.FreeErr = errors.New("the disk does not answer")
			p.last.Store(&machine)
		}
	}
}

func (p *diskProbe) lastResult() health.Machine { return *p.last.Load() }

func inspectDisk(cfg config.Config) (m health.Machine) {
	m.Free, m.FreeErr = health.FreeSpace(cfg.DataDir)
	if cfg.PrivateKey.IsZero() {
		m.KeyFile = cfg.KeyPath()
		m.KeyErr = signing.CheckKeyFile(m.KeyFile)
	}
	return m
}
