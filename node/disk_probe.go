package node

import (
	"context"
	"sync/atomic"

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

func newDiskProbe(cfg config.Config) *diskProbe {
	p := &diskProbe{inspect: func() health.Machine { return inspectDisk(cfg) }}
	p.last.Store(new(p.inspect()))
	return p
}

// Run inspects the disk every few seconds until ctx ends.
func (p *diskProbe) Run(ctx context.Context) {
	for global.Wait(ctx, health.Period) {
		p.last.Store(new(p.inspect()))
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
