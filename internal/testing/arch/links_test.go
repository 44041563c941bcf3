package arch

import (
	"go/ast"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// pages calls f for every page of the docs.
func pages(t *testing.T, f func(page, text string)) {
	t.Helper()
	top := root(t)
	var found []string
	for _, p := range []string{"*.md", "docs/*.md", "docs/*/*.md"} {
		m, _ := filepath.Glob(filepath.Join(top, p))
		found = append(found, m...)
	}
	if len(found) < 30 {
		t.Fatalf("%d pages only", len(found))
	}
	for _, file := range found {
		rel, _ := filepath.Rel(top, file)
		f(rel, read(t, rel))
	}
}

var (
	link    = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	heading = regexp.MustCompile(`(?m)^#+ (.*)$`)
	notWord = regexp.MustCompile(`[^\p{L}\p{N} _-]`)
	// inTree is a file or package of this repository between backquotes.
	inTree = regexp.MustCompile("`((?:internal|client|cmd|raftshard|cdc|blockd|gossip|fuse|jepsen|wire|eggs|tools|docs)/[\\w./-]+)`")
)

// anchors are those that GitHub gives to a page's headings.
func anchors(text string) []string {
	var all []string
	for _, m := range heading.FindAllStringSubmatch(text, -1) {
		all = append(all, strings.ReplaceAll(notWord.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-"))
	}
	return all
}

// TestLinks: what a page points to is there, the heading too, and so is each file that it names.
func TestLinks(t *testing.T) {
	top := root(t)
	seen := 0
	pages(t, func(page, text string) {
		for _, m := range link.FindAllStringSubmatch(text, -1) {
			if strings.Contains(m[1], "://") {
				continue
			}
			seen++
			path, anchor, _ := strings.Cut(m[1], "#")
			target := filepath.Join(top, filepath.Dir(page), path)
			if path == "" {
				target = filepath.Join(top, page)
			}
			if _, err := os.Stat(target); err != nil {
				t.Errorf("%s points to %s, which is not there", page, m[1])
				continue
			}
			if anchor == "" {
				continue
			}
			b, err := os.ReadFile(target)
			if err != nil || !slices.Contains(anchors(string(b)), anchor) {
				t.Errorf("%s points to %s, which has no such heading", page, m[1])
			}
		}
		for _, m := range inTree.FindAllStringSubmatch(text, -1) {
			if _, err := os.Stat(filepath.Join(top, m[1])); err != nil {
				t.Errorf("%s names %s, which is not there", page, m[1])
			}
		}
	})
	if seen < 80 {
		t.Errorf("%d links only", seen)
	}
}

// TestMap: ARCHITECTURE.md has every package, or the folder that it is in.
func TestMap(t *testing.T) {
	_, table, _ := strings.Cut(read(t, "ARCHITECTURE.md"), "\n## Packages\n")
	table, _, _ = strings.Cut(table, "\n## ")
	for _, name := range Subsystems {
		if !strings.Contains(table, "`internal/"+name) && name != "metadata" {
			t.Errorf("%s has no line in the table of ARCHITECTURE.md", name)
		}
	}
}

var (
	quoted = regexp.MustCompile("`([^`]+)`")
	joined = regexp.MustCompile("[\"`] \\+\\s+[\"`]") // a text that goes on in the next line of a source
	gaps   = regexp.MustCompile(`…|\bID\b`)
)

// TestRunbookWords: people look for a line of `eggs status` in the runbook's table, so that has the very words that the
// programs say.
func TestRunbookWords(t *testing.T) {
	var said strings.Builder
	sources(t, func(rel string, _ *token.FileSet, _ *ast.File) {
		said.WriteString(joined.ReplaceAllString(read(t, rel), ""))
	})
	seen := 0
	for line := range strings.Lines(read(t, "docs/runbook/README.md")) {
		row := strings.Split(line, " | ")
		if !strings.HasPrefix(line, "| ") {
			continue
		}
		for _, m := range quoted.FindAllStringSubmatch(row[0], -1) {
			if !gaps.MatchString(m[1]) {
				continue // a program's own word, such as that for ENOSPC
			}
			for _, part := range gaps.Split(m[1], -1) {
				part = strings.Trim(part, " :;,")
				if !strings.Contains(part, " ") {
					continue
				}
				seen++
				if !strings.Contains(said.String(), part) {
					t.Errorf("no program says %q any more", part)
				}
			}
		}
	}
	if seen < 15 {
		t.Errorf("only %d texts found", seen)
	}
}
