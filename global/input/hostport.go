package input

import (
	"context"
	"net"
	"net/netip"
	"strings"
)

const wantHostPort = "want HOST:PORT, such as 127.0.0.1:9000 or [::1]:9000"

// HostPort parses a listen address. An empty host means all interfaces, and port 0 or an empty port means any
// free port.
func HostPort(text string) (string, error) {
	text = Trim(text)
	host, port, err := net.SplitHostPort(text)
	switch {
	case strings.Contains(text, "://"):
		return "", malformedf("got a URL: " + wantHostPort)
	case isDigits(text):
		return "", malformedf("missing host: " + wantHostPort)
	case isMissingPort(text):
		return "", malformedf("missing port: " + wantHostPort)
	case err != nil || strings.ContainsAny(host, ` /@"'$`):
		return "", malformedf(wantHostPort)
	}
	// The port may be a service name such as http. Looking it up does not use the network.
	if _, err := net.DefaultResolver.LookupPort(context.Background(), "tcp", port); err != nil {
		return "", malformedf("port is not a number from 0 to 65535: " + wantHostPort)
	}
	return text, nil
}

func isMissingPort(text string) bool {
	_, err := netip.ParseAddr(strings.Trim(text, "[]"))
	isIP := err == nil && !strings.Contains(text, "]:")
	return isIP || !strings.Contains(text, ":")
}
