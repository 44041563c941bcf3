package arch

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"eggsfs/internal/testing/require"
)

// TestFinds: the package comment of jepsen names the tests of what the fault harness has found. Whoever renames one of
// them renames it there, too.
func TestFinds(t *testing.T) {
	missing := map[string]bool{}
	for _, name := range regexp.MustCompile(`\bTest\w+`).FindAllString(read(t, "jepsen/doc.go"), -1) {
		missing[name] = true
	}
	if len(missing) < 10 {
		t.Fatalf("jepsen/doc.go names %d tests only", len(missing))
	}
	err := filepath.WalkDir(root(t), func(path string, d fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, "_test.go") {
			return err
		}
		b, err := os.ReadFile(path)
		for name := range missing {
			if strings.Contains(string(b), "\nfunc "+name+"(") {
				delete(missing, name)
			}
		}
		return err
	})
	require.NoError(t, err)
	for name := range missing {
		t.Errorf("jepsen/doc.go names %s, which is not there", name)
	}
}
