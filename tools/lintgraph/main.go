// Lintgraph is the go/packages driver (GOPACKAGESDRIVER) of staticcheck in make lint. It returns the import graph
// of the go command, without two kinds of work that take most of staticcheck's time when its cache is empty:
//
//   - A package with tests is checked once, together with its test files, and not again without them.
//   - Libraries that the project imports only indirectly, and the internal packages of the standard library, are
//     loaded from export data only. Staticcheck then does not know which of their functions are deprecated or pure,
//     or never return.
package main

import (
	"encoding/json"
	"fmt"
	"log"
	"os"
	"runtime"
	"slices"
	"strings"

	"golang.org/x/tools/go/packages"
)

func main() {
	log.SetFlags(0)
	if err := run(os.Args[1:]); err != nil {
		log.Fatal("lintgraph: ", err)
	}
}

func run(patterns []string) error {
	var request packages.DriverRequest
	if err := json.NewDecoder(os.Stdin).Decode(&request); err != nil {
		return fmt.Errorf("read the driver request: %w", err)
	}
	matched, err := packages.Load(&packages.Config{
		Mode:       request.Mode | packages.NeedForTest | packages.NeedModule,
		Env:        append(request.Env, "GOPACKAGESDRIVER=off"),
		BuildFlags: request.BuildFlags,
		Tests:      request.Tests,
	}, patterns...)
	if err != nil {
		return fmt.Errorf("load %v: %w", patterns, err)
	}
	roots := checkedVariants(matched)
	if len(roots) == 0 {
		return fmt.Errorf("load %v: no package matches", patterns)
	}
	response := packages.DriverResponse{
		Compiler: runtime.Compiler,
		Arch:     runtime.GOARCH,
		Packages: slices.Collect(packages.Postorder(roots)),
	}
	for _, p := range roots {
		response.Roots = append(response.Roots, p.ID)
	}
	if err := hideIndirectSources(response.Packages); err != nil {
		return err
	}
	return json.NewEncoder(os.Stdout).Encode(response)
}

// checkedVariants drops the generated main packages of tests, and each package whose test variant has all its files.
func checkedVariants(matched []*packages.Package) []*packages.Package {
	redundant := map[string]bool{}
	for _, p := range matched {
		if p.ForTest != "" {
			redundant[p.ForTest+".test"] = true
		}
		if p.ForTest == p.PkgPath {
			redundant[p.PkgPath] = true
		}
	}
	return slices.DeleteFunc(matched, func(p *packages.Package) bool { return redundant[p.ID] })
}

// hideIndirectSources replaces the source of each package that needs no analysis with an empty file. Its importers
// still get its types from the export data.
func hideIndirectSources(all []*packages.Package) error {
	// Staticcheck warns about a package without files.
	self, err := os.Executable()
	if err != nil {
		return err
	}
	empty := self + ".empty"
	if err := os.WriteFile(empty, []byte("package empty\n"), 0o644); err != nil {
		return err
	}

	analyzed := map[*packages.Package]bool{}
	for _, p := range all {
		switch {
		case inProject(p):
			analyzed[p] = true
			for _, imported := range p.Imports {
				analyzed[imported] = true
			}
		case inPublicStandardLibrary(p):
			analyzed[p] = true
		case len(p.Imports) == 0:
			// Only the imports distinguish the empty package from the real one in staticcheck's cache key.
			analyzed[p] = true
		}
	}
	for _, p := range all {
		if !analyzed[p] {
			p.Name, p.CompiledGoFiles, p.Imports = "empty", []string{empty}, nil
		}
	}
	return nil
}

// inProject reports whether p is in the main module, or in one that the main module replaces with a directory.
func inProject(p *packages.Package) bool {
	m := p.Module
	return m != nil && (m.Main || m.Replace != nil && m.Replace.Version == "")
}

func inPublicStandardLibrary(p *packages.Package) bool {
	elements := strings.Split(p.PkgPath, "/")
	return p.Module == nil && !slices.Contains(elements, "internal") && !slices.Contains(elements, "vendor")
}
