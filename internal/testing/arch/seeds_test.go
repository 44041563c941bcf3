package arch

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"strings"
	"testing"
)

// TestSeeded keeps unseeded randomness out of tests: a failure that depends on it cannot be repeated.
func TestSeeded(t *testing.T) {
	files := 0
	err := filepath.WalkDir(root(t), func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() && (d.Name() == "run" || d.Name() == "bin" || d.Name() == ".git") {
			return filepath.SkipDir
		}
		if !strings.HasSuffix(path, "_test.go") {
			return nil
		}
		set := token.NewFileSet()
		file, err := parser.ParseFile(set, path, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		files++
		ast.Inspect(file, func(n ast.Node) bool {
			if call, ok := n.(*ast.CallExpr); ok && unseeded(call) {
				t.Errorf("%s: unseeded randomness; use package internal/testing/seed", set.Position(call.Pos()))
			}
			return true
		})
		return nil
	})
	if err != nil || files == 0 {
		t.Fatalf("read %d test files: %v", files, err)
	}
}

// unseeded reports whether call draws from the global generator of a package rand, or lets rapid choose its seed.
// crypto/rand.Text is exempt: it is for the passwords of servers that a test starts.
func unseeded(call *ast.CallExpr) bool {
	f, ok := call.Fun.(*ast.SelectorExpr)
	if !ok {
		return false
	}
	pkg, ok := f.X.(*ast.Ident)
	if !ok {
		return false
	}
	name := f.Sel.Name
	return pkg.Name == "rand" && !strings.HasPrefix(name, "New") && name != "Text" || pkg.Name == "rapid" && name == "Check"
}
