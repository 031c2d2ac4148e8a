// Package schemafile reads schema.hcl. It may use Atlas and package grants, but no database.
//
// Besides the schema that Atlas finds in the file, it reports what Atlas doesn't: the fill attributes, the line of each
// object, and everything that has no effect.
package schemafile

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"ariga.io/atlas/sql/postgres"
	"ariga.io/atlas/sql/schema"
	"github.com/hashicorp/hcl/v2/hclparse"
	"github.com/hashicorp/hcl/v2/hclsyntax"
)

const fileName = "schema.hcl"

// File is a parsed schema.hcl.
type File struct {
	Schema  *schema.Schema // has only tables
	Prices  *schema.Table
	Fills   []Fill
	Ignored []string // a warning for each block or attribute that has no effect
	Names   []string // the distinct SQL strings that could name a pair or a network, such as XAU-USD, sorted

	blocks map[any]*hclsyntax.Block // the definition of each table, column, index, check and key
}

// Read parses a file in the format of schema.hcl.
func Read(text []byte) (*File, error) {
	f := &File{Names: quotedNames(text), blocks: map[any]*hclsyntax.Block{}}
	if err := f.read(text); err != nil {
		return nil, f.Explain(fmt.Errorf("read %s: %w", fileName, err))
	}
	return f, nil
}

var quotedName = regexp.MustCompile(`'[A-Za-z0-9-]{1,32}'`)

func quotedNames(text []byte) (names []string) {
	for _, quoted := range quotedName.FindAll(text, -1) {
		names = append(names, strings.Trim(string(quoted), "'"))
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func (f *File) read(text []byte) error {
	parsed, diagnostics := hclparse.NewParser().ParseHCL(text, fileName)
	if diagnostics.HasErrors() {
		return diagnostics
	}
	body, _ := parsed.Body.(*hclsyntax.Body)
	if schemas := children(body, "schema"); len(schemas) > 1 {
		return errors.New(at(schemas[1].TypeRange.Start.Line, header(schemas[1])+" is a second schema block, but migrate manages "+
			"only one schema; remove the block, and choose the tables' schema with search_path=NAME in every database URL"))
	}
	if err := f.checkWords(body, topLevel); err != nil {
		return err
	}
	var err error
	if f.Schema, err = evaluate(text); err != nil {
		return err
	}
	f.Schema.Views, f.Schema.Objects = nil, nil // checkWords has reported them
	f.locate(body)
	var found bool
	if f.Prices, found = f.Schema.Table("prices"); !found {
		return f.missingPrices()
	}
	return f.readFills(text)
}

// evaluate has Atlas parse the text. It panics on some mistakes, such as a value of the wrong type.
func evaluate(text []byte) (s *schema.Schema, err error) {
	defer func() {
		if cause := recover(); cause != nil {
			err = fmt.Errorf("a value is missing or has the wrong type; check your last edit: %v", cause)
		}
	}()
	parser := hclparse.NewParser()
	if _, diagnostics := parser.ParseHCL(text, fileName); diagnostics.HasErrors() {
		return nil, diagnostics
	}
	s = new(schema.Schema)
	return s, postgres.EvalHCL.Eval(parser, s, nil)
}

func (f *File) missingPrices() error {
	const fix = "nodes store their rows in a table named prices; keep that name, and create a view if you want another"
	for _, table := range f.Schema.Tables {
		if _, renamed := table.Column("sign_data"); renamed {
			return fmt.Errorf("%s: %s", f.Describe(table), fix)
		}
	}
	return errors.New(fix)
}

// locate finds the block of each object. Atlas keeps a table's objects in the order of the file.
func (f *File) locate(body *hclsyntax.Body) {
	matchBlocks(f, []*schema.Schema{f.Schema}, children(body, "schema"))
	for _, block := range children(body, "table") {
		if len(block.Labels) == 0 {
			continue
		}
		table, found := f.Schema.Table(block.Labels[len(block.Labels)-1])
		if !found || f.blocks[table] != nil {
			continue
		}
		f.blocks[table] = block
		matchBlocks(f, table.Columns, children(block.Body, "column"))
		matchBlocks(f, table.Checks(), children(block.Body, "check"))
		matchBlocks(f, table.ForeignKeys, children(block.Body, "foreign_key"))
		matchBlocks(f, table.Indexes, slices.Concat(children(block.Body, "index"), children(block.Body, "unique")))
		matchBlocks(f, []*schema.Index{table.PrimaryKey}, children(block.Body, "primary_key"))
	}
}

// matchBlocks records the first block as the definition of the first object, and so on.
func matchBlocks[T any](f *File, objects []*T, blocks hclsyntax.Blocks) {
	for i := range min(len(objects), len(blocks)) {
		f.blocks[objects[i]] = blocks[i]
	}
}

func children(body *hclsyntax.Body, kind string) hclsyntax.Blocks {
	return slices.DeleteFunc(slices.Clone(body.Blocks), func(b *hclsyntax.Block) bool { return b.Type != kind })
}

// Describe names the schema, or one of its tables, columns, indexes, checks or keys, with its line.
func (f *File) Describe(object any) string {
	block := f.blocks[object]
	if block == nil {
		return fileName
	}
	return at(block.TypeRange.Start.Line, header(block))
}

// Explain adds what has no effect to an error about the file, because a misspelled word may be its cause.
func (f *File) Explain(err error) error {
	if len(f.Ignored) == 0 {
		return err
	}
	return fmt.Errorf("%w\n%s", err, strings.Join(f.Ignored, "\n"))
}

func at(line int, text string) string {
	return fmt.Sprintf("%s line %d: %s", fileName, line, text)
}

// header returns the words that open a block, such as: column "price".
func header(block *hclsyntax.Block) string {
	text := block.Type
	for _, label := range block.Labels {
		text += fmt.Sprintf(" %q", label)
	}
	return text
}

// Attribute returns the first attribute of type T, or nil.
func Attribute[T schema.Attr](attributes []schema.Attr) (none T) {
	for _, a := range attributes {
		if found, is := a.(T); is {
			return found
		}
	}
	return none
}
