package arch

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// hasTest reports whether a package has a test. A package below internal/ may be named without its folders.
func hasTest(t *testing.T, pkg, name string) bool {
	t.Helper()
	files, _ := filepath.Glob(filepath.Join(root(t), pkg, "*_test.go"))
	for _, above := range []string{"internal", "internal/*"} {
		inner, _ := filepath.Glob(filepath.Join(root(t), above, pkg, "*_test.go"))
		files = append(files, inner...)
	}
	return slices.ContainsFunc(files, func(f string) bool {
		b, err := os.ReadFile(f)
		return err == nil && strings.Contains(string(b), "\nfunc "+name+"(t *testing.T)")
	})
}

var invariant = regexp.MustCompile(`(?m)^\| (\d+) \| .* \| (.*) \|$`)

// TestInvariants checks that the tests exist that docs/internals/invariants.md names for each invariant.
func TestInvariants(t *testing.T) {
	rows := invariant.FindAllStringSubmatch(read(t, "docs/internals/invariants.md"), -1)
	if len(rows) < 48 {
		t.Errorf("%d invariants are listed, and there are 48", len(rows))
	}
	for i, row := range rows {
		if row[1] != strconv.Itoa(i+1) {
			t.Fatalf("invariant %s comes where %d should", row[1], i+1)
		}
		for _, test := range regexp.MustCompile("(\\w+) `(\\w+)`").FindAllStringSubmatch(row[2], -1) {
			if !hasTest(t, test[1], test[2]) {
				t.Errorf("%s has no %s, which checks invariant %s", test[1], test[2], row[1])
			}
		}
	}
}
