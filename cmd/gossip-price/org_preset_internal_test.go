package main

import (
	"strings"
	"testing"
)

func TestPresetWritesEachSettingOnce(t *testing.T) { //nolint:paralleltest // changes the working directory
	c := newConsortium(t)
	for dir, flags := range map[string]string{"single": "--nodes 5", "shared": "--members members.txt"} {
		c.run(exitUsage, "unknown preset…onchain", "org new "+dir+" --preset defi "+flags)
		c.run(0, "Created", "org new "+dir+" --preset onchain "+flags)
		text := c.read(dir + "/network.env")
		for name, value := range map[string]string{
			"GP_FETCHPRICEINTERVAL": "15s", "GP_PRICERULE": "median", "GP_MEDIANTOLERANCE": "45%", "GP_MAXDEVIATION": "1%",
			"GP_QUORUMTOLERANCE": "20%",
		} {
			if strings.Count(text, name) != 1 || !strings.Contains(text, "\n"+name+"="+value+"\n") {
				t.Errorf("want exactly one %s, set to %s, in:\n%s", name, value, text)
			}
		}
	}
}

func TestConsortiumSharesItsSourcesUnlessAMemberOverridesThem(t *testing.T) { //nolint:paralleltest // changes the working directory
	c := newConsortium(t)
	const found = "org new lend --members members.txt --preset onchain --set "
	c.run(1, "GP_SOURCES…no direct source", found+"GP_SOURCES=binance:USDT")
	c.run(exitUsage, "GP_PRICEURL is not one of the shared settings", found+"GP_PRICEURL=http://127.0.0.1:1")
	c.run(exitUsage, "single operator…network.env", "org new solo --preset onchain --set GP_PAIRS=BTC-USD")
	c.run(0, "WARNING: GP_MEDIANTOLERANCE…three sources", found+"GP_SOURCES=kraken,bitstamp --dir few")
	before := fingerprintIn(c.run(0, "GP_MEDIANTOLERANCE=10%", found+"GP_MEDIANTOLERANCE=10%"))

	c.enter("alpha")
	c.run(0, "WARNING: node.env overrides…GP_SOURCES", "org join ../lend --set GP_SOURCES=kraken,bitstamp,bitfinex")
	c.enter("beta")
	if out := c.run(0, "GP_SOURCES=kraken", "org join ../lend --set GP_PRICERULE=median"); strings.Contains(out, "overrides") {
		t.Errorf("want no warning about an identical setting in:\n%s", out)
	}

	c.write("../lend/network.env", c.read("../lend/network.env")+"GP_MINIMUMSOURCES=4\n")
	after := fingerprintIn(c.run(1, "+ setting…GP_MINIMUMSOURCES=4", "org join ../lend"))
	if after == before {
		t.Errorf("the fingerprint is still %s, want it to cover the new setting", after)
	}
	c.run(0, "--force-recreate", "org join ../lend --accept "+after)
	c.enter("alpha")
	c.run(1, "won't start", "org join ../lend") // it has only three sources
}

func TestJoinStatesTheCostOfAQuorumTolerance(t *testing.T) { //nolint:paralleltest // changes the working directory
	c := newConsortium(t)
	c.run(0, "Created", "org new lend --members members.txt")
	c.enter("alpha")
	if out := c.run(0, "Fingerprint", "org join ../lend"); strings.Contains(out, "colluding") {
		t.Errorf("want no risk line by default, got:\n%s", out)
	}
	c.write("../lend/network.env", c.read("../lend/network.env")+"GP_QUORUMTOLERANCE=12%\n")
	c.run(1, "+ risk…2 colluding members of 3…12%", "org join ../lend")

	const found = "org new wide --members ../members.txt --set GP_MAXDEVIATION=20% "
	c.run(0, "risk…20% (GP_MAXDEVIATION)", found+"--dir unset")
	c.run(0, "risk…20% (GP_QUORUMTOLERANCE)", found+"--dir equal --preset onchain")
}
