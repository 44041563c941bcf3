package web

import (
	"bytes"
	"cmp"
	"html/template"
	"io/fs"
	"net/http"
	"path"
	"strings"
	"time"

	"github.com/yuin/goldmark"
	"github.com/yuin/goldmark/ast"
	"github.com/yuin/goldmark/extension"
	"github.com/yuin/goldmark/parser"
	source "github.com/yuin/goldmark/text"

	"eggsfs/docs/runbook"
)

// mergedPages keeps the addresses of released pages working.
var mergedPages = map[string]string{"disk-missing.md": "disk-dead.md", "disk-retired.md": "disk-dead.md"}

// runbookPage serves a page of the runbook. It asks no other node, so it works during an outage.
func (s *Server) runbookPage(w http.ResponseWriter, r *http.Request) {
	name := cmp.Or(r.PathValue("page"), "README.md")
	name = cmp.Or(mergedPages[name], name)
	v := view{Title: "Runbook · EggsFS", Top: "../", Taken: taken(time.Now())}
	markdown, err := fs.ReadFile(runbook.Pages, name)
	if err != nil {
		s.render(w, http.StatusNotFound, "notice page", notice{v, "The runbook has no such page."})
		return
	}
	body, err := renderRunbook(markdown)
	if err != nil {
		s.render(w, http.StatusInternalServerError, "notice page", notice{v, err.Error()})
		return
	}
	s.render(w, http.StatusOK, "runbook", struct {
		view
		Body template.HTML
	}{v, body})
}

// renderRunbook converts a page to HTML. Links to documents outside the runbook, which are not served, become text with
// the document's path.
func renderRunbook(markdown []byte) (template.HTML, error) {
	md := goldmark.New(goldmark.WithExtensions(extension.Table), goldmark.WithParserOptions(parser.WithAutoHeadingID()))
	doc := md.Parser().Parse(source.NewReader(markdown))
	var outside []*ast.Link
	err := ast.Walk(doc, func(n ast.Node, entering bool) (ast.WalkStatus, error) {
		if link, ok := n.(*ast.Link); ok && entering && strings.HasPrefix(string(link.Destination), "../") {
			outside = append(outside, link)
		}
		return ast.WalkContinue, nil
	})
	if err != nil {
		return "", err
	}
	for _, link := range outside {
		parent := link.Parent()
		for link.HasChildren() {
			parent.InsertBefore(parent, link, link.FirstChild())
		}
		file := path.Join("docs/runbook", string(link.Destination))
		parent.ReplaceChild(parent, link, ast.NewString([]byte(" ("+file+")")))
	}
	var b bytes.Buffer
	err = md.Renderer().Render(&b, markdown, doc)
	return template.HTML(b.String()), err
}
