package org

import (
	"strings"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/node/org/internal/envfile"
)

// installedRoster is the roster's path on a node's machine, as in docs/guides/deploy.md.
const installedRoster = "/etc/gossip-price/roster.txt"

// pointSettingsToRoster replaces the GP_SIGNERS address list in network.env, which a change makes stale, with
// the roster's path. The Compose file and local.sh set their own path in GP_ROSTERFILE.
func pointSettingsToRoster(settings string) string {
	if list := envfile.Parse(settings)["GP_SIGNERS"]; list == "" || !roster.IsList(list) {
		return settings
	}
	return envfile.Set(settings, "GP_SIGNERS", installedRoster)
}

// pointScriptToRoster adds GP_ROSTERFILE to a local.sh written by release 64e38eb.
func pointScriptToRoster(script string) string {
	if setsRosterFile(script) {
		return script
	}
	return strings.Replace(script, "\nGP_DATADIR=", "\n"+scriptSetting+"\nGP_DATADIR=", 1)
}

const scriptSetting = "GP_ROSTERFILE=$PWD/roster.txt"

func setsRosterFile(script string) bool { return strings.Contains(script, "GP_ROSTERFILE=") }
