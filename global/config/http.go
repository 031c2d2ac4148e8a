package config

import (
	"errors"
	"regexp"
	"strings"

	"github.com/gossip-price/gossip-price/global/input"
)

// This file reads where a node serves HTTP, and where it asks.

var numericPort = regexp.MustCompile(`^\S*:\d+$`)

// parseAPIAddr rejects a named or empty port, because commands such as status make a URL of the address.
func parseAPIAddr(text string) (string, error) {
	addr, err := input.HostPort(text)
	if err == nil && !numericPort.MatchString(addr) {
		return "", errors.New("want HOST:PORT with a number as port, such as 127.0.0.1:9000")
	}
	return addr, err
}

// parseOrigin returns an origin as browsers send it, or *.
func parseOrigin(text string) (string, error) {
	const want = "want an origin such as https://example.com, without a path, or * alone"
	if text == "*" {
		return text, nil
	}
	origin, err := input.HTTPURL(strings.ToLower(strings.TrimSuffix(text, "/")))
	scheme, host, _ := strings.Cut(origin, "://")
	if err != nil || strings.ContainsAny(host, "/?#@*") {
		return "", errors.New(want)
	}
	defaultPorts := map[string]string{"http": ":80", "https": ":443"}
	return strings.TrimSuffix(origin, defaultPorts[scheme]), nil
}

// parsePriceURL reads a URL to which the path of a request can be added.
func parsePriceURL(text string) (string, error) {
	priceURL, err := input.HTTPURL(text)
	if strings.ContainsAny(priceURL, "?#") {
		return "", errors.New("want an http or https URL without a query or a #")
	}
	return priceURL, err
}
