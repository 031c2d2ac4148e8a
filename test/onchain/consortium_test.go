//go:build slow && unix

package onchain_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/test/cluster"
)

// The test follows the guides through the life of a consortium that prices a fund. Each party has its own directory,
// and they exchange only member lines and the public directory. The fund's API is the only mock.
// test/docs/consortium.sh covers running the nodes under Compose and systemd.
func TestConsortiumLifecycleFollowsGuides(t *testing.T) {
	t.Parallel()
	c := &consortium{shell: newShell(t), parties: map[string]*party{}}
	c.found()
	c.deployContract()
	c.startReaders()
	stopWatching := c.watch()
	c.changeFeedsFile()
	from := time.Now()
	c.replaceMember()
	c.replaceStolenKey()
	c.revokeKeyEarly()
	c.auditMirror(from)
	stopWatching()
}

const (
	roundLength = 3 * time.Second
	// changeNotice replaces the guides' hours. It allows for a reader to warn, reload its roster and stop warning.
	changeNotice = "+75s"
	// maxLag is the age at which a price counts as missing. The relay's delivery time is about 22 s here.
	maxLag = 40 * time.Second
)

// party is a member, the relay's operator or the customer.
type party struct {
	*shell
	name, api string
	stop      func()
}

type consortium struct {
	*shell          // the operator of the relay, who also deploys the contract
	parties         map[string]*party
	members         []*party
	relay, customer *party
	owner           *safe
	customerIsLate  atomic.Bool // the customer's mirror is expected to miss prices
}

func (c *consortium) newParty(name string) *party {
	s := &shell{t: c.t, dir: c.t.TempDir(), variables: slices.Clone(c.variables)}
	p := &party{shell: s, name: name, api: fmt.Sprint("127.0.0.1:", cluster.FreePort(c.t))}
	p.run("HOME=$PWD GP_APIADDR=" + p.api)
	c.parties[name] = p
	return p
}

// find returns the first submatch of a pattern.
func (s *shell) find(pattern, text string) string {
	s.t.Helper()
	match := regexp.MustCompile(pattern).FindStringSubmatch(text)
	if match == nil {
		s.t.Fatalf("want %s in:\n%s", pattern, text)
	}
	return match[len(match)-1]
}

// generateKey returns a new party and its member line.
func (c *consortium) generateKey(name string) (*party, string) {
	p := c.newParty(name)
	p.run("echo token-of-" + name + " >token.txt")
	host := fmt.Sprintf("--name %s --host 127.0.0.1:%d", name, cluster.FreePort(c.t))
	output := p.run(c.guide("consortium", "gossip-price keygen", "--name alpha --host alpha.example", host))
	return p, c.find(`member line +(\S+)`, output)
}

// send gives the other parties a copy of p's public directory.
func (p *party) send(others ...*party) {
	for _, other := range others {
		if other != p {
			other.run("rm -rf acme; cp -r " + p.dir + "/acme .")
		}
	}
}

// join sets up and starts a member's node, and returns the fingerprint that it saw.
func (c *consortium) join(p *party) string {
	review := p.run(c.guide("consortium", "--set FEED_FUND_TOKEN_FILE") +
		" --systemd --set GP_PRICEURL=http://127.0.0.1:1 --set GP_APIADDR=" + p.api)
	p.find(`host +http://127.0.0.1:\d+ receives FEED_FUND_TOKEN\n`, review)
	p.startNode()
	c.members = append(c.members, p)
	return p.find(`Fingerprint: (\S+)`, review)
}

// startNode does what the generated unit does.
func (p *party) startNode() {
	p.stop = p.start(`bash -aec '. accepted/network.env; . ./node.env; exec gossip-price'`)
}

// accept has every member review and accept the proposer's directory, and returns the last review.
func (c *consortium) accept(proposer *party) (review string) {
	proposer.send(c.members...)
	var fingerprint string
	for _, p := range c.members {
		var installed bool
		if review, installed = p.try("gossip-price org join acme"); installed || strings.Contains(review, "WARNING") {
			c.t.Fatalf("%s: got success or a warning, want a request to accept the change:\n%s", p.name, review)
		}
		if fingerprint == "" {
			fingerprint = p.find(`Fingerprint: (\S+)`, review)
		}
		p.run(c.guide("consortium", "FINGERPRINT=", "PASTE_IT_HERE", fingerprint))
	}
	return review
}

func (c *consortium) found() {
	fund := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !strings.HasPrefix(r.Header.Get("Authorization"), "Bearer token-of-") {
			http.Error(w, "invalid key", http.StatusUnauthorized)
			return
		}
		fmt.Fprintf(w, `{"data": {"nav": 104.27, "bid_nav": 103.64, "as_of": %q}}`, time.Now().Format(time.RFC3339))
	}))
	c.t.Cleanup(fund.Close)
	var founders []*party
	var lines string
	for _, name := range []string{"alpha", "beta", "gamma", "delta"} {
		p, line := c.generateKey(name)
		founders, lines = append(founders, p), lines+line+"\n"
	}
	alpha := founders[0]
	for name, text := range map[string]string{
		"members.txt": lines, "feeds.yaml": c.guide("feeds", "fund-admin:", "https://api.example.com", fund.URL),
	} {
		c.check(os.WriteFile(filepath.Join(alpha.dir, name), []byte(text), 0o600))
	}
	created := alpha.run(c.guide("consortium", "--feeds feeds.yaml") +
		" --set GP_SETTLEPERIOD=1s --set GP_FLUSHINTERVAL=1s --set GP_FETCHPRICEINTERVAL=" + roundLength.String())
	alpha.send(founders...)
	for _, p := range founders {
		c.find(c.join(p), created)
	}
	c.run("cp -r " + alpha.dir + "/acme .")
}

// deployContract deploys the contract, and hands it to the members' multisig.
func (c *consortium) deployContract() {
	c.startChain(defaultRules, &page{t: c.t, blocks: blocksOf(c.read("../../docs/guides/contracts.md"))})
	c.run(c.guide("contracts", "contract deploy", "--feeds-for all", "--feeds-for all:8")) // no node runs yet
	c.owner = c.deploySafe(4, 3)
	c.run(c.guide("contracts", "transferOwnership", "0xYOURSAFE", c.owner.address))
	c.sendAsOwner(c.acceptOwnership())
}

func (c *consortium) sendAsOwner(data string) {
	if output, succeeded := c.owner.send("$CONTRACT", data, 3); !succeeded {
		c.t.Fatalf("the multisig's call failed:\n%s", output)
	}
}

// startReaders starts the relay and the customer's mirror. They read from the two members that stay.
func (c *consortium) startReaders() {
	gamma, delta := "http://"+c.parties["gamma"].api, "http://"+c.parties["delta"].api
	c.relay, c.customer = c.newParty("relay"), c.newParty("customer")
	c.parties["alpha"].send(c.relay, c.customer)

	address := c.find(`0x\w{40}`, c.relay.run("mkdir .gossip-price; gossip-price keygen --out .gossip-price/relay.key"))
	c.run("cast rpc anvil_setBalance " + address + " 0xffffffffffffffff")
	settings, command, _ := strings.Cut(c.guide("relay", "export GP_RELAYRPC", "https://RPC", "$ETH_RPC_URL",
		"0x..", "$CONTRACT", "http://10.0.0.7:9000", gamma, "http://10.0.0.8:9000", delta), "\n")
	c.relay.run(settings)
	c.relay.start("GP_RELAYHEARTBEAT=1s " + command)
	c.customer.start(c.guide("mirror", "--follow", " --from https://gamma.example", "",
		"https://alpha.example", gamma, "https://beta.example", delta, "127.0.0.1:9100", c.customer.api))
	c.awaitPrice("104.27", "104270000000000000000")
	c.awaitHealthy()
}

const latestNAV = `cast call $CONTRACT 'latest(string)(uint256,uint256,uint256)' ACME-USD`

func (c *consortium) awaitPrice(decimal, onChain string) {
	c.await(latestNAV + " | grep ^" + onChain)
	c.customer.await(`curl -s "http://$GP_APIADDR/v1/prices/latest" | grep '"price":"` + decimal + `"'`)
}

func (c *consortium) awaitHealthy() {
	for _, reader := range []*party{c.relay, c.customer} {
		reader.await("gossip-price status | tee /dev/stderr | grep -q Healthy")
	}
}

// awaitWarning waits until a check reports a problem that contains text.
func (p *party) awaitWarning(check, text string) {
	p.await(fmt.Sprintf(`gossip-price status | tee /dev/stderr | grep -q '%s.*%s'`, check, text))
}

func (c *consortium) changeFeedsFile() {
	alpha := c.parties["alpha"]
	alpha.run("sed -i.old 's/data.nav/data.bid_nav/' acme/feeds.yaml; rm acme/*.old")
	c.find(`\n-    price: \$.data.nav\n\+    price: \$.data.bid_nav\n`, c.accept(alpha))
	for _, p := range c.members {
		p.stop()
		p.startNode()
		p.await("gossip-price healthcheck --ready")
		if p == alpha { // the others have accepted the file, but still use the old one
			p.awaitWarning("settings_agree", "GP_SHAREDFEEDS")
		}
	}
	c.awaitPrice("103.64", "103640000000000000000")
}

// propose runs an 'org change' command, has the members accept it, and starts the newcomer's node. The relay and
// the mirror must warn before the change. propose returns the change's first round.
func (c *consortium) propose(proposer, newcomer *party, command string) time.Time {
	round, err := time.Parse(time.RFC3339, c.find(`starting with round (\S+)`, proposer.run(command)))
	c.check(err)
	c.accept(proposer)
	proposer.send(newcomer)
	c.join(newcomer)
	for _, reader := range []*party{c.relay, c.customer} {
		reader.awaitWarning("roster", "a different roster from ")
	}
	proposer.send(c.relay)
	c.relay.awaitWarning("contract", "missing signer "+newcomer.name)

	// A member gets the call from its own copy of the roster.
	member := &shell{t: c.t, dir: proposer.dir, variables: c.variables}
	output, _ := member.try(c.guide("contracts", "contract check accepted"))
	c.sendAsOwner(c.find(`(?m)^0x\w+$`, output))
	member.run("gossip-price contract check accepted")
	if time.Now().After(round) {
		c.t.Fatalf("the preparations ended %s after the change, want them before it", time.Since(round))
	}
	return round
}

// retire stops a member's node for good.
func (c *consortium) retire(p *party) {
	p.stop()
	c.members = slices.DeleteFunc(c.members, func(other *party) bool { return other == p })
}

func (c *consortium) awaitOnChain(round time.Time) {
	c.await(fmt.Sprintf("[ $(%s | sed -n '2s/ .*//p') -ge %d ]", latestNAV, round.Unix()))
}

// replaceMember has epsilon replace alpha. The customer ignores the warning until it misses prices.
func (c *consortium) replaceMember() {
	beta := c.parties["beta"]
	epsilon, line := c.generateKey("epsilon")
	round := c.propose(beta, epsilon, "EPSILON_MEMBER_LINE="+line+"\n"+c.guide("consortium", "--remove alpha", "+48h", changeNotice))
	c.customerIsLate.Store(true)
	c.awaitOnChain(round)
	c.retire(c.parties["alpha"])
	c.customer.awaitWarning("rows", "skipped")
	c.customer.awaitWarning("roster", "a different roster now")
	beta.send(c.customer)
	c.customer.await(`curl -s "http://$GP_APIADDR/v1/checks" | grep -q 'roster matches[^"]* 2 nodes'`)
	c.customerIsLate.Store(false)
}

// replaceStolenKey follows members.md while a thief runs a node with beta's key.
func (c *consortium) replaceStolenKey() {
	beta, gamma := c.parties["beta"], c.parties["gamma"]
	c.retire(beta)
	beta.run("rm -r data/*")
	address := beta.find(`0x\w{40}`, beta.run("grep '# beta$' acme/roster.txt"))
	stolenAt := time.Now().Add(roundLength).Unix()
	beta.startNode()
	gamma.await(fmt.Sprintf(`curl -s "http://$GP_APIADDR/v1/prices?from=%d" | grep -qi '"signer":"%s"'`, stolenAt, address))
	beta2, line := c.generateKey("beta2")
	round := c.propose(gamma, beta2, "BETA2_MEMBER_LINE="+line+"\n"+c.guide("members", "--remove beta", "+30m", changeNotice))
	gamma.send(c.customer)
	c.awaitOnChain(round.Add(2 * roundLength))
	c.relay.await("gossip-price status | tee /dev/stderr | grep -q Healthy")
	beta.stop()
	c.relay.run("gossip-price contract check acme --owner " + c.owner.address)
}

// revokeKeyEarly removes a key from the contract long before the roster drops it. The feed must go on, and no tool
// may offer to restore the key.
func (c *consortium) revokeKeyEarly() {
	gamma := c.parties["gamma"]
	c.retire(c.parties["epsilon"])
	_, line := c.generateKey("epsilon2")
	c.find(`stolen.*stop`, gamma.run("gossip-price org change acme --remove epsilon --at +30m --add "+line))
	c.accept(gamma)
	gamma.send(c.relay, c.customer)
	c.awaitOnChain(time.Now()) // epsilon's last signature is out of the way
	c.sendAsOwner(gamma.run("gossip-price contract revoke accepted --stolen epsilon --keep-prices 2>/dev/null"))
	c.awaitOnChain(time.Now().Add(8 * roundLength))
	report, _ := c.relay.try("gossip-price contract check acme; gossip-price status")
	if !strings.Contains(report, "no call includes it") || strings.Contains(report, "configure(") {
		c.t.Errorf("want a report of the revoked key, and no call:\n%s", report)
	}
}

// auditMirror checks that the customer has every round since the given time, each signed by its members.
func (c *consortium) auditMirror(from time.Time) {
	c.t.Log(c.customer.await(fmt.Sprintf(`gossip-price prices --all --json --database sqlite:mirror.db |
		gossip-price verify --signers acme --complete --from %d --to %d >audit.txt || { tail audit.txt; false; }
		tail -n 2 audit.txt`, from.Unix(), time.Now().Unix())))
}

// watch samples the contract, the relay and the mirror every second. The relay must reject no round. No price may be
// missing, except from the mirror of a customer who is late, and then that mirror must not be healthy.
func (c *consortium) watch() (stop func()) {
	ctx, cancel := context.WithCancel(c.t.Context())
	contract := &shell{t: c.t, dir: c.dir, variables: c.variables}
	var samples int
	var rejections string
	var worstOnChain, worstMirrored time.Duration
	var watcher sync.WaitGroup
	watcher.Go(func() {
		for ; global.Wait(ctx, time.Second); samples++ {
			output, _ := contract.command(latestNAV + " | sed -n '2s/ .*//p'").Output()
			round, _ := strconv.ParseInt(strings.TrimSpace(string(output)), 10, 64)
			worstOnChain = max(worstOnChain, time.Since(time.Unix(round, 0)))

			var latest struct {
				Round time.Time `json:"round_time"`
			}
			var relay, mirror struct{ Checks []health.Check }
			c.relay.getJSON(ctx, "/v1/checks", &relay)
			if text := fmt.Sprint(relay); strings.Contains(text, "rounds were rejected") {
				rejections = text
			}
			late := c.customerIsLate.Load()
			c.customer.getJSON(ctx, "/v1/prices/latest", &latest)
			c.customer.getJSON(ctx, "/v1/checks", &mirror)
			healthy := !slices.ContainsFunc(mirror.Checks, func(c health.Check) bool { return c.State != health.OK })
			if (healthy || !late) && ctx.Err() == nil {
				worstMirrored = max(worstMirrored, time.Since(latest.Round))
			}
		}
	})
	stop = sync.OnceFunc(func() {
		cancel()
		watcher.Wait()
		c.t.Logf("in %d samples, the oldest price was %s old on chain and %s old in the mirror",
			samples, worstOnChain.Round(time.Second), worstMirrored.Round(time.Second))
		if !c.t.Failed() && (samples == 0 || max(worstOnChain, worstMirrored) > maxLag) {
			c.t.Errorf("want samples, and no price older than %s", maxLag)
		}
		if rejections != "" {
			c.t.Errorf("want every round to be usable on chain, but the relay reported %s", rejections)
		}
	})
	c.t.Cleanup(stop)
	return stop
}

// getJSON leaves result unchanged if the request fails.
func (p *party) getJSON(ctx context.Context, path string, result any) {
	request, _ := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+p.api+path, http.NoBody)
	if response, err := http.DefaultClient.Do(request); err == nil {
		_ = json.NewDecoder(response.Body).Decode(result)
		_ = response.Body.Close()
	}
}
