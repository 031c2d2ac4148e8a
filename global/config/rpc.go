package config

import (
	"errors"
	"fmt"

	"github.com/gossip-price/gossip-price/global/input"
)

// RPCURLs parses a value of GP_RELAYRPC, which is one HTTP or HTTPS URL or a comma-separated list of them. Every comma
// separates two URLs, so a server never receives a part of the next one. The error never includes any part of a URL.
func RPCURLs(text string) ([]string, error) {
	urls := input.List(text)
	if len(urls) == 0 {
		return nil, errors.New(wantURL)
	}
	for i, url := range urls {
		_, err := input.HTTPURL(url)
		if err != nil && len(urls) > 1 {
			err = fmt.Errorf("item %d: %w. Write a list as https://FIRST,https://SPARE, and a comma within a URL as %%2C", i+1, err)
		}
		if err != nil {
			return nil, err
		}
	}
	return urls, nil
}

const wantURL = "want an http or https URL"

// parseRPC checks a value of GP_RELAYRPC, and returns it unchanged.
func parseRPC(text string) (string, error) {
	_, err := RPCURLs(text)
	return text, err
}
