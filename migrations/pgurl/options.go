package pgurl

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

// applyClientOptions handles the libpq options that pgx doesn't know. pgx would send them to the server as settings,
// and the server would reject the connection.
func applyClientOptions(c *pgconn.Config) error {
	// These only tune the client, or offer the server a way to log in. Ignoring them weakens nothing.
	for _, name := range []string{
		"gssdelegation", "gsslib", "load_balance_hosts", "sslcompression", "sslkeylogfile",
		"oauth_client_id", "oauth_client_secret", "oauth_issuer", "oauth_scope", "scram_client_key", "scram_server_key",
	} {
		take(c, name)
	}
	if c.RuntimeParams["client_encoding"] == "auto" { // means the terminal's encoding
		take(c, "client_encoding")
	}
	if name := cmp.Or(c.RuntimeParams["application_name"], take(c, "fallback_application_name")); name != "" {
		c.RuntimeParams["application_name"] = name
	}
	ignoreWaivedRequirements(c)
	applyKeepalives(c)
	keepOptionalTLSPrivate(c)
	return cmp.Or(applyHostaddr(c), applyTLSVersions(c))
}

// take removes an option from the settings that go to the server, and returns its value.
func take(c *pgconn.Config, name string) string {
	value := c.RuntimeParams[name]
	delete(c.RuntimeParams, name)
	return value
}

// ignoreWaivedRequirements removes the security options that pgx can't enforce, if their value requires nothing. With
// any other value, the server rejects the option by name, unless its operator has set up a pooler to ignore it.
func ignoreWaivedRequirements(c *pgconn.Config) {
	for name, waivers := range map[string][]string{
		"gssencmode":  {"", "disable", "prefer"},
		"requiressl":  {"", "0"},
		"requirepeer": {""},
		"sslcrl":      {""},
		"sslcrldir":   {""},
	} {
		if slices.Contains(waivers, c.RuntimeParams[name]) {
			take(c, name)
		}
	}
}

// applyKeepalives configures TCP keepalives. A value that is missing or invalid keeps Go's default.
func applyKeepalives(c *pgconn.Config) {
	number := func(name string) int {
		n, _ := strconv.ParseUint(take(c, name), 10, 15) // Linux allows at most 32767
		return int(n)
	}
	keepalive := net.KeepAliveConfig{
		Enable:   take(c, "keepalives") != "0",
		Idle:     time.Duration(number("keepalives_idle")) * time.Second,
		Interval: time.Duration(number("keepalives_interval")) * time.Second,
		Count:    number("keepalives_count"),
	}
	if keepalive == (net.KeepAliveConfig{Enable: true}) {
		return
	}
	dial := c.DialFunc
	c.DialFunc = func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, address)
		if tcp, ok := conn.(*net.TCPConn); ok {
			_ = tcp.SetKeepAliveConfig(keepalive) // some systems don't support every option
		}
		return conn, err
	}
}

// applyHostaddr connects to each host at its address in hostaddr. The host still selects the password and the
// certificate's name.
func applyHostaddr(c *pgconn.Config) error {
	list := take(c, "hostaddr")
	if list == "" {
		return nil
	}
	hosts := hostsOf(c)
	addresses := strings.Split(list, ",")
	byHost := map[string][]string{}
	for i, host := range hosts {
		network, _ := pgconn.NetworkAddress(host.Host, host.Port)
		if network != "tcp" || len(addresses) != len(hosts) || net.ParseIP(addresses[i]) == nil {
			return errors.New("hostaddr needs one IP address for each host name; remove it, and use its values as the hosts")
		}
		byHost[host.Host] = append(byHost[host.Host], addresses[i])
	}
	c.LookupFunc = func(_ context.Context, host string) ([]string, error) { return byHost[host], nil }
	return nil
}

// applyTLSVersions limits the TLS versions for every host.
func applyTLSVersions(c *pgconn.Config) error {
	versions := map[string]uint16{
		"": 0, "tlsv1": tls.VersionTLS10, "tlsv1.1": tls.VersionTLS11, "tlsv1.2": tls.VersionTLS12, "tlsv1.3": tls.VersionTLS13,
	}
	lowest, knowsLowest := versions[strings.ToLower(take(c, "ssl_min_protocol_version"))]
	highest, knowsHighest := versions[strings.ToLower(take(c, "ssl_max_protocol_version"))]
	if !knowsLowest || !knowsHighest {
		return errors.New("ssl_min_protocol_version or ssl_max_protocol_version is invalid; use TLSv1.2 or TLSv1.3")
	}
	for _, attempt := range attemptsOf(c) {
		if settings := attempt.TLSConfig; settings != nil {
			settings.MinVersion, settings.MaxVersion = max(settings.MinVersion, lowest), highest
		}
	}
	return nil
}
