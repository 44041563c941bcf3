package web

import (
	"errors"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"eggsfs/docs"
	"eggsfs/internal/testing/require"
)

var (
	hrefPattern = regexp.MustCompile(`<a [^>]*href="([^"]*)"`)
	idPattern   = regexp.MustCompile(` id="([^"]*)"`)
)

// crawler follows the links of the manual on a node that reaches no other one.
type crawler struct {
	t      *testing.T
	server *Server
	ids    map[string][]string // by the path of each page that was visited
}

func newCrawler(t *testing.T) *crawler {
	return &crawler{t, serverOf(shows{err: errors.New("no node answers")}), map[string][]string{}}
}

// follow requires that a link of a page works, and so do all links behind it.
func (c *crawler) follow(from, link string) {
	to, err := (&url.URL{Path: from}).Parse(link)
	require.NoError(c.t, err)
	if to.Host != "" || slices.Contains([]string{"/", "/disks", "/groups"}, to.Path) {
		return
	}
	if _, visited := c.ids[to.Path]; !visited {
		w := ask(c.server, to.Path, c.t.Context())
		body := w.Body.String()
		if w.Code != http.StatusOK || strings.Contains(body, "raw HTML omitted") {
			c.t.Errorf("%s links to %s, which has status %d or lacks some text", from, link, w.Code)
		}
		c.ids[to.Path] = nil
		for _, id := range idPattern.FindAllStringSubmatch(body, -1) {
			c.ids[to.Path] = append(c.ids[to.Path], id[1])
		}
		for _, href := range hrefPattern.FindAllStringSubmatch(body, -1) {
			c.follow(to.Path, href[1])
		}
	}
	if to.Fragment != "" && !slices.Contains(c.ids[to.Path], to.Fragment) {
		c.t.Errorf("%s links to %s, which has no such heading", from, link)
	}
}

// TestManual: every page can be reached from the status page, and is part of the single page. No link is dead.
func TestManual(t *testing.T) {
	c := newCrawler(t)
	for _, href := range hrefPattern.FindAllStringSubmatch(ask(c.server, "/", t.Context()).Body.String(), -1) {
		c.follow("/", href[1])
	}
	require.NoError(t, fs.WalkDir(docs.Pages, ".", func(name string, d fs.DirEntry, err error) error {
		reached := name == indexName || c.ids["/docs/"+name] != nil
		if !d.IsDir() && !(reached && slices.Contains(c.ids["/docs/all"], name)) {
			t.Errorf("no index lists %s", name)
		}
		return err
	}))
	for _, path := range []string{"/docs/docs.go", "/docs/guide/none.md", "/runbook/none", "/docs/%2e%2e/go.mod"} {
		if w := ask(c.server, path, t.Context()); w.Code != http.StatusNotFound {
			t.Errorf("%s has status %d", path, w.Code)
		}
	}
}

// TestReleasedAddresses: released alerts, messages and status pages name these pages.
func TestReleasedAddresses(t *testing.T) {
	list, err := os.ReadFile("testdata/released-addresses.txt")
	require.NoError(t, err)
	c := newCrawler(t)
	for address := range strings.FieldsSeq(string(list)) {
		c.follow("/", address)
	}
}
