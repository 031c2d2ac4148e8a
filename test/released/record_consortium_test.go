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
	memberLine := func(name, keyFile string, flags ...string) string {
		var key struct {
			Line string `json:"member_line"`
		}
		r.must(json.Unmarshal(r.run(nil, append([]string{"keygen", "--json", "--name", name, "--out", keyFile}, flags...)...), &key))
		return key.Line
	}
	r.create(dir, "new.json", mustRun(r.T, r.program, dir, nil, "org", "new", "acme", "--json",
		"--set", "GP_PAIRS=ETH-USD,BTC-USD", "--set", "GP_FETCHPRICEINTERVAL=1m", "--set", "GP_DEVIATIONTHRESHOLD=0.5%",
		"--member", memberLine("alpha", member+"/node.key", "--host", "alpha.example"),
		"--member", memberLine("beta", otherKeys+"/beta", "--host", "beta.example:8001"),
		"--member", memberLine("gamma", otherKeys+"/gamma"), // behind NAT
		"--member", memberLine("delta", otherKeys+"/delta", "--host", "192.0.2.4")))
	r.create(dir, "newcomer.txt", memberLine("epsilon", otherKeys+"/epsilon", "--host", "epsilon.example"))
	mustRun(r.T, r.program, member, nil, "org", "join", "../acme", "--set", "GP_PRICERULE=median")
	r.create(dir, "settings.json", string(memberSettings(r.T, r.program, member)))
	r.copyTree("consortium", dir)
}
