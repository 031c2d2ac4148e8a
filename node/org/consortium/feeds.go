package consortium

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/rogpeppe/go-internal/diff"

	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/node/org/internal/envfile"
	"github.com/gossip-price/gossip-price/node/org/internal/textfile"
)

const (
	feedsFile       = "feeds.yaml"
	howToShareFeeds = "to share a feeds file, use 'org new --feeds', or put feeds.yaml in the public directory " +
		"and add GP_SHAREDFEEDS=true to network.env"
)

var (
	// invisible matches the characters that could make a reviewer see different lines than the parser does.
	invisible = regexp.MustCompile(`[^\t\n\pL\pM\pN\pP\pS\p{Zs}]`)
	// disguised matches a user name, a placeholder or a lookalike letter, which could hide a URL's real host.
	disguised = regexp.MustCompile(`@|[^$]\{|[^[:graph:]]`)
)

// checkFeeds normalizes and validates the shared feeds file, if there is one, and finds its hosts.
func (n *Network) checkFeeds() (err error) {
	if !n.config.SharedFeeds {
		_, _, err = n.config.CheckFeeds(settingsFile, "pairs: {}") // GP_SOURCES must then work on its own
		return err
	}
	n.feedsText = strings.TrimRight(n.feedsText, "\n") + "\n"
	if at := invisible.FindStringIndex(n.feedsText); at != nil {
		return fmt.Errorf("%s:%d: remove the invisible character %+q",
			feedsFile, 1+strings.Count(n.feedsText[:at[0]], "\n"), n.feedsText[at[0]:at[1]])
	}
	n.hosts, n.feedsNotes, err = n.config.CheckFeeds(feedsFile, n.feedsText)
	for host := range n.hosts {
		if disguised.MatchString(host) {
			return fmt.Errorf("%s: %+.80q: members must see which host gets their secrets, so write it in ASCII, "+
				"and put credentials in a header and placeholders in the path", feedsFile, host)
		}
	}
	return err
}

// feedsFiles returns the feeds file in dir, if there is one.
func (n *Network) feedsFiles(dir string) []textfile.File {
	if !n.config.SharedFeeds {
		return nil
	}
	return []textfile.File{textfile.Replacement(filepath.Join(dir, feedsFile), n.feedsText)}
}

// describeFeeds returns the whole feeds file, or how it has changed. Unlike the rest of the review, it
// needs an ordered diff, because moving a line can change its meaning.
func (n *Network) describeFeeds(before *Network) string {
	if before == nil && n.feedsText != "" {
		return "\n" + feedsFile + ":\n" + strings.TrimSuffix("  "+strings.ReplaceAll(n.feedsText, "\n", "\n  "), "  ")
	}
	old := cmp.Or(before, n).feedsText
	changes := diff.Diff(acceptedDir+"/"+feedsFile, []byte(old), feedsFile, []byte(n.feedsText))
	return string(changes[max(0, bytes.IndexByte(changes, '\n')):]) // drop the "diff OLD NEW" header
}

// LocalWarning returns lines that say why the node in the current directory won't start or price as n says, or "".
func (n *Network) LocalWarning() string {
	text, _ := textfile.Read(localFile) // without it, the node can't start, and says why
	local := envfile.Parse(text)
	var warnings strings.Builder
	settings := maps.Clone(n.settings)
	for _, name := range pricingSettings {
		if own, isSet := local[name]; isSet {
			if shared := settings[name]; shared != "" && shared != own {
				fmt.Fprintf(&warnings, "WARNING: node.env overrides the shared %s=%s, so your node may disagree with the "+
					"others in a crash. Unless you intend that, remove it from node.env.\n", name, shared)
			}
			settings[name] = own
		}
	}
	return warnings.String() + n.startWarning(local, settings)
}

// startWarning checks the variables in node.env, and the shared settings as they override them.
func (n *Network) startWarning(local, settings map[string]string) string {
	for _, name := range slices.Sorted(maps.Keys(local)) {
		path := local[name] // never printed, because it could be the secret itself
		// An absolute path may exist only in the container.
		if _, err := os.Stat(path); err != nil && path != "" && isFileSetting(name) && !filepath.IsAbs(path) {
			return fmt.Sprintf("WARNING: %s in node.env names a file that doesn't exist. Create it and, with Compose, "+
				"add it to the node's volumes.\n", name)
		}
	}
	if local["GP_FEEDS"] != "" {
		return "WARNING: your node reads only the feeds file in GP_FEEDS (see node.env), which the fingerprint " +
			"doesn't cover.\n"
	}
	c, err := config.Parse(settings)
	if err == nil && c.SharedFeeds {
		_, _, err = c.CheckFeeds(feedsFile, n.feedsText)
	}
	if err != nil {
		return fmt.Sprintf("WARNING: your node won't start until you edit node.env: %v\n", err)
	}
	missing := slices.Concat(slices.Collect(maps.Values(n.hosts))...)
	missing = slices.DeleteFunc(missing, func(name string) bool { return local[name]+local[name+config.FileSuffix] != "" })
	if slices.Sort(missing); len(missing) > 0 {
		return fmt.Sprintf("WARNING: your node won't start until you add these secrets to node.env: %s.\n",
			strings.Join(slices.Compact(missing), ", "))
	}
	return ""
}
