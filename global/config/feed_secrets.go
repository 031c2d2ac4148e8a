package config

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/internal/feeds"
)

// feedPrefix starts the variables that a consortium member sets aside for feeds files. It isn't GP_, because a
// node rejects unknown settings, and node.env must work before and after an upgrade.
const feedPrefix = "FEED_"

// FingerprintFile is the file that 'org join' installs beside a consortium member's roster.
const FingerprintFile = "fingerprint.txt"

// feedSecrets returns the function that resolves ${NAME} in the feeds file at path. That function is called for
// every fetch, so it must not block.
//
// Another member may have written any file that a member's node reads, even one in GP_FEEDS. The same goes for a
// shared file that someone tries on a devnet.
func (c *Config) feedSecrets(path string) func(name string) (string, error) {
	if c.SharedFeeds || c.hasJoined() || isSharedFile(path) {
		return lookUpSetAside
	}
	return c.lookUpOwn
}

func (c *Config) hasJoined() bool {
	_, err := os.Stat(filepath.Join(filepath.Dir(c.SignersFile), FingerprintFile))
	return c.SignersFile != "" && err == nil
}

// isSharedFile reports whether a feeds file is in a public directory, or in a member's copy of one.
func isSharedFile(path string) bool {
	settings, _ := readTextFile(filepath.Join(filepath.Dir(path), "network.env"), feeds.MaxSize) // usually there is none
	return strings.Contains(settings, "GP_SHAREDFEEDS=")
}

func lookUpSetAside(name string) (string, error) {
	return lookUpSecret(feedPrefix+name, "in a consortium, a feeds file reads only "+feedPrefix+" variables. "+
		"If the file may have this secret, set it in node.env")
}

// signerCredential matches the variables with which cloud SDKs and deploy/pkcs11-sign.sh get access to a key.
var signerCredential = regexp.MustCompile(`(?i)^(AWS|AZURE|CLOUDSDK|PKCS11)_`)

// lookUpOwn resolves a name in a file that the operator chose, and may have copied from anywhere.
func (c *Config) lookUpOwn(name string) (string, error) {
	if prefix := signerCredential.FindString(name); prefix != "" && c.RemoteKey != "" {
		return "", fmt.Errorf("%s may give access to a remote key: use a name that doesn't start with %s", name, prefix)
	}
	return lookUpSecret(name, "set it")
}

// lookUpSecret returns the current value of a variable or its file. advice says what to do if both are unset.
func lookUpSecret(name, advice string) (string, error) {
	value, path := input.Trim(os.Getenv(name)), input.Trim(os.Getenv(name+FileSuffix))
	switch {
	case value != "" && path != "":
		return "", fmt.Errorf("set %s or %s%s, not both", name, name, FileSuffix)
	case value != "":
		return value, nil
	case path == "":
		return "", fmt.Errorf("%s is unset: %s, or set %[1]s%[3]s to a file that contains it", name, advice, FileSuffix)
	}
	value, err := readSecret(path)
	if err != nil {
		return "", fmt.Errorf("%s%s: %w", name, FileSuffix, err)
	}
	return value, nil
}
