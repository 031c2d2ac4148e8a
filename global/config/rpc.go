package config

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/gossip-price/gossip-price/global/input"
)

// RPCURLs returns the URLs in a value of GP_RELAYRPC, which is one HTTP or HTTPS URL or a comma-separated list of them.
// The error never includes any part of a URL.
//
// A URL may itself contain commas, so a comma separates two URLs only if a scheme follows. It must also be followed by
// a space if the URL embeds another, as in https://proxy/?to=https://a,https://b.
func RPCURLs(text string) ([]string, error) {
	items := splitBeforeURLs(input.Trim(text))
	if len(items) == 1 {
		url, err := input.HTTPURL(text)
		if err != nil {
			return nil, err
		}
		return []string{url}, nil
	}
	last := len(items) - 1
	items[last] = strings.TrimSuffix(items[last], ",") // as in other lists
	var urls []string
	for i, item := range items {
		url, err := input.HTTPURL(item)
		if strings.HasSuffix(input.Trim(item), ",") {
			return nil, fmt.Errorf("item %d is empty: want a value before each comma", i+2)
		}
		if err != nil {
			return nil, fmt.Errorf("item %d: %w", i+1, err)
		}
		urls = append(urls, url)
	}
	return urls, nil
}

var (
	startsWithScheme = regexp.MustCompile(`^\w+://`)
	startsWithHTTP   = regexp.MustCompile(`(?i)^https?://`)
	embedsURL        = regexp.MustCompile(`(?i)://.*(://|%3A%2F%2F)`)
)

func splitBeforeURLs(text string) []string {
	pieces := strings.Split(text, ",")
	items := []string{pieces[0]}
	for _, piece := range pieces[1:] {
		last := len(items) - 1
		if startsNextURL(items[last], piece) {
			items = append(items, piece)
		} else {
			items[last] += "," + piece
		}
	}
	return items
}

// startsNextURL reports whether the comma between before and after separates two URLs.
func startsNextURL(before, after string) bool {
	switch trimmed := input.Trim(after); {
	case !startsWithScheme.MatchString(trimmed):
		return false
	case !strings.HasPrefix(after, trimmed): // a space follows the comma, and a URL has none
		return true
	case embedsURL.MatchString(before): // the comma may belong to a proxy's own list
		return false
	default: // in a query, another scheme may be a parameter's value
		return startsWithHTTP.MatchString(after) || !strings.Contains(before, "?")
	}
}

// parseRPC checks a value of GP_RELAYRPC, and returns it unchanged.
func parseRPC(text string) (string, error) {
	_, err := RPCURLs(text)
	return text, err
}

// mistypedItem matches a URL that seems to run into the next item of a list.
var mistypedItem = regexp.MustCompile(`(?i),wss?://|` + // a scheme that the relay doesn't support
	`^\w+://[^/?]*/[^?]*(` + // or in the path:
	`,["']?https?\W|` + // a quoted or misspelled scheme
	`,[\w-]+(\.[\w-]+)+[:/]|,localhost:|` + // no scheme
	`[^/?=]https?://)`) // no comma

// warnOfMistypedList only warns, because the text is also a valid URL.
func (p *parser) warnOfMistypedList(v *variable) {
	if urls, _ := RPCURLs(v.text); slices.ContainsFunc(urls, mistypedItem.MatchString) {
		p.warnf("%s: a URL seems to contain another provider, whose API key would be sent to the first. "+
			"Write a list as https://FIRST,https://SPARE, without quotes. Write a comma within a URL as %%2C", v.name)
	}
}
