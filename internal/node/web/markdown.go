package web

import (
	"cmp"
	"html/template"
	"io/fs"
	"path"
	"regexp"
	"strings"

	"github.com/yuin/goldmark"
	"github.com/yuin/goldmark/ast"
	"github.com/yuin/goldmark/extension"
	source "github.com/yuin/goldmark/text"

	"eggsfs/docs"
)

// renderedPage is a page of the manual in HTML.
type renderedPage struct {
	Name    string // its path in the manual
	Body    template.HTML
	title   string
	targets []string // the pages to which it links, in order
}

// renderPage converts a page of the manual. The ids of its headings begin with idPrefix. address returns the URL of a
// page, or of a heading if that is not empty.
func renderPage(name, idPrefix string, address func(target, heading string) string) (renderedPage, error) {
	page := renderedPage{Name: name}
	markdown, err := fs.ReadFile(docs.Pages, name)
	if err != nil {
		return page, err
	}
	md := goldmark.New(goldmark.WithExtensions(extension.Table))
	doc := md.Parser().Parse(source.NewReader(markdown))
	for _, h := range nodesOf[*ast.Heading](doc) {
		text := string(h.Lines().Value(markdown))
		h.SetAttributeString("id", idPrefix+headingID(text))
		page.title = cmp.Or(page.title, text)
	}
	for _, link := range nodesOf[*ast.Link](doc) {
		file, heading, _ := strings.Cut(string(link.Destination), "#")
		target := path.Join(path.Dir(name), cmp.Or(file, path.Base(name)))
		switch {
		case strings.Contains(file, "://"):
		case strings.HasPrefix(target, "../"):
			replaceByPath(link, strings.TrimPrefix(target, "../"))
		default:
			link.Destination = []byte(address(target, heading))
			page.targets = append(page.targets, target)
		}
	}
	var b strings.Builder
	err = md.Renderer().Render(&b, markdown, doc)
	page.Body = template.HTML(b.String())
	return page, err
}

// nodesOf returns the descendants of a node that have one type, in order.
func nodesOf[T ast.Node](parent ast.Node) (all []T) {
	for n := parent.FirstChild(); n != nil; n = n.NextSibling() {
		if match, ok := n.(T); ok {
			all = append(all, match)
		}
		all = append(all, nodesOf[T](n)...)
	}
	return all
}

var punctuation = regexp.MustCompile(`[^\p{L}\p{N} _-]`)

// headingID returns the id that GitHub gives to a heading, since the manual's links must work there too.
func headingID(text string) string {
	return strings.ReplaceAll(punctuation.ReplaceAllString(strings.ToLower(text), ""), " ", "-")
}

// replaceByPath turns a link to a file of the source tree, which a node does not have, into text.
func replaceByPath(link *ast.Link, file string) {
	parent := link.Parent()
	for link.HasChildren() {
		parent.InsertBefore(parent, link, link.FirstChild())
	}
	parent.ReplaceChild(parent, link, ast.NewString([]byte(" ("+file+" in the source tree)")))
}
