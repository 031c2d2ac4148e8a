package config

import (
	"cmp"
	"fmt"
	"log/slog"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/global/input"
)

const (
	hidden    = "(hidden)" // replaces a secret
	masked    = "xxxxx"    // replaces part of a URL, as url.URL.Redacted does
	maxQuoted = 200        // longest value quoted in a message, in characters
)

var (
	apiToken    = regexp.MustCompile(`[\w-]{32,}`) // in the path of a URL
	credentials = regexp.MustCompile(`(?is):.*@|password\s*=|://.*(\?|` + apiToken.String() + `)`)
)

// RedactURL removes the password from a database or price URL, whether it is in the user info or the query.
// For HTTP URLs it also masks API tokens. It returns "(hidden)" if an unescaped password might be elsewhere
// in the URL.
func RedactURL(s string) string {
	if _, ok := EmbeddedStore(s); ok {
		return s
	}
	u, err := input.SplitURL(s)
	if err != nil || u.Scheme == "" || u.Fragment != "" || strings.Contains(u.Opaque+u.Path+u.RawQuery, "@") {
		return hidden
	}
	query, err := url.ParseQuery(u.RawQuery)
	if err != nil || query.Has("password") || query.Has("sslpassword") {
		u.RawQuery = hidden
	}
	if strings.HasPrefix(u.Scheme, "http") {
		maskTokens(u)
	}
	return u.Redacted()
}

// maskTokens masks the places where APIs expect a token: a user name without a password, and a long word in
// the path.
func maskTokens(u *url.URL) {
	password, _ := u.User.Password()
	if u.User != nil && password == "" {
		u.User = url.User(masked)
	}
	u.Path = apiToken.ReplaceAllString(u.Path, masked)
}

// redacted returns the value to show in Config.Values. The variable must be valid.
func (v *variable) redacted() string {
	switch {
	case v.text == "" || !v.isSecret():
		return v.text
	case v.isURL():
		return RedactURL(v.text)
	default:
		return "(set)"
	}
}

// quote formats an invalid value or list item for a message. For a secret or a long value, it shows only the
// length.
func (v *variable) quote(text string) string {
	length := utf8.RuneCountInString(text)
	switch {
	case length > maxQuoted:
		return fmt.Sprintf("(%d characters)", length)
	case text != "" && v.mayContainSecret():
		return fmt.Sprintf("(hidden, %d characters)", length)
	default:
		return strconv.Quote(text)
	}
}

// mayContainSecret reports whether the value is a secret or looks like one that was pasted into the wrong
// variable. It checks the whole value, because a comma in a password would split it across list items.
func (v *variable) mayContainSecret() bool {
	_, isFile := EmbeddedStore(v.text)
	isInPlaceOfFile := strings.HasSuffix(v.name, FileSuffix) && strings.Contains(v.text, "://")
	if v.isSecret() && !isFile || isInPlaceOfFile {
		return true
	}
	return credentials.MatchString(v.text) || roster.HideKeys(v.text) != v.text
}

// maxLogged is the longest value logged, in characters. Log collectors truncate or split long lines.
const maxLogged = 500

// LogAttr returns the effective settings as the log group "settings", without secrets or unset variables. The
// Config must come from Load.
func (c Config) LogAttr() slog.Attr {
	return logGroup(c.values, map[string]string{
		"GP_PRICEURL":        hostsOf(c.PriceURL),
		"GP_DATABASEURL":     withoutParameters(c.DatabaseURL),
		"GP_NODEDATABASEURL": withoutParameters(c.NodeDatabaseURL),
	})
}

// LogAttr is like Config.LogAttr. The Relay must come from LoadRelay.
func (r *Relay) LogAttr() slog.Attr {
	providers, err := RPCURLs(r.RPC)
	if err != nil { // the caller has replaced it
		providers = []string{r.RPC}
	}
	hosts := map[string]string{"GP_RELAYNODES": hostsOf(r.Nodes...), "GP_RELAYRPC": hostsOf(providers...)}
	return logGroup(r.values, hosts)
}

// logGroup returns a group of the settings that have a value, substituting the values in replaced. Logs reach
// other machines and people, so they reveal less than 'gossip-price config' does.
func logGroup(settings []Setting, replaced map[string]string) slog.Attr {
	var attrs []slog.Attr
	for _, s := range settings {
		if s.Value != "" {
			attrs = append(attrs, slog.String(s.Name, shorten(cmp.Or(replaced[s.Name], s.Value))))
		}
	}
	return slog.GroupAttrs("settings", attrs...)
}

// hostsOf reduces HTTP URLs to their scheme and host, because any other part could contain a token.
func hostsOf(urls ...string) string {
	hosts := make([]string, len(urls))
	for i, text := range urls {
		hosts[i] = hidden
		if u, err := url.Parse(text); err == nil && RedactURL(text) != hidden {
			hosts[i] = u.Scheme + "://" + u.Host
		}
	}
	return strings.Join(hosts, ",")
}

// withoutParameters strips everything after the database name, because a mistyped parameter may be a
// password.
func withoutParameters(text string) string {
	text = RedactURL(text)
	if end := strings.IndexAny(text, "?&;"); end >= 0 {
		return text[:end]
	}
	return text
}

func shorten(value string) string {
	characters := []rune(value)
	if len(characters) <= maxLogged {
		return value
	}
	return fmt.Sprintf("%s... (%d characters)", string(characters[:maxLogged]), len(characters))
}

var nodeSettingsUsedByRelay = []string{
	"GP_SIGNERS", "GP_ROSTERFILE", "GP_MINIMUMSIGNERCOUNT", "GP_DATADIR", "GP_PAIRS", "GP_DEVIATIONTHRESHOLD",
	"GP_APIADDR", "GP_METRICSADDR", "GP_LOGLEVEL", "GP_LOGFORMAT",
}

// usedByRelay filters a node's settings down to those that a relay uses.
func usedByRelay(node []Setting) []Setting {
	return slices.DeleteFunc(slices.Clone(node), func(s Setting) bool {
		return !slices.Contains(nodeSettingsUsedByRelay, s.Name)
	})
}
