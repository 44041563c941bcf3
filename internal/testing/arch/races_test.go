package arch

import (
	"regexp"
	"strings"
	"testing"
)

// TestRaces: each race in races.go has a test that is there. A script names the race and its guard. `make guards` shows
// that the test needs the guard.
func TestRaces(t *testing.T) {
	for _, r := range Races {
		if script, ok := strings.CutPrefix(r.Test, "Scripts/"); ok {
			if from, _ := scriptSection(read(t, r.Package+"/testdata/"+script+".txt"), r); from == 0 {
				t.Errorf("%s/testdata/%s.txt does not name the race %q with its guard", r.Package, script, r.Name)
			}
			continue
		}
		name, _, _ := strings.Cut(r.Test, "/")
		if !hasTest(t, r.Package, name) {
			t.Errorf("%s has no %s, the test of the race %q", r.Package, name, r.Name)
		}
	}
}

var comment = regexp.MustCompile(`(?m)^#.*\n(#.*\n)*`)

// scriptSection returns the first and last line of the section of a script about a race, or 0 if there is none.
func scriptSection(script string, r Race) (from, to int) {
	all := comment.FindAllStringIndex(script, -1)
	for i, at := range all {
		said := strings.ReplaceAll(script[at[0]:at[1]], "\n# ", " ")
		_, race, ok := strings.Cut(said, "race: ")
		if !ok || !strings.Contains(race, r.Name) || !strings.Contains(race, "Guard: "+r.Guard+".") {
			continue
		}
		end := len(script)
		if i+1 < len(all) {
			end = all[i+1][0]
		}
		return 1 + strings.Count(script[:at[0]], "\n"), 1 + strings.Count(script[:end], "\n")
	}
	return 0, 0
}
