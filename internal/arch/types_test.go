package arch

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"path"
	"slices"
	"strings"
	"testing"

	"eggsfs/internal/testing/require"
)

// typeSizes holds the size of each type, by "folder.Name". An embedded type counts as one field, and its methods do not
// count.
type typeSizes map[string]TypeSize

func (sizes typeSizes) add(dir string, file *ast.File) {
	grow := func(name string, methods, fields int) {
		s := sizes[dir+"."+name]
		sizes[dir+"."+name] = TypeSize{Methods: s.Methods + methods, Fields: s.Fields + fields}
	}
	ast.Inspect(file, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.FuncDecl:
			if n.Recv != nil {
				grow(receiverName(n.Recv.List[0].Type), 1, 0)
			}
			return false
		case *ast.TypeSpec:
			switch t := n.Type.(type) {
			case *ast.StructType:
				grow(n.Name.Name, 0, t.Fields.NumFields())
			case *ast.InterfaceType:
				grow(n.Name.Name, t.Methods.NumFields(), 0)
			}
		}
		return true
	})
}

// receiverName returns T for the receiver types T, *T and *T[K].
func receiverName(receiver ast.Expr) string {
	for n := range ast.Preorder(receiver) {
		if id, ok := n.(*ast.Ident); ok {
			return id.Name
		}
	}
	return ""
}

// violations lists the types that exceed their limits, and the ceilings that are no longer needed.
func (sizes typeSizes) violations(ceilings map[string]TypeSize) (all []string) {
	check := func(name, what string, n, limit, ceiling int) {
		switch {
		case n > max(limit, ceiling):
			all = append(all, fmt.Sprintf("%s has %d %s, at most %d", name, n, what, max(limit, ceiling)))
		case n <= limit && ceiling != 0:
			all = append(all, fmt.Sprintf("%s no longer needs a ceiling of %s in rules.go", name, what))
		}
	}
	names := slices.AppendSeq(slices.Collect(maps.Keys(sizes)), maps.Keys(ceilings))
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		check(name, "methods", sizes[name].Methods, MaxMethods, ceilings[name].Methods)
		check(name, "fields", sizes[name].Fields, MaxFields, ceilings[name].Fields)
	}
	return all
}

// TestTypeSizes limits the methods and fields of a type, which could otherwise grow unnoticed in many short files.
func TestTypeSizes(t *testing.T) {
	sizes := typeSizes{}
	sources(t, func(rel string, _ *token.FileSet, file *ast.File) {
		if !ast.IsGenerated(file) {
			sizes.add(path.Dir(rel), file)
		}
	})
	for _, v := range sizes.violations(LargeTypes) {
		t.Error(v)
	}
}

// TestTypeSizesSeesViolation shows that TestTypeSizes can fail.
func TestTypeSizesSeesViolation(t *testing.T) {
	sizes := typeSizes{}
	for _, source := range []string{
		"type T[K any] struct{" + strings.Repeat("_, _ int;", MaxFields/2) + "error}; func (T[K]) _() {}",
		strings.Repeat("func (*T[K]) _() {};", MaxMethods),
	} {
		file, err := parser.ParseFile(token.NewFileSet(), "", "package p;"+source, 0)
		require.NoError(t, err)
		sizes.add("p", file)
	}
	for want, ceilings := range map[string]map[string]TypeSize{
		"p.T has 91 methods, at most 90; p.T has 31 fields, at most 30": nil,
		"p.T has 31 fields, at most 30":                                 {"p.T": {Methods: 91}},
		"p.U no longer needs a ceiling of fields in rules.go":           {"p.T": {Methods: 91, Fields: 31}, "p.U": {Fields: 40}},
	} {
		if got := strings.Join(sizes.violations(ceilings), "; "); got != want {
			t.Errorf("with the ceilings %v: %q, want %q", ceilings, got, want)
		}
	}
}
