package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/test/kmstest"
)

// withRemoteMember creates the public directory kms, whose member epsilon has a remote key, and enters that
// member's directory. It returns the key's address.
func withRemoteMember(t *testing.T, key *kmstest.Key) (c *consortiumTest, address string) {
	t.Helper()
	key.Setenv(t)
	c = newConsortium(t)
	var info map[string]string
	out := c.run(0, "", "keygen --json --name epsilon --host epsilon.example --from "+key.Location)
	if err := json.Unmarshal([]byte(out), &info); err != nil {
		t.Fatal(err)
	}
	want := "epsilon=" + info["address"] + "@/dns/epsilon.example/tcp/8000/p2p/" + info["peer_id"]
	if info["member_line"] != want || len(info) != 3 {
		t.Errorf("got %v, want the member line %s and no private key", info, want)
	}
	c.run(0, "3 of 4", "org new kms --members members.txt --member "+want) // checks that the peer ID matches the address
	if err := os.Mkdir("epsilon", 0o700); err != nil {
		t.Fatal(err)
	}
	c.enter("epsilon")
	return c, info["address"]
}

// setFlags returns the flags that give a node access to key. Without them, a cloud SDK would look for a metadata
// server.
func setFlags(key *kmstest.Key) (flags string) {
	for _, variable := range key.Env {
		if !strings.HasSuffix(variable, "=") {
			flags += " --set " + variable
		}
	}
	return flags
}

func (c *consortiumTest) wantIn(path string, texts ...string) {
	c.Helper()
	for _, want := range texts {
		if got := c.read(path); !strings.Contains(got, want) {
			c.Errorf("want %q in %s:\n%s", want, path, got)
		}
	}
}

func TestJoinWithRemoteKeyMountsCredentials(t *testing.T) { //nolint:paralleltest // changes the working directory
	key := kmstest.Google(t)
	c, _ := withRemoteMember(t, key)
	c.write("google.json", c.read(os.Getenv("GOOGLE_APPLICATION_CREDENTIALS")))
	join := "org join ../kms --key " + key.Location + " --set CLOUDSDK_API_ENDPOINT_OVERRIDES_CLOUDKMS=" + key.URL +
		" --set GOOGLE_APPLICATION_CREDENTIALS="
	c.run(exitFailure, "missing.json", join+"missing.json")
	c.wantFiles("*", "google.json")

	c.run(0, "You are epsilon", join+"google.json")
	c.wantIn("node.env", "\nGP_REMOTEKEY="+key.Location+"\n", "\nGOOGLE_APPLICATION_CREDENTIALS=google.json\n")
	c.wantIn("docker-compose.yaml", "      - ./data:/data\n      - ./google.json:/data/google.json:ro ")
	if compose := c.read("docker-compose.yaml"); strings.Contains(compose, "/secrets") {
		t.Errorf("want no key file in:\n%s", compose)
	}
}

func TestJoinWithRemoteKeyUnderSystemd(t *testing.T) { //nolint:paralleltest // changes the working directory
	key := kmstest.AWS(t)
	c, address := withRemoteMember(t, key)
	c.run(exitFailure, "the key in "+key.Location+" ("+address+") is not a member", "org join ../acme --key "+key.Location+setFlags(key))
	c.run(0, "You are epsilon", "org join ../kms --systemd --key "+key.Location+setFlags(key))
	if env := c.read("node.env"); !strings.Contains(env, "\nGP_REMOTEKEY="+key.Location+"\n") || strings.Contains(env, "KEYFILE") {
		t.Errorf("want only the remote key in:\n%s", env)
	}
}

func TestRemoteKeyMisuseIsRejected(t *testing.T) { //nolint:paralleltest // changes the working directory
	kmstest.AWS(t).Setenv(t)
	c := newConsortium(t)
	c.enter("alpha")
	c.run(exitUsage, "never leaves its KMS", "keygen --from awskms://a --out copy.key")
	c.run(exitUsage, "never leaves its KMS", "keygen --from awskms://a --password-file p")
	c.run(exitUsage, "create it there", "keygen --out awskms://a")
	c.run(exitFailure, "want awskms://ALIAS", "keygen --from vault://a")
	c.run(exitFailure, "starts with awskms://", "keygen --from alias/a")
	c.run(exitFailure, "open awskms://missing: ", "keygen --from awskms://missing")
	c.run(exitFailure, "want awskms://ALIAS", "org join ../acme --key vault://a")
	c.run(exitUsage, "remove --password-file", "org join ../acme --key awskms://a --password-file p")
	c.run(exitUsage, "needs --systemd", "org join ../acme --key command://./sign")
	c.run(exitFailure, "./sign", "org join ../acme --systemd --key command://./sign")
	c.run(exitUsage, "see --key", "org join ../acme --set GP_REMOTEKEY=awskms://a")

	// Another party writes the public directory, so nothing in it may name a program or be one.
	if err := os.WriteFile("../acme/sign", []byte("#!/bin/sh\ntouch ran\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	c.run(exitFailure, "is public", "org join ../acme --systemd --key command://../acme/sign")
	shared := c.read("../acme/network.env")
	for _, name := range []string{"GP_REMOTEKEY", "GP_RELAYREMOTEKEY"} {
		c.write("../acme/network.env", shared+name+"=command://"+filepath.Join(c.root, "acme", "sign")+"\n")
		c.run(exitFailure, name+" is not one of the shared settings", "org join ../acme")
	}
	c.wantFiles("*", "node.key")
}
