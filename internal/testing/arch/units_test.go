package arch

import (
	"go/ast"
	"go/token"
	"go/types"
	"path/filepath"
	"regexp"
	"testing"

	"eggsfs/internal/testing/needs"
)

// TestOneParserOfUnits: no program parses sizes or durations with a library of its own. A fix for decimal commas once
// reached one of nine such places.
func TestOneParserOfUnits(t *testing.T) {
	needs.Time(t)
	parser := regexp.MustCompile(`^time\.ParseDuration$|^humanize\.Parse|\.DurationVarP?$`)
	exempt := []string{
		"internal/settings/units", "internal/testing/spellings",
		"cmd/eggscsi/mounter", "jepsen/bench", // our own programs write their input
	}
	sources(t, func(rel string, set *token.FileSet, file *ast.File) {
		if matches(exempt, filepath.Dir(rel)) {
			return
		}
		for n := range ast.Preorder(file) {
			if s, ok := n.(*ast.SelectorExpr); ok && parser.MatchString(types.ExprString(s)) {
				t.Errorf("%s: use internal/settings instead of %s", set.Position(s.Pos()), types.ExprString(s))
			}
		}
	})
}
