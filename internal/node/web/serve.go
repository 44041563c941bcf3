package web

import (
	"bytes"
	"crypto/sha256"
	"embed"
	"encoding/base64"
	"html/template"
	"net/http"
	"time"
)

//go:embed *.html style.css refresh.js
var files embed.FS

var templates = template.Must(template.New("").Funcs(template.FuncMap{
	"style":  func() template.HTML { return element("style", "style.css") },
	"script": func() template.HTML { return element("script", "refresh.js") },
}).ParseFS(files, "*.html"))

// contentPolicy lets a browser use the style and the script that are in the pages, ask this server, and nothing else.
var contentPolicy = "default-src 'none'; style-src " + sumOf(text("style.css")) +
	"; script-src " + sumOf(text("refresh.js")) +
	"; connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

// element returns a file as what is in an element of a page, byte by byte: its sum is in contentPolicy.
func element(tag, name string) template.HTML {
	return template.HTML("<" + tag + ">" + text(name) + "</" + tag + ">")
}

func text(name string) string {
	b, err := files.ReadFile(name)
	if err != nil {
		panic(err) // it is in the binary
	}
	return string(b)
}

// sumOf names a style or script in a policy.
func sumOf(inner string) string {
	sum := sha256.Sum256([]byte(inner))
	return "'sha256-" + base64.StdEncoding.EncodeToString(sum[:]) + "'"
}

// notice is a page that says only why there is no other.
type notice struct {
	view
	Text string
}

// model asks the nodes, or answers with why that is not possible. top is the relative path of the first page.
func (s *Server) model(w http.ResponseWriter, name, top string) *model {
	st, err := s.cluster()
	now := time.Now()
	if err != nil {
		s.render(w, http.StatusServiceUnavailable, name, notice{
			view{Title: "unknown · EggsFS", Top: top, Health: "unknown", Taken: taken(now)}, err.Error(),
		})
		return nil
	}
	known := s.shards.get(s.report, st)
	l := newModel(known.AddTo(st), now, top)
	l.survey(known, &s.estimator)
	l.runs = s.work.all()
	if s.self.Load() == 0 {
		s.self.Store(s.report.NodeStatus().GetId())
	}
	l.servedBy(s.self.Load())
	return l
}

// firstPage answers with the template page, or only with what is in its body.
func (s *Server) firstPage(name string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		if l := s.model(w, "notice "+name, "./"); l != nil {
			p := l.page()
			p.Space = l.space(&s.space)
			p.Repair = repairOf(s.report)
			s.render(w, http.StatusOK, name, p)
		}
	}
}

// detailPage answers with the page of the one node or disk whose id begins as the address says.
func (s *Server) detailPage(kind string, ids func(*model) []uint64, of func(*model, uint64) *detail) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		l := s.model(w, "notice page", "../")
		if l == nil {
			return
		}
		id, why := find(kind, r.PathValue("id"), ids(l))
		if why != "" {
			s.render(w, http.StatusNotFound, "notice page", notice{l.view, why})
			return
		}
		d := of(l, id)
		if l.self == id {
			d.Repair = repairOf(s.report)
		}
		s.render(w, http.StatusOK, "detail", d)
	}
}

func (s *Server) groupsPage(w http.ResponseWriter, _ *http.Request) {
	if l := s.model(w, "notice page", "./"); l != nil {
		s.render(w, http.StatusOK, "groups", struct {
			view
			Sum  groupsSum
			Rows []groupRow
		}{l.view, l.groupsSum(), l.groups()})
	}
}

func (s *Server) disksPage(w http.ResponseWriter, _ *http.Request) {
	if l := s.model(w, "notice page", "./"); l != nil {
		all, _ := l.allDisks()
		s.render(w, http.StatusOK, "all disks", struct {
			view
			Sum  string
			Rows []diskRow
		}{l.view, sumOfDisks(all), all})
	}
}

// render responds with a template. It renders into a buffer first, so that an error does not leave a partial page.
func (s *Server) render(w http.ResponseWriter, code int, name string, data any) {
	var b bytes.Buffer
	if err := templates.ExecuteTemplate(&b, name, data); err != nil {
		s.log.Error("status page", "err", err)
		http.Error(w, "the page could not be rendered", http.StatusInternalServerError)
		return
	}
	h := w.Header()
	h.Set("Content-Type", "text/html; charset=utf-8")
	h.Set("Cache-Control", "no-store")
	h.Set("Content-Security-Policy", contentPolicy)
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Referrer-Policy", "no-referrer")
	w.WriteHeader(code)
	_, _ = w.Write(b.Bytes())
}
