package schemafile

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/agext/levenshtein"
	"github.com/hashicorp/hcl/v2/hclsyntax"
)

// words lists what has an effect inside a kind of block. Atlas accepts any other word, and drops it.
type words struct {
	attributes string // separated by spaces
	required   string // an attribute that Atlas needs
	blocks     map[string]words
	once       bool // a block without a label that may appear only once
}

var indexParts = map[string]words{"on": {attributes: "column expr desc ops nulls_first nulls_last"}}

// topLevel is everything that migrate supports. The comment at the top of schema.hcl lists it for users.
var topLevel = words{blocks: map[string]words{
	"variable": {attributes: "type default description"},
	"locals":   {},
	"schema":   {attributes: "name comment"},
	"table": {attributes: "schema comment depends_on", required: "schema", blocks: map[string]words{
		"column": {attributes: "type null default fill as comment", required: "type", blocks: map[string]words{
			"as":       {attributes: "expr type", once: true},
			"identity": {attributes: "generated start increment", once: true},
		}},
		"primary_key": {attributes: "columns include", required: "columns", once: true},
		"index":       {attributes: "columns unique type where include nulls_distinct page_per_range comment", blocks: indexParts},
		"unique":      {attributes: "columns include nulls_distinct comment", blocks: indexParts},
		"check":       {attributes: "expr", required: "expr"},
		"foreign_key": {attributes: "columns ref_columns on_update on_delete"},
		"partition": {attributes: "type columns", once: true, blocks: map[string]words{
			"by": {attributes: "column expr"},
		}},
	}},
}}

// checkWords records the attributes and blocks in body that have no effect. It fails if a block is missing an attribute
// that Atlas needs.
func (f *File) checkWords(body *hclsyntax.Body, supported words) error {
	names := strings.Fields(supported.attributes)
	byLine := func(a, b *hclsyntax.Attribute) int {
		return cmp.Compare(a.NameRange.Start.Line, b.NameRange.Start.Line)
	}
	for _, attribute := range slices.SortedFunc(maps.Values(body.Attributes), byLine) {
		if !slices.Contains(names, attribute.Name) {
			f.ignore(attribute.NameRange.Start.Line, attribute.Name, remedy(attribute.Name, names))
		}
	}
	var missing []error
	firstLine := map[string]int{}
	for _, block := range body.Blocks {
		line, name := block.TypeRange.Start.Line, header(block)
		inside, known := supported.blocks[block.Type]
		switch {
		case !known:
			f.ignore(line, name, remedy(block.Type, slices.Sorted(maps.Keys(supported.blocks))))
		case block.Type == "locals": // its attributes can have any name
		case firstLine[name] != 0 && (inside.once || len(block.Labels) > 0):
			f.Ignored = append(f.Ignored, at(line, fmt.Sprintf("%s is already defined on line %d, and only one of them "+
				"can apply; rename or remove the other", name, firstLine[name])))
		default:
			if inside.required != "" && block.Body.Attributes[inside.required] == nil {
				missing = append(missing, errors.New(at(line, name+" needs the attribute "+inside.required)))
			}
			firstLine[name] = line
			missing = append(missing, f.checkWords(block.Body, inside))
		}
	}
	return errors.Join(missing...)
}

func (f *File) ignore(line int, name, remedy string) {
	f.Ignored = append(f.Ignored, at(line, name+" has no effect; "+remedy))
}

// remedy tells the user what to do about an unsupported word.
func remedy(word string, supported []string) string {
	const maxTypos = 2 // swapping two letters costs two edits
	for _, other := range supported {
		isLonger := len(other) > maxTypos && strings.HasPrefix(word, other) // such as nullable
		if isLonger || levenshtein.Distance(word, other, nil) <= min(maxTypos, len(other)/2) {
			return "did you mean " + other + "?"
		}
	}
	return "migrate doesn't support it there, so remove it and use SQL instead"
}
