package org

import (
	"cmp"
	"fmt"
	"time"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/input"
)

// Network is what a contract must know of an organisation.
type Network struct {
	Name      string // GP_NETWORK
	Roster    *roster.Roster
	Round     time.Duration // GP_FETCHPRICEINTERVAL
	Heartbeat time.Duration // GP_HEARTBEAT; zero if the nodes sign a price in each round
}

// ReadNetwork reads a folder that New has made. It opens no file with a key. now is the wall clock.
func ReadNetwork(dir string, now time.Time) (Network, error) {
	f, err := readFolder(dir, now, mountedRoster)
	if err != nil {
		return Network{}, fmt.Errorf("read organisation: %w", err)
	}
	heartbeat, err := f.heartbeat()
	if err != nil {
		return Network{}, fmt.Errorf("read organisation: %w", err)
	}
	return Network{Name: f.network, Roster: f.roster.Roster, Round: f.interval, Heartbeat: heartbeat}, nil
}

func (f *folder) heartbeat() (time.Duration, error) {
	if f.setting(networkFile, "GP_DEVIATIONTHRESHOLD") == "" {
		return 0, nil
	}
	text := cmp.Or(f.setting(networkFile, "GP_HEARTBEAT"), config.Default().Heartbeat.String())
	heartbeat, err := input.Duration(text)
	if err != nil {
		return 0, fmt.Errorf("%s: GP_HEARTBEAT=%q: %w", networkFile, text, err)
	}
	return heartbeat, nil
}
