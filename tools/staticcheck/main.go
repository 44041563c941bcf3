// Staticcheck is the program of honnef.co/go/tools, except that it skips the function bodies of generated files. Those
// are a third of the project's lines and most of the AWS SDK's, and would take much of its time.
package main

import (
	"go/ast"
	"os"
	"slices"

	"golang.org/x/tools/go/analysis"
	"honnef.co/go/tools/analysis/lint"
	"honnef.co/go/tools/lintcmd"
	"honnef.co/go/tools/simple"
	"honnef.co/go/tools/staticcheck"
	"honnef.co/go/tools/stylecheck"
	"honnef.co/go/tools/unused"
)

func main() {
	checks := slices.Concat(simple.Analyzers, staticcheck.Analyzers, stylecheck.Analyzers, []*lint.Analyzer{unused.Analyzer})
	for _, check := range checks {
		skipGenerated(check.Analyzer)
	}
	cmd := lintcmd.NewCommand("staticcheck")
	cmd.ParseFlags(os.Args[1:])
	cmd.AddAnalyzers(checks...)
	cmd.Run()
}

// skipGenerated makes an analyzer, and all that it requires, run after dropGeneratedBodies.
func skipGenerated(a *analysis.Analyzer) {
	if slices.Contains(a.Requires, dropGeneratedBodies) {
		return
	}
	for _, required := range a.Requires {
		skipGenerated(required)
	}
	a.Requires = append(slices.Clip(a.Requires), dropGeneratedBodies)
}

// dropGeneratedBodies leaves only the declarations of generated files, which still say what is deprecated.
var dropGeneratedBodies = &analysis.Analyzer{
	Name: "dropgeneratedbodies",
	Doc:  "remove the function bodies of generated files",
	Run: func(pass *analysis.Pass) (any, error) {
		for _, file := range pass.Files {
			if !ast.IsGenerated(file) {
				continue
			}
			for _, decl := range file.Decls {
				if f, ok := decl.(*ast.FuncDecl); ok {
					f.Body = nil
				}
			}
		}
		return nil, nil
	},
}
