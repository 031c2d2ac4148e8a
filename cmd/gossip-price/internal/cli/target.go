package cli

import (
	"regexp"
	"strings"

	"github.com/spf13/pflag"

	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/input"
)

// TargetDatabase returns the URL of the database that a command changes: --database, or else setting, the value of
// GP_DATABASEURL. An unset shell variable in the flag must not redirect the command to another database, so the flag
// can't be empty or leave out the database's name.
func TargetDatabase(f *pflag.FlagSet, setting string) (string, error) {
	flag := f.Lookup("database")
	if !flag.Changed {
		return setting, nil
	}
	url, err := ParseDatabase("--database", flag.Value.String())
	switch {
	case err != nil:
		return "", err
	case url == "":
		return "", global.Usagef("--database is empty; pass a URL, or leave the flag out to use GP_DATABASEURL")
	case !namesDatabase(url):
		return "", global.Usagef("--database names only a server; add the database's name: postgres://USER:PASSWORD@HOST/DATABASE")
	}
	return url, nil
}

// databaseParameter matches a parameter that selects the database, in a URL or in a list of keywords.
var databaseParameter = regexp.MustCompile(`(^|[?&\s])(dbname|service)\s*=\s*[^&\s]`)

// namesDatabase reports whether a URL selects the database itself. Otherwise PGDATABASE or the user's name would.
func namesDatabase(url string) bool {
	if strings.HasPrefix(url, "sqlite:") || databaseParameter.MatchString(url) {
		return true
	}
	u, err := input.SplitURL(url)
	return err == nil && u.Scheme != "" && len(u.Path) > len("/")
}
