// Package secretstest is an API server for tests that knows only the Secrets of one namespace. `make kubernetes-test`
// uses a real one.
package secretstest

import (
	"encoding/json"
	"encoding/pem"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"eggsfs/cmd/eggscsi/plugin"
	"eggsfs/internal/testing/require"
)

// Namespace is the only one that the server has.
const Namespace = "test"

const (
	collection = "/api/v1/namespaces/" + Namespace + "/secrets"
	token      = "test-token"
	pageSize   = 2 // a server may return fewer than the limit
)

type object struct {
	Metadata struct {
		Name    string            `json:"name"`
		Labels  map[string]string `json:"labels"`
		Version string            `json:"resourceVersion"`
	} `json:"metadata"`
	Data          map[string][]byte `json:"data"`
	Preconditions struct {
		Version string `json:"resourceVersion"`
	} `json:"preconditions"`
}

// Server is an API server.
type Server struct {
	URL        string
	AccountDir string // has the files of a service account

	mu          sync.Mutex
	objects     map[string]object
	version     int
	afterChange func()
}

// InMemory returns a server without a port, which also works in a bubble. It is an http.RoundTripper.
func InMemory(t testing.TB) *Server {
	s := &Server{URL: "https://kubernetes.invalid", AccountDir: t.TempDir(), objects: map[string]object{}}
	require.NoError(t, os.WriteFile(filepath.Join(s.AccountDir, "token"), []byte(token), 0o600))
	return s
}

// RoundTrip implements http.RoundTripper.
func (s *Server) RoundTrip(r *http.Request) (*http.Response, error) {
	if err := r.Context().Err(); err != nil {
		return nil, err
	}
	w := httptest.NewRecorder()
	s.serve(w, r)
	if err := r.Context().Err(); err != nil {
		return nil, err
	}
	response := w.Result()
	response.Request = r
	return response, nil
}

// New starts a server with TLS, which stops when the test ends.
func New(t testing.TB) *Server {
	s := InMemory(t)
	server := httptest.NewTLSServer(http.HandlerFunc(s.serve))
	t.Cleanup(server.Close)
	s.URL = server.URL
	authority := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	for name, content := range map[string]string{"namespace": Namespace, "ca.crt": string(authority)} {
		require.NoError(t, os.WriteFile(filepath.Join(s.AccountDir, name), []byte(content), 0o600))
	}
	return s
}

// AfterChange has f called when a change is made and not yet answered. nil removes it.
func (s *Server) AfterChange(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.afterChange = f
}

// Names returns the names of all Secrets, sorted.
func (s *Server) Names() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Sorted(maps.Keys(s.objects))
}

// Key returns the key in a Secret, or "".
func (s *Server) Key(name string) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return string(s.objects[name].Data[plugin.KeyField])
}

// SetKey changes the key in a Secret, or creates one without labels.
func (s *Server) SetKey(name, key string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	o := s.objects[name]
	o.Metadata.Name, o.Data = name, map[string][]byte{plugin.KeyField: []byte(key)}
	s.store(o)
}

func (s *Server) store(o object) {
	s.version++
	o.Metadata.Version = strconv.Itoa(s.version)
	s.objects[o.Metadata.Name] = o
}

func (s *Server) serve(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	code, body := s.handle(r)
	if reason, refused := body.(string); refused {
		body = map[string]string{"reason": reason, "message": reason}
	} else if r.Method != http.MethodGet && s.afterChange != nil {
		s.afterChange()
	}
	w.WriteHeader(code)
	_ = json.NewEncoder(w).Encode(body) // the client may have left
}

func (s *Server) handle(r *http.Request) (code int, body any) {
	name, ok := strings.CutPrefix(r.URL.Path, collection)
	name = strings.TrimPrefix(name, "/")
	var sent object
	switch {
	case !ok || r.Header.Get("Authorization") != "Bearer "+token:
		return http.StatusForbidden, "Forbidden"
	case r.Method == http.MethodGet && name == "":
		return http.StatusOK, s.list(r.FormValue("labelSelector"), r.FormValue("continue"))
	case r.Method != http.MethodGet && json.NewDecoder(r.Body).Decode(&sent) != nil:
		return http.StatusBadRequest, "BadRequest"
	case r.Method == http.MethodPost:
		name = sent.Metadata.Name
	}
	have, exists := s.objects[name]
	switch {
	case r.Method == http.MethodPost && exists:
		return http.StatusConflict, "AlreadyExists"
	case r.Method == http.MethodPost:
		s.store(sent)
	case !exists:
		return http.StatusNotFound, "NotFound"
	case r.Method == http.MethodGet:
	case sent.Metadata.Version+sent.Preconditions.Version != have.Metadata.Version:
		return http.StatusConflict, "Conflict"
	case r.Method == http.MethodDelete:
		delete(s.objects, name)
	default:
		s.store(sent)
	}
	return http.StatusOK, s.objects[name]
}

func (s *Server) list(selector, after string) any {
	label, value, _ := strings.Cut(selector, "=")
	items, next := []object{}, ""
	for _, name := range slices.Sorted(maps.Keys(s.objects)) {
		if o := s.objects[name]; name > after && o.Metadata.Labels[label] == value && len(items) < pageSize {
			items = append(items, o)
		}
	}
	if len(items) == pageSize {
		next = items[pageSize-1].Metadata.Name
	}
	return map[string]any{"items": items, "metadata": map[string]string{"continue": next}}
}
