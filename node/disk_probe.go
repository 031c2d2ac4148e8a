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
	began   atomic.Pointer[time.Time] // of the running inspection; nil: none runs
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
	// Nothing interrupts a call to a disk that hangs, so a node that stops leaves this goroutine behind.
	go func() {
		for global.Wait(ctx, global.UntilTick(health.Period)) {
			p.began.Store(new(time.Now()))
			p.last.Store(new(p.inspect()))
			p.began.Store(nil)
		}
	}()
	<-ctx.Done()
}

// lastResult returns the last inspection. While the next one is late, it says that the disk does not answer.
func (p *diskProbe) lastResult() health.Machine {
	machine := *p.last.Load()
	if began := p.began.Load(); began != nil && time.Since(*began) >= probeLimit {
		machine.FreeErr = errors.New("the disk does not answer")
	}
	return machine
}

func inspectDisk(cfg config.Config) (m health.Machine) {
	m.Free, m.FreeErr = health.FreeSpace(cfg.DataDir)
	if cfg.PrivateKey.IsZero() {
		m.KeyFile = cfg.KeyPath()
		m.KeyErr = signing.CheckKeyFile(m.KeyFile)
	}
	return m
}
