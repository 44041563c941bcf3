package tutorial

import (
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
)

// goBuild matches a build in a recipe. Its groups are the module's directory, and the packages.
var goBuild = regexp.MustCompile(`(?m)\bgo build (?:-C (\S+) )?.* -o \S+ (.*)$`)

// recipe returns the commands that make would run for the targets.
func recipe(t *testing.T, targets string) string {
	t.Helper()
	needs.Programs(t, "make")
	return outputInCheckout(t, "make", append([]string{"--dry-run", "GO=go"}, strings.Fields(targets)...)...)
}

// installPrograms puts the programs that a recipe builds into a directory, and no others. It copies them from those that
// all tests share, since each link takes seconds. The tutorial once ran eggsjepsen without building it.
func installPrograms(t *testing.T, recipe, dir string) {
	t.Helper()
	shared, err := buildPrograms()
	require.NoError(t, err)
	builds := goBuild.FindAllStringSubmatch(recipe, -1)
	if len(builds) == 0 {
		t.Fatalf("this recipe builds nothing:\n%s", recipe)
	}
	const mainPackages = `{{if eq .Name "main"}}{{.ImportPath}}{{end}}`
	for _, build := range builds {
		list := append([]string{"list", "-C", "./" + build[1], "-find", "-f", mainPackages}, strings.Fields(build[2])...)
		for pkg := range strings.FieldsSeq(outputInCheckout(t, "go", list...)) {
			outputInCheckout(t, "install", "-D", "-t", dir, filepath.Join(shared, path.Base(pkg)))
		}
	}
}

// outputInCheckout runs a program in the root of the repository, as a user would, and returns its standard output.
func outputInCheckout(t *testing.T, program string, args ...string) string {
	t.Helper()
	cmd := exec.Command(program, args...)
	cmd.Dir = "../.."
	cmd.Env = append(os.Environ(), "MAKEFLAGS=", "MAKELEVEL=") // of the make that runs the tests
	cmd.Stderr = t.Output()
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%v: %v", cmd, err)
	}
	return string(out)
}
