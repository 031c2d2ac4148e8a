package input

import (
	"context"
	"net"
	"net/netip"
	"strings"
)

const wantHostPort = "want HOST:PORT, such as 127.0.0.1:9000 or [::1]:9000"

// HostPort reads an address to listen at. An empty host means all interfaces, and port 0 or an empty port
// means any free port.
func HostPort(text string) (string, error) {
	text = Trim(text)
	host, port, err := net.SplitHostPort(text)
	switch {
	case strings.Contains(text, "://"):
		return "", refuse("it is a URL: " + wantHostPort)
	case isDigits(text):
		return "", refuse("it has no host: " + wantHostPort)
	case lacksPort(text):
		return "", refuse("it has no port: " + wantHostPort)
	case err != nil || strings.ContainsAny(host, ` /@"'$`):
		return "", refuse(wantHostPort)
	}
	// A port may have a name, such as http. The lookup asks no server.
	if _, err := net.DefaultResolver.LookupPort(context.Background(), "tcp", port); err != nil {
		return "", refuse("its port is no number from 0 to 65535: " + wantHostPort)
	}
	return text, nil
}

func lacksPort(text string) bool {
	_, err := netip.ParseAddr(strings.Trim(text, "[]"))
	isIP := err == nil && !strings.Contains(text, "]:")
	return isIP || !strings.Contains(text, ":")
}
