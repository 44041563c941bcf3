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

	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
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

// firstScreen is how many lines of ARCHITECTURE.md a reader sees without scrolling.
const firstScreen = 45

// diagramLabel matches the folders of internal/ in the left column of the diagram in ARCHITECTURE.md.
var diagramLabel = regexp.MustCompile(`(?m)^    │ (\w+(?:, \w+)*)`)

// TestMap checks that the docs show the structure of the code. The first screen of ARCHITECTURE.md has the folders of
// internal/, and each subsystem has a design page that lists all its packages.
func TestMap(t *testing.T) {
	overview := read(t, "ARCHITECTURE.md")
	lines := slices.Collect(strings.Lines(overview))
	var shown []string
	for _, m := range diagramLabel.FindAllStringSubmatch(strings.Join(lines[:min(firstScreen, len(lines))], ""), -1) {
		shown = append(shown, strings.Split(m[1], ", ")...)
	}
	slices.Sort(shown)
	entries, err := os.ReadDir(filepath.Join(root(t), "internal"))
	require.NoError(t, err)
	var folders []string
	for _, e := range entries {
		if e.IsDir() {
			folders = append(folders, e.Name())
		}
	}
	if !slices.Equal(shown, folders) {
		t.Errorf("the first %d lines of ARCHITECTURE.md show %v, but internal/ has %v", firstScreen, shown, folders)
	}

	packages := packagesByLayer(t)
	for _, name := range Subsystems {
		page := "docs/internals/" + name + ".md"
		if !strings.Contains(overview, "]("+page+")") {
			t.Errorf("ARCHITECTURE.md has no link to %s", page)
		}
		if len(packages[name]) == 0 {
			t.Errorf("subsystem %s has no packages", name)
		}
		text := read(t, page)
		for _, dir := range packages[name] {
			if !strings.Contains(text, "\n| `"+dir+"`") {
				t.Errorf("%s has no row for package %s", page, dir)
			}
		}
	}
}

// packagesByLayer returns the folders of each layer's packages. The package at the root has the module's name.
func packagesByLayer(t *testing.T) map[string][]string {
	t.Helper()
	packages := map[string][]string{}
	sources(t, func(rel string, _ *token.FileSet, _ *ast.File) {
		dir := filepath.ToSlash(filepath.Dir(rel))
		i := layerOf(dir)
		if i < 0 {
			return // TestImports reports it
		}
		if dir == "." {
			dir = module
		}
		if name := Layers[i].Name; !slices.Contains(packages[name], dir) {
			packages[name] = append(packages[name], dir)
		}
	})
	return packages
}

var (
	quoted = regexp.MustCompile("`([^`]+)`")
	joined = regexp.MustCompile("[\"`] \\+\\s+[\"`]") // a text that goes on in the next line of a source
	gaps   = regexp.MustCompile(`…|\bID\b`)
)

// TestRunbookWords: people look for a line of `eggs status` in the runbook's table, so that has the very words that the
// programs say.
func TestRunbookWords(t *testing.T) {
	needs.Time(t)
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
