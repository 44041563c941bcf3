package arch

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
)

// impure lists, by import path, the names that give each replica another result. nil stands for the whole package.
var impure = map[string][]string{
	"time":      {"Now", "Since", "Until", "After", "AfterFunc", "NewTimer", "NewTicker", "Tick", "Local"},
	"math/rand": nil, "math/rand/v2": nil, "crypto/rand": nil, "hash/maphash": nil,
	"os": nil, "net": nil, "runtime": nil, "syscall": nil,
}

// program is the type-checked source of some packages of this module. Other modules and the standard library are not
// read: their packages are empty, and the errors that follow from that are ignored.
type program struct {
	set      *token.FileSet
	source   func(dir string) map[string][]byte // the files of a package, by name
	info     types.Info
	packages map[string]*types.Package
	decls    map[types.Object]ast.Node // of functions, methods and package-level variables, unless generated
}

func newProgram(source func(dir string) map[string][]byte) *program {
	return &program{
		set: token.NewFileSet(), source: source, packages: map[string]*types.Package{}, decls: map[types.Object]ast.Node{},
		info: types.Info{Defs: map[*ast.Ident]types.Object{}, Uses: map[*ast.Ident]types.Object{}},
	}
}

// Import implements types.Importer.
func (p *program) Import(importPath string) (*types.Package, error) {
	if pkg := p.packages[importPath]; pkg != nil {
		return pkg, nil
	}
	dir, ours := strings.CutPrefix(importPath, module+"/")
	if !ours {
		pkg := types.NewPackage(importPath, path.Base(strings.TrimSuffix(importPath, "/v2")))
		pkg.MarkComplete()
		return pkg, nil
	}
	var files []*ast.File
	for name, text := range p.source(dir) {
		file, err := parser.ParseFile(p.set, path.Join(dir, name), text, parser.ParseComments|parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		for _, d := range file.Decls {
			if f, ok := d.(*ast.FuncDecl); ok && ast.IsGenerated(file) {
				f.Body = nil // checking them would take seconds
			}
		}
		files = append(files, file)
	}
	pkg, _ := (&types.Config{Importer: p, Error: func(error) {}}).Check(importPath, p.set, files, &p.info)
	p.packages[importPath] = pkg
	for _, file := range slices.DeleteFunc(files, ast.IsGenerated) {
		ast.Inspect(file, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.FuncDecl:
				p.decls[p.info.Defs[n.Name]] = n
				return false
			case *ast.ValueSpec:
				for _, name := range n.Names {
					p.decls[p.info.Defs[name]] = n
				}
			}
			return true
		})
	}
	return pkg, nil
}

// methods returns the methods of a type, by name.
func (p *program) methods(t *testing.T, dir, name string) map[string]types.Object {
	t.Helper()
	pkg, err := p.Import(module + "/" + dir)
	require.NoError(t, err)
	found := pkg.Scope().Lookup(name)
	if found == nil {
		t.Fatalf("there is no type %s.%s", dir, name)
	}
	all := map[string]types.Object{}
	for m := range found.Type().(*types.Named).Methods() {
		all[m.Name()] = m
	}
	return all
}

// reach returns the declarations that roots refer to, directly or not, and a message for each impure name in them. It
// does not follow interfaces, behind which is the state store.
func (p *program) reach(roots ...types.Object) (reached map[types.Object]bool, faults []string) {
	reached = map[types.Object]bool{}
	var visit func(o types.Object, chain string)
	visit = func(o types.Object, chain string) {
		if f, ok := o.(*types.Func); ok {
			o = f.Origin()
		}
		if o == nil || reached[o] || p.decls[o] == nil {
			return
		}
		reached[o], chain = true, chain+" > "+o.Name()
		for n := range ast.Preorder(p.decls[o]) {
			switch n := n.(type) {
			case *ast.Ident:
				visit(p.info.Uses[n], chain)
			case *ast.SelectorExpr:
				if p.isImpure(n) {
					faults = append(faults, fmt.Sprintf("%s: %s%s", p.set.Position(n.Pos()), types.ExprString(n), chain))
				}
			}
		}
	}
	for _, o := range roots {
		visit(o, " is reached by")
	}
	return reached, faults
}

func (p *program) isImpure(s *ast.SelectorExpr) bool {
	x, _ := s.X.(*ast.Ident)
	pkg, ok := p.info.Uses[x].(*types.PkgName)
	if !ok {
		return false
	}
	names, listed := impure[pkg.Imported().Path()]
	return listed && (names == nil || slices.Contains(names, s.Sel.Name))
}

// TestPure keeps clocks, random numbers and the environment out of all code that a state machine reaches. Replicas that
// read their own would differ. A list of files once left out five of them.
func TestPure(t *testing.T) {
	needs.Time(t)
	p := newProgram(func(dir string) map[string][]byte {
		paths, err := filepath.Glob(filepath.Join(root(t), dir, "*.go"))
		require.NoError(t, err)
		files := map[string][]byte{}
		for _, name := range paths {
			if !strings.HasSuffix(name, "_test.go") {
				files[filepath.Base(name)], err = os.ReadFile(name)
				require.NoError(t, err)
			}
		}
		return files
	})
	for dir, applier := range map[string]string{"raftshard": "apply", "cdc": "applier"} {
		machine := p.methods(t, dir, "Machine")
		reached, faults := p.reach(machine["Apply"], machine["Restored"])
		for _, f := range faults {
			t.Error(f)
		}
		for decl := range reached {
			if file := p.set.Position(decl.Pos()).Filename; leaderFile.MatchString(file) {
				t.Errorf("%s is in %s, but Apply reaches it", decl.Name(), file)
			}
		}
		methods := p.methods(t, dir, applier)
		for _, name := range slices.Sorted(maps.Keys(methods)) {
			if !reached[methods[name]] {
				t.Errorf("%s.%s.%s is not reached from Apply, so this test misses calls", dir, applier, name)
			}
		}
	}
}

// TestPureSeesViolation shows that TestPure follows methods, tables and other packages, and nothing else.
func TestPureSeesViolation(t *testing.T) {
	p := newProgram(func(dir string) map[string][]byte {
		return map[string][]byte{"x.go": []byte(map[string]string{
			"a": `package a
				import ("math/rand/v2"; "eggsfs/b")
				type Machine struct{}
				var verbs = []func(b.T[int]){b.T[int].Verb}
				func (Machine) Apply() { _ = verbs }
				func (Machine) Prepare() { rand.Int() }`,
			"b": `package b
				import clock "time"
				type T[K any] struct{}
				func (T[K]) Verb() { _ = clock.Second; clock.Now() }`,
		}[dir])}
	})
	_, faults := p.reach(p.methods(t, "a", "Machine")["Apply"])
	if len(faults) != 1 || !strings.HasSuffix(faults[0], "clock.Now is reached by > Apply > verbs > Verb") {
		t.Errorf("the faults are %q", faults)
	}
}

// TestShardFileNames: the name of a file in raftshard tells whether its code applies an entry or runs on the leader.
func TestShardFileNames(t *testing.T) {
	files, err := filepath.Glob(filepath.Join(root(t), "raftshard", "*.go"))
	require.NoError(t, err)
	applying := 0
	for _, file := range files {
		name := filepath.Base(file)
		if strings.HasSuffix(name, "_test.go") || name == "old_data.go" { // a migration keeps its halves together
			continue
		}
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		applies, leads := applyMethod.Match(text), leaderMethod.Match(text)
		misplaced := applies
		if strings.HasPrefix(name, "apply") {
			misplaced = leads
		}
		if misplaced {
			t.Errorf("raftshard/%s: methods of apply belong in apply_*.go, and those of the leader elsewhere", name)
		}
		if applies {
			applying++
		}
	}
	if applying == 0 {
		t.Error("no file has a method of apply")
	}
}

var (
	leaderFile   = regexp.MustCompile(`^raftshard/(prepare|leader|query)`)
	applyMethod  = regexp.MustCompile(`(?m)^func \(\w+ \*?(apply|registrar|lessor)\)`)
	leaderMethod = regexp.MustCompile(`(?m)^func \(\w+ \*?(Shard|preparation|query)\)`)
)
