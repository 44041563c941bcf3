package arch

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// readOldData are the packages that apply or read the entries and records of every release.
var readOldData = []string{"cdc", "raftshard", "internal/model/verbs", "wire"}

// TestOldProtocols: every peer speaks wire.MinVersion. So only stored data can be older, and other code that tests for
// such a protocol is a second path that never runs.
func TestOldProtocols(t *testing.T) {
	needs.Time(t)
	old := oldProtocolConstants(t)
	sources(t, func(rel string, set *token.FileSet, file *ast.File) {
		if slices.Contains(readOldData, filepath.Dir(rel)) {
			return
		}
		for _, e := range oldProtocolTests(file, old) {
			t.Errorf("%s: %s tests for a protocol that all peers have", set.Position(e.Pos()), types.ExprString(e))
		}
	})
}

// TestOldProtocolsAreFound: the check can fail.
func TestOldProtocolsAreFound(t *testing.T) {
	old := oldProtocolConstants(t)
	for text, want := range map[string]int{
		"v >= wire.LinksVersion": 1, "v < wire.ManyRegistrationsVersion": 1, "r.GetProtocol() < 7": 1, "31 > h.MaxVersion": 1,
		"v >= wire.MaxVersion": 0, "v < wire.MinVersion": 0, "r.Protocol == 0": 0, "size < 7": 0,
	} {
		e, err := parser.ParseExpr(text)
		require.NoError(t, err)
		if got := len(oldProtocolTests(e, old)); got != want {
			t.Errorf("%s has %d tests of an old protocol, want %d", text, got, want)
		}
	}
}

// oldProtocolConstants returns the constants of wire/version.go up to wire.MinVersion, as other packages name them.
func oldProtocolConstants(t *testing.T) (names []string) {
	file, err := parser.ParseFile(token.NewFileSet(), "", read(t, "wire/version.go"), 0)
	require.NoError(t, err)
	for n := range ast.Preorder(file) {
		if c, ok := n.(*ast.ValueSpec); ok && len(c.Values) == 1 && isOldProtocol(c.Values[0]) {
			names = append(names, "wire."+c.Names[0].Name)
		}
	}
	return names
}

func isOldProtocol(e ast.Expr) bool {
	v, err := strconv.Atoi(types.ExprString(e))
	return err == nil && v > 0 && v <= int(wire.MinVersion)
}

// oldProtocolTests returns the uses of some constants, and the comparisons of a protocol with the number of an old one.
func oldProtocolTests(root ast.Node, constants []string) (found []ast.Expr) {
	isProtocol := func(e ast.Expr) bool {
		text := strings.ToLower(strings.TrimSuffix(types.ExprString(e), "()"))
		return strings.HasSuffix(text, "protocol") || strings.HasSuffix(text, ".maxversion")
	}
	for n := range ast.Preorder(root) {
		switch e := n.(type) {
		case *ast.SelectorExpr:
			if slices.Contains(constants, types.ExprString(e)) {
				found = append(found, e)
			}
		case *ast.BinaryExpr:
			compares := e.Op.Precedence() == token.EQL.Precedence()
			if compares && (isProtocol(e.X) && isOldProtocol(e.Y) || isProtocol(e.Y) && isOldProtocol(e.X)) {
				found = append(found, e)
			}
		}
	}
	return found
}
