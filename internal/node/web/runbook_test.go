package web

import (
	"errors"
	"io/fs"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"eggsfs/docs/runbook"
)

// TestRunbook: the status page links to the runbook also when no node answers, and no link in the runbook is dead.
func TestRunbook(t *testing.T) {
	s := serverOf(shows{err: errors.New("no node answers")})
	if page := ask(s, "/", t.Context()).Body.String(); !strings.Contains(page, `href="./runbook/"`) {
		t.Errorf("no link to the runbook in %s", words(page))
	}
	inOrder(t, ask(s, "/runbook/", t.Context()).Body.String(), "Runbook", "node-down", "(docs/guide/")
	pages, err := fs.Glob(runbook.Pages, "*.md")
	if err != nil || len(pages) == 0 {
		t.Fatal(pages, err)
	}
	links := regexp.MustCompile(`href="([^"#]+\.md)`)
	for _, name := range append(pages, "disk-missing.md", "disk-retired.md") {
		w := ask(s, "/runbook/"+name, t.Context())
		if w.Code != http.StatusOK || strings.Contains(w.Body.String(), "raw HTML omitted") {
			t.Errorf("%s: status %d: %s", name, w.Code, w.Body)
		}
		for _, link := range links.FindAllStringSubmatch(w.Body.String(), -1) {
			if _, err := fs.Stat(runbook.Pages, link[1]); err != nil {
				t.Errorf("%s: %v", name, err)
			}
		}
	}
	if w := ask(s, "/runbook/runbook.go", t.Context()); w.Code != http.StatusNotFound {
		t.Errorf("an unknown page has status %d", w.Code)
	}
}
