package config

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/agext/levenshtein"

	"github.com/gossip-price/gossip-price/global/input"
)

var (
	// settingName extracts a setting's name, skipping any shell or YAML syntax in front of it. Only the name
	// is ever shown, because the rest of a line such as "GP_X: value" may be a secret.
	settingName = regexp.MustCompile(`^(?i:export\s+|set\s+|\$env:|-\s+)?["']?(GP_[\w.-]{0,64})`)

	// serviceLink matches the variables that Kubernetes injects into pods for a Service named gp or gp-node1.
	serviceLink = regexp.MustCompile(`^GP_([^=]+_)?(SERVICE_HOST=|SERVICE_PORT(_[^=]+)?=|` +
		`PORT_[0-9]+_(TCP|UDP|SCTP)(_(PROTO|PORT|ADDR))?=|PORT=[a-z]+://)`)
)

// nameProblems returns a message for each variable that looks like a setting but would not be read.
func nameProblems(environ []string) []string {
	known := knownNames()
	var problems []string
	for _, entry := range environ {
		written, value, _ := strings.Cut(entry, "=")
		match := settingName.FindStringSubmatch(input.Trim(written))
		if match == nil || input.Trim(value) == "" || serviceLink.MatchString(entry) {
			continue
		}
		if problem := nameProblem(match[1], written, known); problem != "" {
			problems = append(problems, problem)
		}
	}
	return problems
}

// knownNames returns the names of all variables that a node or a relay reads.
func knownNames() (names []string) {
	for _, s := range append(Settings(), RelaySettings()...) {
		names = append(names, s.Name)
		if s.Secret {
			names = append(names, s.Name+FileSuffix)
		}
	}
	return names
}

// nameProblem returns what is wrong with a variable's name, or "" if it is valid. written is the full text
// before the equals sign.
func nameProblem(name, written string, known []string) string {
	obsolete := []string{"GP_PROPOSERS", "GP_PRICEFRESHNESS", "GP_STAGEDELAY"}
	switch {
	case slices.Contains(obsolete, name):
		return name + ": this setting is obsolete: remove it"
	case !slices.Contains(known, name):
		if suggestion := suggestName(name, known); suggestion != "" {
			return fmt.Sprintf("Unknown setting %s. Did you mean %s?", name, suggestion)
		}
		return fmt.Sprintf("Unknown setting %s. See docs/reference/settings.md.", name)
	case written == name:
		return ""
	case strings.HasPrefix(written, "\ufeff"):
		return name + ": the env file starts with a byte order mark: save it as UTF-8 without a BOM"
	case input.Trim(written) == name:
		return fmt.Sprintf("%s: whitespace around the name: want %s=VALUE", name, name)
	default:
		return fmt.Sprintf("%s: extra text around the name, such as 'export' or a colon: want %s=VALUE", name, name)
	}
}

// commonGuesses maps names that people are likely to try to the actual settings. Edit distance would not
// find these. The keys are in the form that normalizeName returns.
var commonGuesses = map[string]string{
	"QUORUM":    "GP_MINIMUMSIGNERCOUNT",
	"ROSTER":    "GP_SIGNERS",
	"MEMBERS":   "GP_SIGNERS",
	"INTERVAL":  "GP_FETCHPRICEINTERVAL",
	"THRESHOLD": "GP_DEVIATIONTHRESHOLD",
	"TOLERANCE": "GP_MEDIANTOLERANCE",
	"RETENTION": "GP_ARCHIVE",
	"EXCHANGES": "GP_SOURCES",
	"PEERS":     "GP_BOOTSTRAPADDR",
	"DBURL":     "GP_DATABASEURL",
	"RPCURL":    "GP_RELAYRPC",
}

// suggestName returns the setting that an unknown name was probably meant to be, or "" if none is close.
func suggestName(name string, known []string) string {
	name = normalizeName(name)
	if setting, ok := commonGuesses[name]; ok {
		return setting
	}
	distance := func(setting string) int { return levenshtein.Distance(name, normalizeName(setting), nil) }
	nearest := slices.MinFunc(known, func(a, b string) int { return distance(a) - distance(b) })
	// Swapping two letters costs two edits. Beyond that, a typo rarely changes more than a third of a name.
	if distance(nearest) > max(2, len(normalizeName(nearest))/3) {
		return ""
	}
	return nearest
}

// normalizeName removes the prefix and underscores from a name and converts it to upper case.
func normalizeName(name string) string {
	return strings.ToUpper(strings.ReplaceAll(strings.TrimPrefix(name, prefix), "_", ""))
}
