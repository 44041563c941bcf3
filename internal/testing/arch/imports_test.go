package arch

import (
	"go/ast"
	"go/token"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

func match(pattern, dir string) bool {
	if p, ok := strings.CutSuffix(pattern, "/..."); ok {
		return dir == p || strings.HasPrefix(dir, p+"/")
	}
	return pattern == dir
}

func ruleFor(dir string) (Rule, bool) {
	for _, r := range Rules {
		if match(r.Package, dir) {
			return r, true
		}
	}
	return Rule{}, false
}

func mayImport(r Rule, dir, target string) bool {
	if dir == target {
		return true
	}
	return slices.ContainsFunc(r.May, func(m string) bool {
		return m == "*" && target != "fuse" && !strings.HasPrefix(target, "cmd/") || match(m, target)
	})
}

// TestImports fails for an import that rules.go does not allow. Packages that should not know each other stay
// independent.
func TestImports(t *testing.T) {
	sources(t, func(rel string, set *token.FileSet, file *ast.File) {
		dir := filepath.ToSlash(filepath.Dir(rel))
		r, ok := ruleFor(dir)
		if !ok {
			t.Errorf("%s: package %s has no rule in internal/testing/arch/rules.go", rel, dir)
			return
		}
		for _, imp := range file.Imports {
			path, _ := strconv.Unquote(imp.Path.Value)
			target, ours := strings.CutPrefix(path, module+"/")
			if path == module { // the package at the root
				target, ours = ".", true
			}
			if ours && !mayImport(r, dir, target) {
				t.Errorf("%s: %s may not import %s: %s", set.Position(imp.Pos()), dir, target, r.Reason)
			}
		}
	})
}

// TestImportRuleSeesViolation shows that TestImports can fail.
func TestImportRuleSeesViolation(t *testing.T) {
	r, _ := ruleFor("raftshard")
	if mayImport(r, "raftshard", "client") || mayImport(r, "raftshard", "cdc") {
		t.Fatal("raftshard may import client or cdc, it says")
	}
	r, _ = ruleFor("internal/node")
	if !mayImport(r, "internal/node", "raftshard") || mayImport(r, "internal/node", "fuse") {
		t.Fatal("the star of node is wrong")
	}
}
