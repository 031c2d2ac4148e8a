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

// URLFlag adds the flag --url, whose value is for Client.
func URLFlag(c *cobra.Command) *string {
	var target string
	TextFlag(c.Flags(), &target, "url",
		"`URL` of the node, such as http://10.0.0.7:9000; default: the node of GP_APIADDR")
	return &target
}

// Client returns a client of the node that a flag names, or of that of the settings.
func Client(flagged string) (*api.Client, error) {
	if flagged == "" {
		cfg, err := config.LoadWithoutRoster()
		return api.NewClient(cfg.APIAddr), err
	}
	withScheme := flagged
	if !strings.Contains(flagged, "://") {
		withScheme = "http://" + flagged
	}
	if _, err := input.HTTPURL(withScheme); err != nil {
		return nil, fmt.Errorf("read --url: %w", err)
	}
	return api.NewClient(flagged), nil
}

var idPrefix = regexp.MustCompile(`^0x([0-9a-f]{2}){1,32}$`)

// ParseRound reads an argument of the form ROUND|ID|latest. It returns a round, or adds an id to the query.
// Errors wrap global.ErrUsage.
func ParseRound(what string, query url.Values) (round string, err error) {
	word := strings.ToLower(input.Trim(what))
	if word == "latest" {
		return "", nil
	}
	if idPrefix.MatchString(word) {
		query.Set("id", word)
		return "", nil
	}
	if strings.HasPrefix(word, "0x") {
		const want = "0x and an even number of its first digits"
		return "", fmt.Errorf("%w: %.80q is no id: want %s", global.ErrUsage, what, want)
	}
	start, err := input.TimeBefore(what, time.Now())
	if err != nil {
		return "", fmt.Errorf("%w: %.80q is no round, id or 'latest': %w", global.ErrUsage, what, err)
	}
	if start.Unix() < 0 {
		return "", fmt.Errorf("%w: %.80q is no round: it is before 1970", global.ErrUsage, what)
	}
	return strconv.FormatInt(start.Unix(), 10), nil
}
