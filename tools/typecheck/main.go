// Typecheck reports the type errors in the packages that a file for go build -overlay changes. It is much faster than
// that build, which would also compile everything that imports them. Imports are taken without the overlay.
package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"log"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/tools/go/packages"
)

func main() {
	log.SetFlags(0)
	if len(os.Args) != 2 {
		log.Fatal("usage, in the module's directory: typecheck OVERLAY")
	}
	if err := run(os.Args[1]); err != nil {
		log.Fatalf("typecheck %s:\n%v", os.Args[1], err)
	}
}

func run(file string) error {
	data, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	var overlay struct{ Replace map[string]string }
	if err := json.Unmarshal(data, &overlay); err != nil {
		return err
	}
	sources := map[string]map[string]string{} // by directory and file name: the file to read
	for original, replacement := range overlay.Replace {
		dir, name := filepath.Dir(original), filepath.Base(original)
		if sources[dir] == nil {
			sources[dir] = map[string]string{}
		}
		sources[dir][name] = replacement
	}

	const mode = packages.LoadImports | packages.NeedDeps | packages.NeedExportFile
	changed, err := packages.Load(&packages.Config{Mode: mode}, slices.Collect(maps.Keys(sources))...)
	if err != nil {
		return err
	}
	if packages.PrintErrors(changed) > 0 {
		return errors.New("the packages do not compile without the overlay")
	}
	exportFiles := map[string]string{}
	for p := range packages.Postorder(changed) {
		exportFiles[p.PkgPath] = p.ExportFile
	}
	fset := token.NewFileSet()
	imports := importer.ForCompiler(fset, "gc", func(path string) (io.ReadCloser, error) {
		return os.Open(exportFiles[path])
	})

	var problems []error
	for _, p := range changed {
		problems = append(problems, check(fset, imports, p, sources[p.Dir]))
	}
	return errors.Join(problems...)
}

// check type-checks p with the given files, which replace those of the same name or are new.
func check(fset *token.FileSet, imports types.Importer, p *packages.Package, replaced map[string]string) error {
	if len(replaced) == 0 {
		return fmt.Errorf("the overlay has no file in %s", p.Dir)
	}
	paths := slices.Sorted(maps.Values(replaced))
	for _, path := range p.GoFiles {
		if replaced[filepath.Base(path)] == "" {
			paths = append(paths, path)
		}
	}
	var files []*ast.File
	for _, path := range paths {
		f, err := parser.ParseFile(fset, path, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		files = append(files, f)
	}
	var problems []error
	config := types.Config{Importer: imports, Error: func(err error) { problems = append(problems, err) }}
	_, _ = config.Check(p.PkgPath, fset, files, nil) // it returns the first of the problems
	return errors.Join(problems...)
}
