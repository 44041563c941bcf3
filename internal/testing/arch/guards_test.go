//go:build guards

package arch

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"eggsfs/internal/testing/patch"
	"eggsfs/internal/testing/require"
)

// TestGuards takes away the guard of each race, and checks that the race's test fails. A test that still passes proves
// nothing. GUARD=REGEXP chooses races by name.
//
// All guards of a package are in one build, which switches them by name.
func TestGuards(t *testing.T) {
	top, bin := root(t), t.TempDir()
	only := regexp.MustCompile(os.Getenv("GUARD"))
	overlay, err := patch.Overlay(top, t.TempDir(), guards())
	require.NoError(t, err)
	built := map[string]bool{}
	for _, r := range Races {
		if !only.MatchString(r.Name) {
			continue
		}
		t.Run(r.Package+" "+r.Name, func(t *testing.T) {
			program := filepath.Join(bin, filepath.Base(r.Package))
			if !built[r.Package] {
				c := exec.Command("go", "test", "-c", "-vet=off", "-overlay="+overlay, "-o", program, "./"+r.Package)
				c.Dir = top
				if out, err := c.CombinedOutput(); err != nil {
					t.Fatalf("%v\n%s", err, out)
				}
				built[r.Package] = true
			}
			if out, err := run(top, program, r, ""); err != nil {
				t.Fatalf("it fails with its guard:\n%s", out)
			}
			out, err := run(top, program, r, r.id())
			switch {
			case err == nil:
				t.Fatalf("%s %s passes without its guard: %s", r.Package, r.Test, r.Guard)
			case !strings.Contains(out, "--- FAIL: Test") && !strings.Contains(out, "panic: test timed out"):
				t.Fatalf("it does not get as far as to fail:\n%s", out)
			case strings.HasPrefix(r.Test, "Scripts/") && !inSection(t, r, out):
				t.Fatalf("it fails elsewhere, not where the script has this race:\n%s", out)
			}
			t.Log("fails without its guard: " + r.Guard)
		})
	}
}

// run runs the test of a race, with the patch of that name or with none.
func run(top, program string, r Race, name string) (string, error) {
	test := r.Test
	if strings.HasPrefix(test, "Scripts/") {
		test = "Test" + test + "$"
	}
	c := exec.Command(program, "-test.timeout=60s", "-test.run=^"+test)
	c.Dir = filepath.Join(top, r.Package)
	c.Env = append(os.Environ(), patch.Variable+"="+name)
	out, err := c.CombinedOutput()
	return string(out[:min(len(out), 20_000)]), err
}

// inSection reports whether a script failed in the section about the race.
func inSection(t *testing.T, r Race, out string) bool {
	t.Helper()
	script := "testdata/" + strings.TrimPrefix(r.Test, "Scripts/") + ".txt"
	from, to := scriptSection(read(t, r.Package+"/"+script), r)
	for _, m := range regexp.MustCompile(regexp.QuoteMeta(script)+`:(\d+): `).FindAllStringSubmatch(out, -1) {
		if n, _ := strconv.Atoi(m[1]); from <= n && n <= to {
			return true
		}
	}
	return false
}
