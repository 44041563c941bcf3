package arch

import (
	"go/ast"
	"go/token"
	"strings"
	"testing"
	"unicode/utf8"

	"eggsfs/internal/testing/needs"
)

// TestSizes keeps files, functions and lines short enough to read.
func TestSizes(t *testing.T) {
	needs.Time(t)
	sources(t, func(rel string, set *token.FileSet, file *ast.File) {
		if n := set.File(file.Pos()).LineCount(); n > MaxFileLines {
			t.Errorf("%s: %d lines, at most %d", rel, n, MaxFileLines)
		}
		for _, d := range file.Decls {
			f, ok := d.(*ast.FuncDecl)
			if !ok || f.Body == nil {
				continue
			}
			n := set.Position(f.End()).Line - set.Position(f.Pos()).Line + 1
			if n > MaxFuncLines {
				t.Errorf("%s: %s has %d lines, at most %d", rel, f.Name.Name, n, MaxFuncLines)
			}
		}
		checkColumns(t, rel)
	})
}

func checkColumns(t *testing.T, rel string) {
	for i, line := range strings.Split(read(t, rel), "\n") {
		text := strings.ReplaceAll(line, "\t", "    ")
		if n := utf8.RuneCountInString(text); n > MaxColumns && !strings.Contains(text, "http") {
			t.Errorf("%s:%d: %d columns, at most %d", rel, i+1, n, MaxColumns)
		}
	}
}
