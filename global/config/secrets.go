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

// FileSuffix turns the name of a secret setting into that of the variable for a file with its value.
const FileSuffix = "_FILE"

// fileVariable returns the variable that names the file of a secret.
func (v *variable) fileVariable() *variable {
	file := &variable{name: v.name + FileSuffix}
	_ = file.Decode(os.Getenv(file.name)) // never fails
	return file
}

// aliasKeyFile treats GP_PRIVATEKEY_FILE as GP_KEYFILE. So one rule says who may read a key, and only
// commands that need the key read it.
func (p *parser) aliasKeyFile(r *raw) {
	file := r.PrivateKey.fileVariable()
	switch {
	case file.text == "":
	case r.PrivateKey.text != "" || r.KeyFile.text != "":
		p.refuse(file, errors.New("want only one of GP_PRIVATEKEY, GP_PRIVATEKEY_FILE and GP_KEYFILE"))
	default:
		_ = r.KeyFile.Decode(p.parseUntrimmed(file, input.Path)) // never fails
	}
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
		p.refuse(file, fmt.Errorf("want %s or %s, not both", v.name, file.name))
		return
	}
	v.file = p.parseUntrimmed(file, input.Path)
	if v.file == "" {
		v.file = hidden // the invalid path may be the secret itself
		return
	}
	secret, err := readSecret(v.file)
	if err != nil {
		p.refuse(file, err)
		return
	}
	_ = v.Decode(secret) // never fails
}

// readSecret returns the text of a file, without blanks around it. Its errors have neither path nor content.
func readSecret(path string) (string, error) {
	info, err := os.Stat(path)
	switch {
	case err != nil:
		return "", explainUnreadable(err)
	case info.IsDir():
		return "", errors.New("it is a folder, as Docker makes one for a mount of a missing file: want a file")
	case !info.Mode().IsRegular(): // a pipe could block for ever
		return "", errors.New("want a regular file")
	}
	file, err := os.Open(path)
	if err != nil {
		return "", explainUnreadable(err)
	}
	defer func() { _ = file.Close() }()
	text, err := global.ReadText(file, maxValue)
	if err != nil {
		return "", err
	}
	if input.Trim(text) == "" {
		return "", errors.New("the file is empty: want the secret in it, or no variable")
	}
	return input.Trim(text), nil
}

func explainUnreadable(err error) error {
	if pathErr, ok := errors.AsType[*fs.PathError](err); ok {
		err = pathErr.Err
	}
	return fmt.Errorf("%w: want a file that user %d can read", err, os.Geteuid())
}

// DatabaseURL returns GP_DATABASEURL, or the content of its file, unchecked. It is for commands that read no
// other setting. The error wraps ErrInvalid.
func DatabaseURL() (string, error) {
	v := &variable{name: "GP_DATABASEURL"}
	_ = v.Decode(os.Getenv(v.name)) // never fails
	var p parser
	p.readSecretFile(v)
	return v.untrimmed, p.err()
}

const (
	hidden    = "(hidden)" // stands for a secret
	masked    = "xxxxx"    // stands for a part of a URL, as in package url
	maxQuoted = 200        // characters of a value in a message
)

var (
	apiToken    = regexp.MustCompile(`[\w-]{32,}`) // in the path of a URL
	credentials = regexp.MustCompile(`(?is):.*@|password\s*=|://.*(\?|` + apiToken.String() + `)`)
)

// RedactURL returns a database or price URL without its password, be it before the host or in the query, and
// an HTTP URL also without tokens. If an unescaped password may be elsewhere in the URL, it returns
// "(hidden)".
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

// maskTokens hides the places where APIs take a token: a user without a password, and a long word of the
// path.
func maskTokens(u *url.URL) {
	password, _ := u.User.Password()
	if u.User != nil && password == "" {
		u.User = url.User(masked)
	}
	u.Path = apiToken.ReplaceAllString(u.Path, masked)
}

// redacted returns a valid value for Config.Values.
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

// quote returns a wrong value, or an item of it, for a message. Of a secret or a long text it tells the
// length.
func (v *variable) quote(text string) string {
	length := utf8.RuneCountInString(text)
	switch {
	case length > maxQuoted:
		return fmt.Sprintf("(%d characters)", length)
	case text != "" && v.mayHoldSecret():
		return fmt.Sprintf("(hidden, %d characters)", length)
	default:
		return strconv.Quote(text)
	}
}

// mayHoldSecret also finds a secret that was pasted into the wrong variable. It looks at the whole value,
// because a comma in a password splits that password into items.
func (v *variable) mayHoldSecret() bool {
	_, isFile := EmbeddedStore(v.text)
	isInPlaceOfFile := strings.HasSuffix(v.name, FileSuffix) && strings.Contains(v.text, "://")
	if v.isSecret() && !isFile || isInPlaceOfFile {
		return true
	}
	return credentials.MatchString(v.text) || roster.HideKeys(v.text) != v.text
}

// maxLogged bounds the characters of a value. Collectors cut or split long lines.
const maxLogged = 500

// LogAttr returns the settings in force of a Config that Load has made, as the group "settings". It has no
// secret and no unset variable.
func (c Config) LogAttr() slog.Attr {
	return logGroup(c.values, map[string]string{
		"GP_PRICEURL":        hostsOf(c.PriceURL),
		"GP_DATABASEURL":     withoutParameters(c.DatabaseURL),
		"GP_NODEDATABASEURL": withoutParameters(c.NodeDatabaseURL),
	})
}

// LogAttr returns the settings in force of a Relay that LoadRelay has made, as Config.LogAttr does.
func (r *Relay) LogAttr() slog.Attr {
	hosts := map[string]string{"GP_RELAYNODES": hostsOf(r.Nodes...), "GP_RELAYRPC": hostsOf(r.RPC)}
	return logGroup(r.values, hosts)
}

// logGroup returns the settings that are set. A value in replaced is logged instead of the real one: logs go
// to other machines and other people, so they get less than 'gossip-price config' shows.
func logGroup(settings []Setting, replaced map[string]string) slog.Attr {
	var attrs []slog.Attr
	for _, s := range settings {
		if s.Value != "" {
			attrs = append(attrs, slog.String(s.Name, shorten(cmp.Or(replaced[s.Name], s.Value))))
		}
	}
	return slog.GroupAttrs("settings", attrs...)
}

// hostsOf keeps only scheme and host of HTTP URLs: a token may be of any length, and anywhere else.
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

// withoutParameters cuts the URL of a database after its name: a mistyped parameter may be a password.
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
	return fmt.Sprintf("%s.. (%d characters)", string(characters[:maxLogged]), len(characters))
}

var nodeSettingsOfRelay = []string{
	"GP_SIGNERS", "GP_ROSTERFILE", "GP_MINIMUMSIGNERCOUNT", "GP_DATADIR", "GP_PAIRS",
	"GP_APIADDR", "GP_METRICSADDR", "GP_LOGLEVEL", "GP_LOGFORMAT",
}

// usedByRelay returns those of a node's settings that a relay uses.
func usedByRelay(node []Setting) []Setting {
	return slices.DeleteFunc(slices.Clone(node), func(s Setting) bool { return !slices.Contains(nodeSettingsOfRelay, s.Name) })
}
