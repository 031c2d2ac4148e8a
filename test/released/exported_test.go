package released_test

import (
	"fmt"
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const (
	module = "github.com/gossip-price/gossip-price/"
	// exportedList has a line for each exported name that other programs can use, with its type.
	exportedList = "exported.txt"
)

var notPublic = regexp.MustCompile(`^(test|docs)/|(^|/)internal(/|$)`)

// forApplications lists the packages that applications are meant to use. The other public packages are implementation.
var forApplications = []string{
	"consensus", "consensus/roster", "consensus/signing", "global/config", "global/price", "node", "node/api",
	"node/client",
}

// isForApplications reports whether a line of the list belongs to a package for applications.
func isForApplications(line string) bool {
	return slices.Contains(forApplications, line[:strings.IndexAny(line, ". ")])
}

// TestExportedNamesMatchList compares the exported names with the checked-in list, so that exporting a name is a
// visible decision. With UPDATE_DOCS=1 it adds the new names of the packages for applications. It never removes a line.
func TestExportedNamesMatchList(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile(exportedList)
	if err != nil {
		t.Fatal(err)
	}
	listed := strings.FieldsFunc(string(text), func(r rune) bool { return r == '\n' })
	var exported []string
	for _, pkg := range publicPackages(t) {
		exported = append(exported, namesOf(pkg)...)
	}
	if gone := without(listed, exported); len(gone) > 0 {
		t.Fatalf("These names are gone or changed:\n%s\nA released name must stay. If no release has the name, "+
			"or the change is compatible, delete its line from test/released/%s.", strings.Join(gone, "\n"), exportedList)
	}
	added := without(exported, listed)
	if rejected := slices.DeleteFunc(slices.Clone(added), isForApplications); len(rejected) > 0 {
		t.Fatalf("These exported names are new in packages that are implementation:\n%s\nThose packages are kept only "+
			"for compatibility. Unexport the names, or move them to an internal package.", strings.Join(rejected, "\n"))
	}
	if os.Getenv("UPDATE_DOCS") != "" {
		slices.Sort(exported)
		if err := os.WriteFile(exportedList, []byte(strings.Join(exported, "\n")+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if len(added) > 0 {
		t.Errorf("These exported names are new:\n%s\nOnce released, they can never change, so prefer an internal "+
			"package. To export them, run:\nUPDATE_DOCS=1 go test -run TestExportedNamesMatchList ./test/released",
			strings.Join(added, "\n"))
	}
}

// without returns the lines that are not among the others.
func without(lines, others []string) []string {
	return slices.DeleteFunc(slices.Clone(lines), func(line string) bool { return slices.Contains(others, line) })
}

// publicPackages loads the types of the packages that other programs may import.
func publicPackages(t *testing.T) (packages []*types.Package) {
	t.Helper()
	dependOnSources(t)
	list := func(arguments ...string) []string {
		command := exec.CommandContext(t.Context(), "go", append([]string{"list", "-buildvcs=false"}, arguments...)...)
		command.Dir, command.Stderr = root, t.Output()
		out, err := command.Output()
		if err != nil {
			t.Fatalf("%s: %v", command, err)
		}
		return strings.Split(strings.TrimSpace(string(out)), "\n")
	}
	paths := list("-f", `{{if and .GoFiles (ne .Name "main")}}{{.ImportPath}}{{end}}`, "./...")
	paths = slices.DeleteFunc(paths, func(p string) bool { return notPublic.MatchString(strings.TrimPrefix(p, module)) })
	for i, file := range list(append([]string{"-export", "-f", "{{.Export}}"}, paths...)...) {
		open := func(string) (io.ReadCloser, error) { return os.Open(file) }
		pkg, err := importer.ForCompiler(token.NewFileSet(), "gc", open).Import(paths[i])
		if err != nil {
			t.Fatal(err)
		}
		packages = append(packages, pkg)
	}
	return packages
}

// namesOf returns the lines of a package in the list. An alias lists the fields and methods of the type that it
// refers to, because it exposes all of them.
func namesOf(pkg *types.Package) []string {
	prefix := strings.TrimPrefix(pkg.Path(), module)
	lines := []string{prefix + " package"}
	add := func(name, kind string, typ types.Type) {
		lines = append(lines, fmt.Sprintf("%s.%s %s %s", prefix, name, kind, describe(pkg, typ)))
	}
	for _, name := range pkg.Scope().Names() {
		if !token.IsExported(name) {
			continue
		}
		switch object := pkg.Scope().Lookup(name).(type) {
		case *types.Const:
			add(name, "const", object.Type())
		case *types.Var:
			add(name, "var", object.Type())
		case *types.Func:
			add(name, "func", object.Type())
		case *types.TypeName:
			typ := types.Unalias(object.Type())
			add(name, "type", typ.Underlying())
			for _, field := range fieldsOf(typ) {
				add(name+"."+field.Name(), "field", field.Type())
			}
			if !types.IsInterface(typ) {
				typ = types.NewPointer(typ)
			}
			for method := range types.NewMethodSet(typ).Methods() {
				if method.Obj().Exported() {
					add(name+"."+method.Obj().Name(), "method", method.Type())
				}
			}
		}
	}
	return lines
}

// fieldsOf returns the exported fields of a struct, including those of unexported structs that it embeds.
func fieldsOf(typ types.Type) (fields []*types.Var) {
	if pointer, is := typ.(*types.Pointer); is {
		typ = pointer.Elem()
	}
	if structure, is := typ.Underlying().(*types.Struct); is {
		for field := range structure.Fields() {
			if field.Exported() {
				fields = append(fields, field)
			} else if field.Embedded() {
				fields = append(fields, fieldsOf(field.Type())...)
			}
		}
	}
	return fields
}

// describe formats a type as pkg would write it, but without members and parameter names.
func describe(pkg *types.Package, typ types.Type) string {
	unnamed := func(tuple *types.Tuple) *types.Tuple {
		var list []*types.Var
		for v := range tuple.Variables() {
			list = append(list, types.NewParam(token.NoPos, nil, "", v.Type()))
		}
		return types.NewTuple(list...)
	}
	switch t := typ.(type) {
	case *types.Struct:
		return "struct"
	case *types.Interface:
		return "interface"
	case *types.Signature:
		typ = types.NewSignatureType(nil, nil, nil, unnamed(t.Params()), unnamed(t.Results()), t.Variadic())
	}
	return types.TypeString(typ, func(other *types.Package) string {
		owner, _, isInternal := strings.Cut(other.Path(), "/internal/")
		switch {
		case owner == pkg.Path():
			return ""
		case isInternal:
			return path.Base(owner)
		}
		return other.Name()
	})
}
