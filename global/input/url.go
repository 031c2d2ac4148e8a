package input

import (
	"cmp"
	"net/url"
	"regexp"
	"strconv"
	"strings"
)

// maxURL bounds a URL, in bytes. Tokens in place of a password have some thousands.
const maxURL = 64 << 10

const (
	wantHTTP     = "want an http or https URL, such as http://10.0.0.7:9000"
	wantPostgres = "want postgres://USER:PASSWORD@HOST:PORT/DATABASE"
	wantStore    = wantPostgres + " or sqlite:FILE"

	mustEscape = "special characters of its user and password must be escaped: " +
		"want %40 for @, %23 for #, %2F for /, %3F for ?, %25 for %, %20 for a blank, and %XX for others"
)

var (
	libpqKeyword  = regexp.MustCompile(`^\w+\s*=`)
	secondAt      = regexp.MustCompile(`^\w+://[^/@]*@[^/?]*@`)
	userInfo      = regexp.MustCompile(`://[^/@]*@`)
	secondURL     = regexp.MustCompile(`[\s;]https?://`)
	variableInURL = regexp.MustCompile(`\$\{\w+\}|\$[A-Za-z_(][^@]*$`)
	postgresParts = regexp.MustCompile(`(?is)^(postgres(?:ql)?://(?:[^/?#]*@)?)([^/?#]*)(.*)$`)
)

// HTTPURL reads an http or https URL with a host. No error shows a part of it.
func HTTPURL(text string) (string, error) {
	text = Trim(text)
	u, err := parseURL(text, wantHTTP)
	if err != nil {
		return "", err
	}
	_, portErr := strconv.ParseUint(cmp.Or(u.Port(), "0"), 10, 16)
	// A / ? or # in the password ends the host early, so the user is taken for the host.
	hostEndsEarly := portErr != nil || strings.HasSuffix(u.Host, ":")
	switch {
	case (u.Scheme != "http" && u.Scheme != "https") || u.Host == "":
		return "", refuse(wantHTTP)
	case strings.Contains(u.Fragment, "@"), hostEndsEarly && strings.Contains(u.RequestURI(), "@"):
		return "", refuse("%s", mustEscape)
	case portErr != nil:
		return "", refuse("its port is above 65535: " + wantHTTP)
	default:
		return text, nil
	}
}

// StoreURL reads where a price store is: sqlite:FILE, a Postgres URL, or the keywords of libpq such as
// "host=db dbname=prices". FILE is read by Path, so pass the text untrimmed. No error shows a part of it.
func StoreURL(text string) (string, error) {
	scheme, rest, _ := strings.Cut(text, ":")
	scheme = strings.ToLower(Trim(scheme))
	switch {
	case scheme == "sqlite":
		return sqliteURL(rest)
	case (scheme == "postgres" || scheme == "postgresql") && strings.HasPrefix(rest, "//"):
		text = scheme + ":" + rest
	case !isKeywords(text):
		return "", cmp.Or(CheckLiteral(text), refuse(wantStore))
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
		return "", refuse("it names no file: want sqlite:FILE")
	case strings.HasPrefix(trimmed, "//"): // programs differ in how many slashes make a path absolute
		return "", refuse("want sqlite:FILE without //, such as sqlite:/data/prices.db")
	}
	path, err := Path(file)
	if err != nil {
		return "", err
	}
	return "sqlite:" + path, nil
}

// CheckPostgres refuses a connection string that is broken, or whose password must be escaped. A part of
// that password would be taken for the host or the database, and errors and DNS queries would show it.
func CheckPostgres(text string) error {
	u, err := parseURL(text, wantPostgres)
	if err != nil {
		return err
	}
	// Postgres ends the password at the first @, and package url at the last one.
	hasSecondAt := secondAt.MatchString(text)
	if hasSecondAt || u.Fragment != "" || strings.Contains(u.Path, "@") || hasAtInParameterName(u) {
		return refuse("%s", mustEscape)
	}
	return nil
}

func hasAtInParameterName(u *url.URL) bool {
	for parameter := range strings.SplitSeq(u.RawQuery, "&") {
		name, _, _ := strings.Cut(parameter, "=")
		if strings.Contains(name, "@") {
			return true
		}
	}
	return false
}

// parseURL is url.Parse with errors that name the cause. Those of package url quote the URL.
func parseURL(text, want string) (*url.URL, error) {
	if len(text) > maxURL {
		return nil, refuse("it is longer than %d bytes: %s", maxURL, want)
	}
	// A blank and a # before the first @ are part of a password, and no comment.
	if err := CheckLiteral(userInfo.ReplaceAllString(text, "://")); err != nil {
		return nil, err
	}
	u, err := SplitURL(text)
	switch {
	case secondURL.MatchString(text):
		return nil, refuse("it has several URLs: want one, or commas between those of a list")
	case err == nil && !strings.Contains(u.Host, "$"):
		return u, nil
	case variableInURL.MatchString(text):
		return nil, refuse(hasVariable)
	case isRightWithoutUser(text):
		return nil, refuse("%s", mustEscape)
	default:
		return nil, refuse("it is no URL: %s", want)
	}
}

// SplitURL is url.Parse that also takes the list of hosts in a Postgres URL, such as [::1]:5432,db2. Host
// then has the whole list. Errors quote the URL, so they may show a password.
func SplitURL(text string) (*url.URL, error) {
	parts := postgresParts.FindStringSubmatch(text)
	if parts == nil {
		return url.Parse(text)
	}
	before, list, after := parts[1], parts[2], parts[3]
	var hosts []string
	for host := range strings.SplitSeq(list, ",") {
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

// isRightWithoutUser reports whether the fault of a URL lies before its last @.
func isRightWithoutUser(text string) bool {
	scheme, rest, _ := strings.Cut(text, "://")
	at := strings.LastIndexByte(rest, '@')
	_, err := SplitURL(scheme + "://" + rest[at+1:])
	return at >= 0 && err == nil
}
