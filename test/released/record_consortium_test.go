//go:build record

package released_test

import (
	"encoding/json"
	"os"
	"path/filepath"
)

// keystore records an encrypted key, its password, and its address and peer ID.
func (r *recorder) keystore() {
	dir := r.TempDir()
	r.create(dir, "password.txt", " spaces and ünïcode count \nthe second line doesn't\n")
	r.create(dir, "identity.json", mustRun(r.T, r.program, dir, nil,
		"keygen", "--out", "keystore.json", "--password-file", "password.txt", "--json"))
	r.copyTree("keystore", dir)
}

// consortium records a public directory, the directory of a member that has joined it, and the member line of
// an operator that has not.
func (r *recorder) consortium() {
	dir, otherKeys := r.TempDir(), r.TempDir()
	member := filepath.Join(dir, "member")
	r.must(os.Mkdir(member, 0o700))
	r.create(dir, "new.json", mustRun(r.T, r.program, dir, nil, "org", "new", "acme", "--json",
		"--set", "GP_PAIRS=ETH-USD,BTC-USD", "--set", "GP_FETCHPRICEINTERVAL=1m", "--set", "GP_DEVIATIONTHRESHOLD=0.5%",
		"--member", r.memberLine("alpha", member+"/node.key", "--host", "alpha.example"),
		"--member", r.memberLine("beta", otherKeys+"/beta", "--host", "beta.example:8001"),
		"--member", r.memberLine("gamma", otherKeys+"/gamma"), // behind NAT
		"--member", r.memberLine("delta", otherKeys+"/delta", "--host", "192.0.2.4")))
	r.create(dir, "newcomer.txt", r.memberLine("epsilon", otherKeys+"/epsilon", "--host", "epsilon.example"))
	mustRun(r.T, r.program, member, nil, "org", "join", "../acme", "--set", "GP_PRICERULE=median")
	r.create(dir, "settings.json", r.memberSettings(member))
	r.copyTree("consortium", dir)
}

// memberSettings returns what "config --json" prints in a member's directory.
func (r *recorder) memberSettings(member string) string {
	return mustRun(r.T, r.program, member, memberEnvironment(r.T, member), "config", "--json")
}

// memberLine generates a key, and returns its member line.
func (r *recorder) memberLine(name, keyFile string, flags ...string) string {
	var key struct {
		Line string `json:"member_line"`
	}
	r.must(json.Unmarshal(r.run(nil, append([]string{"keygen", "--json", "--name", name, "--out", keyFile}, flags...)...), &key))
	return key.Line
}

// sharedFile leaves the sources or the rule of some pairs to each member.
const sharedFile = `# The fingerprint covers comments too. ETH-USD has no entry.
sources:
  fund:
    url: ${MOCK_URL}/nav/{base}
    headers: {Authorization: "Bearer ${FUND_TOKEN}"}
    price: $.nav
    exponent: -2
    halt_if: $.halted
  staked: {url: "${MOCK_URL}/quote", price: $.value, decimals: 4, pair: STAKED-ETH}
  desk: {url: "${MOCK_URL}/desk/{base}{quote}", bid: $.bid, ask: $.ask} # only beta uses it, in GP_SOURCES
  a: &aggregator
    url: ${MOCK_URL}/all
    price: $['{base}'].{quote}
  b: *aggregator
  c: *aggregator

pairs:
  ACME-USD: {sources: [fund]}
  NORULE-USD: &three {sources: [a, b, c], symbols: {a: low, b: mid, c: high}}
  FIRST-USD: {<<: *three, rule: first}
  WETH-USD: {min: 1000, max: 5000} # uses the member's sources and rule
  STAKED-USD: {sources: [staked:ETH]} # its leg uses the member's sources
`

// shared records a public directory with a feeds file, and the directory, settings and prices of each of
// sharedMembers.
func (r *recorder) shared() {
	dir, inputs := r.TempDir(), r.TempDir()
	r.create(inputs, "feeds.yaml", sharedFile)
	for name := range sharedMembers {
		r.must(os.Mkdir(filepath.Join(dir, name), 0o700))
	}
	r.create(dir, "new.json", mustRun(r.T, r.program, dir, nil, "org", "new", "acme", "--json",
		"--feeds", inputs+"/feeds.yaml", "--set", "GP_PAIRS=ACME-USD,NORULE-USD,FIRST-USD,WETH-USD,STAKED-USD,ETH-USD",
		"--member", r.memberLine("alpha", dir+"/alpha/node.key", "--host", "alpha.example"),
		"--member", r.memberLine("beta", dir+"/beta/node.key", "--host", "beta.example"),
		"--member", r.memberLine("gamma", inputs+"/gamma"),
		"--member", r.memberLine("delta", inputs+"/delta")))
	for name, flags := range sharedMembers {
		member := filepath.Join(dir, name)
		r.create(member, "token.txt", "secret\n")
		mustRun(r.T, r.program, member, nil, append([]string{
			"org", "join", "../acme", "--set", "FEED_FUND_TOKEN_FILE=token.txt", "--set", "FEED_MOCK_URL=https://mock.example",
		}, flags...)...)
		r.create(dir, name+"-settings.json", r.memberSettings(member))
		prices, detail := feedPrices(r.T, r.program, member, memberEnvironment(r.T, member))
		r.Log(detail)
		r.createJSON(dir, name+"-prices.json", prices)
	}
	r.copyTree("shared", dir)
}
