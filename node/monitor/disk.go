package monitor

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

// diskProbe checks the free space and the key file in the background, so that health checks never block on
// the disk.
type diskProbe struct {
	inspect func() health.Machine
	last    atomic.Pointer[health.Machine]
	began   atomic.Pointer[time.Time] // start of the inspection in progress; nil if there is none
}

// probeLimit is how long an inspection may take before the disk is considered hung.
const probeLimit = 4 * time.Second

func newDiskProbe(cfg config.Config) *diskProbe {
	p := &diskProbe{inspect: func() health.Machine { return inspectDisk(cfg) }}
	p.last.Store(new(p.inspect()))
	return p
}

// start inspects the disk every few seconds until ctx is canceled. A system call on a hung disk can't be
// interrupted, so nothing waits for the goroutine.
func (p *diskProbe) start(ctx context.Context) {
	go func() {
		for global.Wait(ctx, global.UntilTick(health.Period)) {
			p.began.Store(new(time.Now()))
			p.last.Store(new(p.inspect()))
			p.began.Store(nil)
		}
	}()
}

// lastResult returns the latest inspection result. If the current inspection has exceeded probeLimit, FreeErr
// reports a hung disk.
func (p *diskProbe) lastResult() health.Machine {
	machine := *p.last.Load()
	if began := p.began.Load(); began != nil && time.Since(*began) >= probeLimit {
		machine.FreeErr = errors.New("the disk is not responding")
	}
	return machine
}

func inspectDisk(cfg config.Config) (m health.Machine) {
	m.Free, m.FreeErr = global.FreeSpace(cfg.DataDir)
	if cfg.PrivateKey.IsZero() && cfg.RemoteKey == "" {
		m.KeyFile = cfg.KeyPath()
		m.KeyErr = signing.CheckKeyFile(m.KeyFile)
	}
	return m
}
