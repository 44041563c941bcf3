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

	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
)

// typeSizes holds the fields of each struct, by "folder.Name".
type typeSizes map[string]*ast.FieldList

// count returns the number of fields of a struct, with those of the structs of its package that it embeds by value.
func (sizes typeSizes) count(name string) (fields int) {
	if sizes[name] == nil {
		return 0
	}
	for _, field := range sizes[name].List {
		n := len(field.Names)
		if embedded, ok := field.Type.(*ast.Ident); ok && n == 0 {
			n = sizes.count(strings.TrimSuffix(name, path.Ext(name)) + "." + embedded.Name)
		}
		fields += max(n, 1)
	}
	return fields
}

func (sizes typeSizes) add(dir string, file *ast.File) {
	ast.Inspect(file, func(n ast.Node) bool {
		if spec, ok := n.(*ast.TypeSpec); ok {
			if t, ok := spec.Type.(*ast.StructType); ok {
				sizes[dir+"."+spec.Name.Name] = t.Fields
			}
		}
		_, isFunc := n.(*ast.FuncDecl)
		return !isFunc
	})
}

// violations lists the structs that exceed their limits, and the ceilings that are no longer needed.
func (sizes typeSizes) violations(ceilings map[string]Ceiling) (all []string) {
	names := slices.AppendSeq(slices.Collect(maps.Keys(sizes)), maps.Keys(ceilings))
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		switch n, ceiling := sizes.count(name), ceilings[name].Fields; {
		case n > max(MaxFields, ceiling):
			all = append(all, fmt.Sprintf("%s has %d fields, at most %d", name, n, max(MaxFields, ceiling)))
		case n <= MaxFields && ceiling != 0:
			all = append(all, name+" no longer needs a ceiling of fields in rules.go")
		}
	}
	return all
}

// TestTypeSizes limits the fields of a struct.
func TestTypeSizes(t *testing.T) {
	needs.Time(t)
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
	source := "package p; type T[K any] struct{ E; error }; type E struct{" + strings.Repeat("_, _ int;", MaxFields/2) + "}"
	file, err := parser.ParseFile(token.NewFileSet(), "", source, 0)
	require.NoError(t, err)
	sizes.add("p", file)
	for want, ceilings := range map[string]map[string]Ceiling{
		"p.T has 31 fields, at most 30":                       nil,
		"p.U no longer needs a ceiling of fields in rules.go": {"p.T": {Fields: 31}, "p.U": {Fields: 40}},
	} {
		if got := strings.Join(sizes.violations(ceilings), "; "); got != want {
			t.Errorf("with the ceilings %v: %q, want %q", ceilings, got, want)
		}
	}
}
