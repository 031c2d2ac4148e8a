package cli

import (
	"fmt"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/node/api"
)

// URLFlag adds the --url flag. Pass its value to Client.
func URLFlag(c *cobra.Command) *string {
	var target string
	TextFlag(c.Flags(), &target, "url",
		"`URL` of the node's API, such as http://10.0.0.7:9000 (default: from GP_APIADDR)")
	return &target
}

// Client returns an API client for the node at rawURL, or at GP_APIADDR if rawURL is empty.
func Client(rawURL string) (*api.Client, error) {
	if rawURL == "" {
		cfg, err := config.LoadWithoutRoster()
		return api.NewClient(cfg.APIAddr), err
	}
	withScheme := rawURL
	if !strings.Contains(rawURL, "://") {
		withScheme = "http://" + rawURL
	}
	if _, err := input.HTTPURL(withScheme); err != nil {
		return nil, fmt.Errorf("invalid --url: %w", err)
	}
	return api.NewClient(rawURL), nil
}

var idPrefix = regexp.MustCompile(`^0x([0-9a-f]{2}){1,32}$`)

// ParseRound parses an argument of the form ROUND|ID|latest. For a round, it returns the Unix time. For an
// ID, it adds the ID to query. Errors wrap global.ErrUsage.
func ParseRound(arg string, query url.Values) (round string, err error) {
	word := strings.ToLower(input.Trim(arg))
	if word == "latest" {
		return "", nil
	}
	if idPrefix.MatchString(word) {
		query.Set("id", word)
		return "", nil
	}
	if strings.HasPrefix(word, "0x") {
		const expected = "0x followed by an even number of hex digits"
		return "", global.Usagef("invalid ID prefix %.80q: expected %s", arg, expected)
	}
	start, err := input.TimeBefore(arg, time.Now())
	if err != nil {
		return "", global.Usagef("%.80q is not a round, an ID or 'latest': %w", arg, err)
	}
	if start.Unix() < 0 {
		return "", global.Usagef("invalid round %.80q: the time is before 1970", arg)
	}
	return strconv.FormatInt(start.Unix(), 10), nil
}
