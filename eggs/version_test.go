package eggs_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
)

// release is the bare number, even if the test was linked with a commit.
var release, _, _ = strings.Cut(eggs.BuildVersion, "+")

// TestReleaseNumber: the files that must spell out release numbers agree with the constant. The packages of two
// releases once kept the number of an earlier one.
func TestReleaseNumber(t *testing.T) {
	chart := findAll(t, "packaging/helm/eggsfs/Chart.yaml", `^(?:version|appVersion): "?([^"\n]+)`)
	if want := []string{printVersion(t, "..", "semver"), release}; !slices.Equal(chart, want) {
		t.Errorf("the chart's version and appVersion are %q, want %q", chart, want)
	}
	// The guide gets a release's row only afterwards, when its commit is known.
	want := append(findAll(t, "docs/guide/upgrade.md", `^\| ([\d.]+) \| [0-9a-f]{7,} \| \d+ \|$`), release)
	slices.Reverse(want)
	if got := findAll(t, "CHANGELOG.md", `^## (.*)`); !slices.Equal(got, want) {
		t.Errorf("the changelog has the releases %q, want this one and those of the upgrade guide: %q", got, want)
	}
}

// TestVersionWithoutGit: programs, packages and the chart have their number in a tree that is not a repository.
func TestVersionWithoutGit(t *testing.T) {
	for number, want := range map[string][]string{
		"1.2-dev": {"1.2-dev", "1.2~dev", "1.2.0-dev"},
		"1.10":    {"1.10", "1.10", "1.10.0"},
		"1.2.3":   {"1.2.3", "1.2.3", "1.2.3"},
	} {
		tree := t.TempDir()
		err := os.CopyFS(tree, fstest.MapFS{
			"tools/version.sh": {Data: []byte(readSource(t, "tools/version.sh"))},
			"eggs/version.go":  {Data: []byte(strings.ReplaceAll(readSource(t, "eggs/version.go"), release, number))},
		})
		require.NoError(t, err)
		for i, form := range []string{"program", "package", "semver"} {
			if got := printVersion(t, tree, form); got != want[i] {
				t.Errorf("version.sh %s prints %q for %s, want %q", form, got, number, want[i])
			}
		}
	}
}

func printVersion(t *testing.T, tree, form string) string {
	t.Helper()
	out, err := exec.Command("sh", filepath.Join(tree, "tools/version.sh"), form).CombinedOutput()
	if err != nil {
		t.Fatalf("version.sh %s: %v\n%s", form, err, out)
	}
	return strings.TrimSpace(string(out))
}

// readSource returns a file of the repository, by its path from the root.
func readSource(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("..", path))
	require.NoError(t, err)
	return string(text)
}

// findAll returns the pattern's first group for each matching line of a file.
func findAll(t *testing.T, path, pattern string) (found []string) {
	t.Helper()
	for _, match := range regexp.MustCompile("(?m)"+pattern).FindAllStringSubmatch(readSource(t, path), -1) {
		found = append(found, match[1])
	}
	return found
}
