package main

import (
	"fmt"
	"go/ast"
	"go/build"
	"go/parser"
	"go/token"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strings"
)

// findTests returns the random tests below a directory that need no build tag.
func findTests(root string) (tests []*test, _ error) {
	err := filepath.WalkDir(root, func(dir string, d fs.DirEntry, err error) error {
		if err != nil || !d.IsDir() {
			return err
		}
		if slices.Contains([]string{".git", "bin", "run", "dist", "testdata"}, d.Name()) {
			return filepath.SkipDir
		}
		uses, err := readUses(dir)
		for _, name := range slices.Sorted(maps.Keys(uses)) {
			if !strings.HasPrefix(name, "Test") || name == "TestMain" {
				continue
			}
			reached := map[string]bool{}
			uses.reach(name, reached)
			series := reached["seed.Runs"] || reached["seed.Check"]
			if series || reached["seed.Rand"] || reached["seed.Get"] {
				tests = append(tests, &test{dir: dir, name: name, isSeries: series})
			}
		}
		return err
	})
	return tests, err
}

// callGraph has the names that each function calls. A method's name begins with a dot, and ignores its type.
type callGraph map[string][]string

func (g callGraph) reach(name string, reached map[string]bool) {
	if !reached[name] {
		reached[name] = true
		for _, next := range g[name] {
			g.reach(next, reached)
		}
	}
}

// readUses returns the call graph of a directory's test files.
func readUses(dir string) (callGraph, error) {
	graph := callGraph{}
	paths, _ := filepath.Glob(filepath.Join(dir, "*_test.go"))
	for _, path := range paths {
		if built, err := build.Default.MatchFile(dir, filepath.Base(path)); err == nil && !built {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil {
			return nil, fmt.Errorf("finding the random tests: %w", err)
		}
		for _, decl := range file.Decls {
			if f, ok := decl.(*ast.FuncDecl); ok {
				graph.add(f)
			}
		}
	}
	return graph, nil
}

func (g callGraph) add(f *ast.FuncDecl) {
	name := f.Name.Name
	if f.Recv != nil {
		name = "." + name
	}
	for node := range ast.Preorder(f) {
		call, ok := node.(*ast.CallExpr)
		if !ok {
			continue
		}
		for _, used := range append(call.Args, call.Fun) { // an argument may be a function
			switch used := used.(type) {
			case *ast.Ident:
				g[name] = append(g[name], used.Name)
			case *ast.SelectorExpr:
				g[name] = append(g[name], "."+used.Sel.Name, fmt.Sprint(used.X, ".", used.Sel))
			}
		}
	}
}
