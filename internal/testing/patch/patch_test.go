package patch

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
)

// program is a module that prints what its patches make of it.
func program(t *testing.T) string {
	t.Helper()
	top := t.TempDir()
	for name, text := range map[string]string{
		"go.mod":  "module x\n\ngo 1.24\n",
		"main.go": "package main\n\nfunc main() {\n\tprintln(\"first\")\n\tprintln(\"second\")\n}\n",
	} {
		require.NoError(t, os.WriteFile(filepath.Join(top, name), []byte(text), 0o644))
	}
	return top
}

// TestOverlay: one build does what the product does, until a patch is asked for by its name; a cut that two patches
// share is there for both.
func TestOverlay(t *testing.T) {
	needs.Time(t)
	top := program(t)
	first := Skip("main.go", `println("first")`)
	second := Replace("main.go", `println("second")`, "if OFF {\n\t\tprintln(2)\n\t} else {\n\t\tprintln(`second`)\n\t}")
	overlay, err := Overlay(top, t.TempDir(), []Patch{{"one", first}, {"two", second}, {"both", append(first, second...)}})
	require.NoError(t, err)
	build := exec.Command("go", "build", "-overlay="+overlay, "-o", "x", ".")
	build.Dir = top
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	for name, want := range map[string]string{"": "first\nsecond\n", "one": "second\n", "two": "first\n2\n", "both": "2\n"} {
		t.Setenv(Variable, name)
		if out, err := exec.Command(filepath.Join(top, "x")).CombinedOutput(); err != nil || string(out) != want {
			t.Errorf("with the patch %q it prints %q, not %q: %v", name, out, want, err)
		}
	}
}

// TestCheck: a patch that no longer fits its file is named with the reason.
func TestCheck(t *testing.T) {
	top := program(t)
	for _, c := range []struct {
		about, want string
		cuts        []Cut
	}{
		{"the line was changed", "0 times", Skip("main.go", `println("third")`)},
		{"the piece is there twice", "2 times", Skip("main.go", `println(`)},
		{"the file was moved", "no such file", Skip("gone.go", `println("first")`)},
		{"it is no Go", "expected", Replace("main.go", `println("first")`, "if OFF")},
		{"two want the same piece", "overlaps", append(Skip("main.go", `println("first")`), Skip("main.go", `"first"`)...)},
	} {
		err := Check(top, []Patch{{"fits", Skip("main.go", `println("second")`)}, {"late", c.cuts}})
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v", c.about, err)
		}
	}
}
