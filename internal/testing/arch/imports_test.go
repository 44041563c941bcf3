package arch

import (
	"go/ast"
	"go/token"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"eggsfs/internal/testing/needs"
)

// matches reports whether one of the patterns names a package.
func matches(patterns []string, dir string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		if p, ok := strings.CutSuffix(pattern, "/..."); ok {
			return dir == p || strings.HasPrefix(dir, p+"/")
		}
		return pattern == dir
	})
}

// layerOf returns the index of a package's layer, or -1.
func layerOf(dir string) int {
	return slices.IndexFunc(Layers, func(l Layer) bool { return matches(l.Packages, dir) })
}

// refusal returns the reason why the package in dir may not have an import, or "".
func refusal(dir, importPath string) string {
	target, ours := strings.CutPrefix(importPath, module+"/")
	if importPath == module { // the package at the root
		target, ours = ".", true
	}
	for _, b := range Bans {
		if matches(b.Packages, dir) && dir != b.Except && matches(b.Imports, target) {
			return b.Reason
		}
	}
	from, to := layerOf(dir), layerOf(target)
	switch {
	case from < 0:
		return "the package belongs to no layer in internal/testing/arch/rules.go"
	case !ours || from == to:
		return ""
	case to >= 0 && (slices.Contains(Layers[from].May, Layers[to].Name) || matches(Layers[from].May, target)):
		return ""
	}
	return Layers[from].Reason
}

// TestImports fails for an import that rules.go does not allow. Subsystems that should not know each other stay
// independent.
func TestImports(t *testing.T) {
	needs.Time(t)
	sources(t, func(rel string, set *token.FileSet, file *ast.File) {
		dir := filepath.ToSlash(filepath.Dir(rel))
		for _, imp := range file.Imports {
			path, _ := strconv.Unquote(imp.Path.Value)
			if reason := refusal(dir, path); reason != "" {
				t.Errorf("%s: %s may not import %s: %s", set.Position(imp.Pos()), dir, path, reason)
			}
		}
	})
}

// TestImportsPointDownwards checks that the table itself allows no cycle between layers.
func TestImportsPointDownwards(t *testing.T) {
	for i, l := range Layers {
		for _, name := range l.May {
			to := slices.IndexFunc(Layers, func(l Layer) bool { return l.Name == name })
			if to < 0 {
				to = layerOf(name)
			}
			if to <= i {
				t.Errorf("%s may import %s, which is not below it", l.Name, name)
			}
		}
	}
}

// TestImportRuleSeesViolation shows that TestImports can fail.
func TestImportRuleSeesViolation(t *testing.T) {
	for _, c := range []struct {
		dir, path string
		allowed   bool
	}{
		{"raftshard", "eggsfs/client", false},
		{"raftshard", "eggsfs/cdc", false},
		{"raftshard", "eggsfs/internal/raft/raftgroup", false},
		{"raftshard", "eggsfs/internal/raft/statestore", true},
		{"internal/node", "eggsfs/raftshard", true},
		{"internal/node", "eggsfs/fuse", false},
		{"internal/node", "eggsfs/internal/testing/wait", false},
		{"internal/maintenance/gc", "eggsfs/raftshard", false},
		{"internal/maintenance/salvage", "eggsfs/raftshard", true},
		{"internal/mount/vfs", "github.com/hanwen/go-fuse/v2/fuse", false},
		{"fuse", "github.com/hanwen/go-fuse/v2/fuse", true},
		{"fuse", "eggsfs/wire", false},
		{"cmd/eggs", "eggsfs/cmd/eggs/internal/commands/filecmd", true},
		{"cmd/eggs/internal/commands/admincmd", "eggsfs/cmd/eggs/internal/commands/filecmd", false},
		{"jepsen/harness", "eggsfs/internal/node", false},
		{"jepsen/harness", "eggsfs/jepsen/scenario", false},
		{"internal/new", "os", false},
	} {
		if reason := refusal(c.dir, c.path); (reason == "") != c.allowed {
			t.Errorf("%s imports %s: the refusal is %q, and allowed should be %v", c.dir, c.path, reason, c.allowed)
		}
	}
}
