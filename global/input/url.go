package input

import (
	"cmp"
	"net/url"
	"regexp"
	"strconv"
	"strings"
)

// maxURL is the maximum length of a URL in bytes. A token used as a password can be several thousand bytes
// long.
const maxURL = 64 << 10

const (
	wantHTTP     = "want an http or https URL, such as http://10.0.0.7:9000"
	wantPostgres = "want postgres://USER:PASSWORD@HOST:PORT/DATABASE"
	wantStore    = wantPostgres + " or sqlite:FILE"

	mustEscape = "special characters in the user name and password must be escaped: " +
		"want %40 for @, %23 for #, %2F for /, %3F for ?, %25 for %, %20 for a space, and so on"
)

// ErrSeveralURLs means that a text that must be one URL looks like a list.
var ErrSeveralURLs = malformedf("%s", "seems to contain several URLs, and one server must not get another's API key: "+
	"want one URL, or commas between the URLs where a list is allowed. "+
	"Within a URL, write %2C for a comma, %3B for ;, %7C for |, %20 for a space, and %3A// for another ://")

var (
	libpqKeyword      = regexp.MustCompile(`^\w+\s*=`)
	secondAt          = regexp.MustCompile(`^\w+://[^/@]*@[^/?]*@`)
	userInfo          = regexp.MustCompile(`://[^/@]*@`)
	secondURL         = regexp.MustCompile(`[\s,;|]https?://`)
	beforeHost        = regexp.MustCompile(`^\w+://([^/?#@]*@)?`)
	listSyntax        = regexp.MustCompile(`[,;|\pZ]|:/`)
	variableInURL     = regexp.MustCompile(`\$\{\w+\}|\$[A-Za-z_(][^@]*$`)
	atInParameterName = regexp.MustCompile(`(^|&)[^&=]*@`)
	postgresParts     = regexp.MustCompile(`(?is)^(postgres(?:ql)?://(?:[^/?#]*@)?)([^/?#]*)(.*)$`)
)

// HTTPURL parses the http or https URL of one server. It rejects any unescaped separator or second scheme, because a
// mistyped list is often a valid URL, whose first server would receive the rest. Errors never include any part of the URL.
func HTTPURL(text string) (string, error) {
	text, err := RequestURL(text)
	if listSyntax.MatchString(beforeHost.ReplaceAllString(text, "")) {
		return "", ErrSeveralURLs
	}
	return text, err
}

// RequestURL is like HTTPURL for a request to an API, whose parameters may be lists, as in ?ids=bitcoin,ethereum.
func RequestURL(text string) (string, error) {
	text = Trim(text)
	u, err := parseURL(text, wantHTTP)
	if err != nil {
		return "", err
	}
	_, portErr := strconv.ParseUint(cmp.Or(u.Port(), "0"), 10, 16)
	// A /, ? or # in the password ends the authority early, so the user name is mistaken for the host.
	hostEndsEarly := portErr != nil || strings.HasSuffix(u.Host, ":")
	switch {
	case (u.Scheme != "http" && u.Scheme != "https") || u.Host == "":
		return "", malformedf(wantHTTP)
	case strings.Contains(u.Fragment, "@"), hostEndsEarly && strings.Contains(u.RequestURI(), "@"):
		return "", malformedf("%s", mustEscape)
	case portErr != nil:
		return "", malformedf("port is above 65535: " + wantHTTP)
	default:
		return text, nil
	}
}

// StoreURL parses a database location: sqlite:FILE, a Postgres URL, or libpq keywords such as "host=db
// dbname=prices". FILE is parsed by Path, so pass the text untrimmed. Errors never include any part of the
// text.
func StoreURL(text string) (string, error) {
	scheme, rest, _ := strings.Cut(text, ":")
	scheme = strings.ToLower(Trim(scheme))
	switch {
	case scheme == "sqlite":
		return sqliteURL(rest)
	case (scheme == "postgres" || scheme == "postgresql") && strings.HasPrefix(rest, "//"):
		text = scheme + ":" + rest
	case !isKeywords(text):
		return "", cmp.Or(CheckLiteral(text), malformedf(wantStore))
	}
	text = Trim(text)
	if err := CheckPostgres(text); err != nil {
		return "", err
	}
	return text, nil
}

func isKeywords(text string) bool {
	return libpqKeyword.MatchString(Trim(text)) && !strings.Contains(text, "://")
}

func sqliteURL(file string) (string, error) {
	trimmed := Trim(file)
	switch {
	case trimmed == "" || strings.HasPrefix(trimmed, ":"): // such as :memory:
		return "", malformedf("missing file name: want sqlite:FILE")
	case strings.HasPrefix(trimmed, "//"): // tools disagree on how many slashes mean an absolute path
		return "", malformedf("want sqlite:FILE without //, such as sqlite:/data/prices.db")
	}
	path, err := Path(file)
	if err != nil {
		return "", err
	}
	return "sqlite:" + path, nil
}

// CheckPostgres rejects a connection string that is malformed or has an unescaped password. Part of such a
// password would be mistaken for the host or database name, and leak through errors and DNS queries.
func CheckPostgres(text string) error {
	u, err := parseURL(text, wantPostgres)
	if err != nil {
		return err
	}
	// Postgres ends the password at the first @, whereas net/url ends it at the last.
	hasSecondAt := secondAt.MatchString(text)
	if hasSecondAt || u.Fragment != "" || strings.Contains(u.Path, "@") || atInParameterName.MatchString(u.RawQuery) {
		return malformedf("%s", mustEscape)
	}
	return nil
}

// parseURL is like url.Parse, but its errors explain the cause without quoting the URL.
func parseURL(text, want string) (*url.URL, error) {
	if len(text) > maxURL {
		return nil, malformedf("longer than %d bytes: %s", maxURL, want)
	}
	// Before the first @, a space followed by # is part of the password, not a comment.
	if err := CheckLiteral(userInfo.ReplaceAllString(text, "://")); err != nil {
		return nil, err
	}
	u, err := SplitURL(text)
	switch {
	case secondURL.MatchString(text):
		return nil, ErrSeveralURLs
	case err == nil && !strings.Contains(u.Host, "$"):
		return u, nil
	case variableInURL.MatchString(text):
		return nil, malformedf(hasVariable)
	case isValidWithoutUserInfo(text):
		return nil, malformedf("%s", mustEscape)
	default:
		return nil, malformedf("invalid URL: %s", want)
	}
}

// SplitURL is like url.Parse, but also accepts a Postgres URL with several hosts, such as [::1]:5432,db2, or
// with a socket's directory, such as %2Ftmp. Host contains the whole list. Errors quote the URL, so they may reveal a
// password.
func SplitURL(text string) (*url.URL, error) {
	parts := postgresParts.FindStringSubmatch(text)
	if parts == nil {
		return url.Parse(text)
	}
	before, list, after := parts[1], parts[2], parts[3]
	var hosts []string
	for host := range strings.SplitSeq(list, ",") {
		if strings.HasPrefix(strings.ToUpper(host), "%2F") { // a socket's directory, which net/url rejects
			socket, err := url.PathUnescape(host)
			if err != nil {
				return nil, err
			}
			hosts = append(hosts, socket)
			continue
		}
		one, err := url.Parse("postgres://" + host)
		if err != nil {
			return nil, err
		}
		hosts = append(hosts, one.Host)
	}
	u, err := url.Parse(before + "host" + after)
	if err != nil {
		return nil, err
	}
	u.Host = strings.Join(hosts, ",")
	return u, nil
}

// isValidWithoutUserInfo reports whether a URL parses once its user name and password are removed.
func isValidWithoutUserInfo(text string) bool {
	scheme, rest, _ := strings.Cut(text, "://")
	at := strings.LastIndexByte(rest, '@')
	_, err := SplitURL(scheme + "://" + rest[at+1:])
	return at >= 0 && err == nil
}
