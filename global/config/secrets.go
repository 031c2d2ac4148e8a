package config

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/input"
)

// FileSuffix is appended to the name of a secret setting to form the variable that names a file containing
// the secret.
const FileSuffix = "_FILE"

// fileVariable returns the _FILE variable of a secret.
func (v *variable) fileVariable() *variable {
	file := &variable{name: v.name + FileSuffix}
	_ = file.Decode(os.Getenv(file.name)) // never fails
	return file
}

// aliasKeyFile treats GP_PRIVATEKEY_FILE as GP_KEYFILE, so that the same permission check applies to both and
// the file is read only by commands that need the key.
func (p *parser) aliasKeyFile(r *raw) {
	file := r.PrivateKey.fileVariable()
	switch {
	case file.text == "":
	case r.PrivateKey.text != "" || r.KeyFile.text != "" || r.RemoteKey.text != "":
		p.reject(file, errors.New("set only one of GP_PRIVATEKEY, GP_PRIVATEKEY_FILE, GP_KEYFILE and GP_REMOTEKEY"))
	default:
		_ = r.KeyFile.Decode(p.parseUntrimmed(file, input.Path)) // never fails
	}
}

// remoteKey parses the location of a remote key. local lists the settings that it replaces.
func (p *parser) remoteKey(remote *variable, local ...*variable) string {
	for _, v := range local {
		if _, _, err := input.RemoteKey(v.text); err == nil {
			p.reject(v, fmt.Errorf("this is a remote key: set %s instead", remote.name))
			v.text = "" // so that it causes no second error
		} else if v.text != "" && remote.text != "" {
			p.reject(v, fmt.Errorf("set %s or %s, not both", v.name, remote.name))
		}
	}
	return parseOne(p, remote, func(text string) (string, error) {
		_, _, err := input.RemoteKey(text)
		return text, err
	})
}

// readSecretFiles reads each secret that has a _FILE variable. aliasKeyFile handles the private key.
func (p *parser) readSecretFiles(table any) {
	for _, v := range nameVariables(table) {
		if v.isSecret() && v.name != "GP_PRIVATEKEY" {
			p.readSecretFile(v)
		}
	}
}

func (p *parser) readSecretFile(v *variable) {
	file := v.fileVariable()
	if file.text == "" {
		return
	}
	if v.text != "" {
		p.reject(file, fmt.Errorf("set %s or %s, not both", v.name, file.name))
		return
	}
	v.file = p.parseUntrimmed(file, input.Path)
	if v.file == "" {
		v.file = hidden // the invalid path may be the secret itself
		return
	}
	secret, err := readSecret(v.file)
	if err != nil {
		p.reject(file, err)
		return
	}
	_ = v.Decode(secret) // never fails
}

// readSecret returns the trimmed content of a file. Its errors include neither the path nor the content.
func readSecret(path string) (string, error) {
	text, err := readTextFile(path, maxValue)
	if err == nil && input.Trim(text) == "" {
		return "", errors.New("the file is empty: write the secret to it or unset the variable")
	}
	return input.Trim(text), err
}

// readTextFile reads at most limit bytes of text. Its errors include neither the path nor the content.
func readTextFile(path string, limit int) (string, error) {
	info, err := os.Stat(path)
	switch {
	case err != nil:
		return "", explainUnreadable(err)
	case info.IsDir():
		return "", errors.New("is a directory (Docker creates one when a mounted file is missing): want a file")
	case !info.Mode().IsRegular(): // reading a pipe could block forever
		return "", errors.New("want a regular file")
	}
	file, err := os.Open(path)
	if err != nil {
		return "", explainUnreadable(err)
	}
	defer func() { _ = file.Close() }()
	return global.ReadText(file, limit)
}

func explainUnreadable(err error) error {
	if pathErr, ok := errors.AsType[*fs.PathError](err); ok {
		err = pathErr.Err
	}
	return fmt.Errorf("%w: want a file that user %d can read", err, os.Geteuid())
}

// DatabaseURL returns GP_DATABASEURL or the content of GP_DATABASEURL_FILE, without validating the URL. It is
// for commands that need no other setting. The error wraps ErrInvalid.
func DatabaseURL() (string, error) {
	v := &variable{name: "GP_DATABASEURL"}
	_ = v.Decode(os.Getenv(v.name)) // never fails
	var p parser
	p.readSecretFile(v)
	return v.untrimmed, p.err()
}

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
