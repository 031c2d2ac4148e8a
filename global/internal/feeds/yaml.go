package feeds

import (
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"sort"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"
	"golang.org/x/text/encoding/charmap"

	"github.com/gossip-price/gossip-price/global/input"
)

// Aliases can repeat a node many times, so the file's size alone doesn't limit the work. These limits do.
const (
	maxProblems = 100
	maxItems    = 32   // in a list, or in a mapping other than the top-level sources and pairs
	maxScalar   = 8192 // bytes
)

// Problem is a mistake in the file. It never quotes a value that could be a secret.
type Problem struct {
	Line int    // 0 if unknown
	Key  string // such as pairs.BNB-USD.rule; empty for the file as a whole
	Text string // what is wrong, and the fix
}

// value is a YAML node and its position in the file. The zero value means that the key is missing.
type value struct {
	node *yaml.Node
	line int
	key  string // the path from the top level
	name string // the last part of the path, as written
}

func (v value) isSet() bool { return v.node != nil }

func (v value) isMapping() bool { return v.isSet() && v.node.Kind == yaml.MappingNode }

func (p *parser) failf(v value, format string, args ...any) {
	p.problems = addProblem(p.problems, v, fmt.Sprintf(format, args...))
}

func (p *parser) warnf(v value, format string, args ...any) {
	p.warnings = addProblem(p.warnings, v, fmt.Sprintf(format, args...))
}

func addProblem(problems []Problem, v value, text string) []Problem {
	problem := Problem{Line: v.line, Key: v.key, Text: text}
	if len(problems) == maxProblems || slices.Contains(problems, problem) {
		return problems
	}
	return append(problems, problem)
}

// syntaxReason extracts the reason for a syntax error, up to any word that is quoted from the file.
var syntaxReason = regexp.MustCompile(`^(?:yaml: )?(?:line \d+: )?(.*?)(?: '[^']{2,}'.*)?(?:\n|$)`)

// root returns the top-level node, which is unset if the syntax is invalid.
func (p *parser) root(text string) value {
	if !utf8.ValidString(text) { // saved as "ANSI" on Windows
		text, _ = charmap.Windows1252.NewDecoder().String(text) // never fails
	}
	documents, err := decode(text)
	switch {
	case err != nil:
		p.failf(value{line: lineOfError(text, err)}, "invalid YAML (%s): align the keys with spaces, not tabs, "+
			"and quote values that contain punctuation", syntaxReason.FindStringSubmatch(err.Error())[1])
		return value{}
	case len(documents) == 0:
		p.failf(value{}, "the file is empty: add a pairs section, or don't pass the file")
		return value{}
	case len(documents) > 1:
		p.failf(value{line: documents[1].Line}, "a second YAML document starts here: remove the ---")
	}
	return value{node: documents[0].Content[0], line: documents[0].Content[0].Line}
}

// decode returns up to two YAML documents from text.
func decode(text string) (documents []yaml.Node, err error) {
	decoder := yaml.NewDecoder(strings.NewReader(text))
	for len(documents) < 2 {
		var node yaml.Node
		if err := decoder.Decode(&node); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return nil, err
		}
		documents = append(documents, node)
	}
	return documents, nil
}

// lineOfError returns the first line at which text has a syntax error. The error's own line number is often
// that of the enclosing section.
func lineOfError(text string, want error) int {
	lines := slices.Collect(strings.Lines(text))
	return sort.Search(len(lines), func(n int) bool {
		_, err := decode(strings.Join(lines[:n], ""))
		return err != nil && err.Error() == want.Error()
	})
}

func followAlias(node *yaml.Node) *yaml.Node {
	if node.Kind == yaml.AliasNode {
		return node.Alias
	}
	return node
}

// plainKey matches the keys that are safe to print. Anything else may be a misplaced secret.
var plainKey = regexp.MustCompile(`^[\w./-]{1,32}$`)

// members returns the members of a mapping in file order, followed by those that it inherits with "<<". The
// first occurrence of a key wins. A mapping may have limit keys of its own, and inherit as many again.
func (p *parser) members(v value, limit int) (members []value) {
	seen := map[string]bool{}
	for pending, merged := []value{v}, 0; len(pending) > 0; merged++ {
		own := p.ownMembers(pending[0], limit)
		pending = pending[1:]
		for _, m := range own {
			if m.name == "<<" {
				m.key = v.key
				parents := []value{m}
				if m.node.Kind == yaml.SequenceNode {
					parents = p.items(m, "<<: [*first, *second]")
				}
				pending = append(parents, pending...)
			} else if !seen[m.name] {
				seen[m.name] = true
				members = append(members, m)
			}
		}
		if merged > maxItems || len(members) > 2*limit {
			p.failf(v, "<< forms a cycle or inherits too much: want at most %d mappings and %d keys", maxItems, limit)
			return nil
		}
	}
	return members
}

func (p *parser) ownMembers(v value, limit int) (members []value) {
	switch {
	case !v.isSet() || v.node.Tag == "!!null" || len(p.problems) == maxProblems:
		return nil
	case v.node.Kind != yaml.MappingNode:
		p.failf(v, "want indented lines of the form 'key: value', with a space after the colon")
		return nil
	case len(v.node.Content) > 2*limit:
		p.failf(v, "too many keys: want at most %d", limit)
		return nil
	}
	lines := map[string]int{}
	for pair := range slices.Chunk(v.node.Content, 2) {
		name, shown := pair[0].Value, pair[0].Value
		if !plainKey.MatchString(name) {
			shown = "?"
		}
		m := value{followAlias(pair[1]), pair[0].Line, strings.TrimPrefix(v.key+"."+shown, "."), name}
		if first, repeated := lines[name]; repeated {
			p.failf(m, "already set on line %d: remove one of the two", first)
			continue
		}
		lines[name] = m.line
		members = append(members, m)
	}
	return members
}

// fields returns the members of a mapping by name, and rejects unknown ones.
func (p *parser) fields(v value, known ...string) map[string]value {
	fields := map[string]value{}
	for _, m := range p.members(v, maxItems) {
		if slices.Contains(known, m.name) {
			fields[m.name] = m
		} else {
			p.failf(m, "unknown key: want one of %s", strings.Join(known, ", "))
		}
	}
	return fields
}

// items returns the items of a list.
func (p *parser) items(v value, example string) (items []value) {
	if !v.isSet() {
		return nil
	}
	if n := len(v.node.Content); v.node.Kind != yaml.SequenceNode || n == 0 || n > maxItems {
		p.failf(v, "want a list of 1 to %d items, such as %s", maxItems, example)
		return nil
	}
	for _, node := range v.node.Content {
		items = append(items, value{node: followAlias(node), line: node.Line, key: v.key})
	}
	return items
}

// scalar parses a single value from its text, so that numbers keep all their digits.
func scalar[T any](p *parser, v value, parse func(string) (T, error)) (parsed T) {
	var err error
	switch {
	case !v.isSet():
	case v.node.Kind != yaml.ScalarNode:
		err = errors.New("want a single value: quote it if it starts with [ or {, and put no space after a colon in it")
	case input.Trim(v.node.Value) == "" || v.node.Tag == "!!null":
		err = errors.New("missing value: add one or remove the key")
	case len(v.node.Value) > maxScalar:
		err = fmt.Errorf("value is too long: want at most %d bytes", maxScalar)
	default:
		parsed, err = parse(input.Trim(v.node.Value))
	}
	if err != nil {
		p.failf(v, "%v", err)
		return *new(T)
	}
	return parsed
}
