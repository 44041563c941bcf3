package web

import (
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// codeInSource matches the ways in which the sources give a problem its code.
var codeInSource = regexp.MustCompile(
	`(?:\bCode: +|\b(?:Code[A-Z]\w*|writesFail) += |\b(?:ofCluster|ofNode|ofDisk|e\.files|tell)\()"([a-z-]+)"`)

// TestRunbookCodes: each problem and warning has a page of the runbook, and each page and code of the table exists.
func TestRunbookCodes(t *testing.T) {
	var used []string
	sources := os.DirFS("../..")
	for _, dir := range []string{"client/health", "node", "maintenance"} {
		require.NoError(t, fs.WalkDir(sources, dir, func(name string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go") {
				return err
			}
			source, err := fs.ReadFile(sources, name)
			for _, m := range codeInSource.FindAllStringSubmatch(string(source), -1) {
				used = append(used, m[1])
				if runbookPage(m[1]) == "" {
					t.Errorf("%s has the code %s, which runbookCodes lacks", name, m[1])
				}
			}
			return err
		}))
	}
	for page, codes := range runbookCodes {
		if !hasPage("runbook/" + page + ".md") {
			t.Errorf("the runbook has no page %s", page)
		}
		for _, code := range codes {
			if !slices.Contains(used, code) {
				t.Errorf("nothing has the code %s", code)
			}
		}
	}
}

// TestRunbookLinks: each problem and warning links to one page of the runbook, and a user's text stays text.
func TestRunbookLinks(t *testing.T) {
	const name = `<b>"docs/runbook/none.md`
	for _, c := range []struct{ code, doing, want string }{
		{"node-down", "restart it", "./runbook/node-down.md"},
		{"node-down", "", "./runbook/node-down.md"},
		{"data-stalled", "check it (runbook: data-stalled)", "./runbook/data-stalled.md"},
		{"fsck-faults", "erase them (docs/runbook/restore.md)", "./runbook/restore.md"},
		{"volume-near-limit", "free space in " + name, "./runbook/volume-full.md"},
		{"of-a-newer-node", "wait", "./runbook/"},
	} {
		st := leaving()
		st.Problems = []*wire.Problem{{Code: c.code, What: name, Doing: c.doing}}
		st.Warnings = st.Problems
		_, page, _ := strings.Cut(ask(serverOf(shows{st: st}), "/", t.Context()).Body.String(), "</header>")
		links := strings.Count(page, `href="./runbook/`)
		if links != 2 || strings.Count(page, `href="`+c.want+`"`) != 2 || strings.Contains(page, `<b>"`) {
			t.Errorf("%s, %q: %d links in %s", c.code, c.doing, links, page)
		}
		short := strings.TrimSuffix(c.want[1:], ".md")
		if w := ask(serverOf(shows{st: st}), short, t.Context()); w.Code != 200 {
			t.Errorf("%s has status %d", short, w.Code)
		}
	}
}
