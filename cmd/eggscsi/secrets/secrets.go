// Package secrets keeps the keys of volumes in Kubernetes Secrets of one namespace. It needs five requests of the
// Kubernetes API, and makes them with net/http, because client-go would triple the size of the program.
package secrets

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"

	"eggsfs/cmd/eggscsi/plugin"
)

// ServiceAccountDir is where a pod finds its token, the API server's authority and its namespace.
const ServiceAccountDir = "/var/run/secrets/kubernetes.io/serviceaccount"

const (
	// ownerLabel has the driver's name on each Secret that the driver may change.
	ownerLabel = "app.kubernetes.io/managed-by"
	// requestLimit ends a request to an API server that has stalled. The server's own limit is a minute.
	requestLimit = 30 * time.Second
	// pageSize is how many Secrets one response lists, at about 2 KiB each.
	pageSize = "500"
)

// ErrForeign means that a Secret of the name exists, and is not the driver's.
var ErrForeign = errors.New("it exists without the label " + ownerLabel + "=" + plugin.Name)

var errNotFound = errors.New("not found")

// Store is the Secrets of a namespace.
type Store struct {
	url       string
	tokenFile string
	http      *http.Client
}

// InCluster returns the Store of the pod's own namespace. accountDir is normally ServiceAccountDir.
func InCluster(accountDir string) (*Store, error) {
	host, port := os.Getenv("KUBERNETES_SERVICE_HOST"), os.Getenv("KUBERNETES_SERVICE_PORT")
	if host == "" || port == "" {
		return nil, errors.New("find the API server: KUBERNETES_SERVICE_HOST or KUBERNETES_SERVICE_PORT is not set")
	}
	server := "https://" + net.JoinHostPort(host, port)
	namespace, err := os.ReadFile(filepath.Join(accountDir, "namespace"))
	if err != nil {
		return nil, fmt.Errorf("read the service account: %w", err)
	}
	authority, err := os.ReadFile(filepath.Join(accountDir, "ca.crt"))
	if err != nil {
		return nil, fmt.Errorf("read the service account: %w", err)
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(authority) {
		return nil, fmt.Errorf("read the service account: %s/ca.crt has no certificate", accountDir)
	}
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}
	return New(transport, server, strings.TrimSpace(string(namespace)), filepath.Join(accountDir, "token")), nil
}

// New returns a Store that sends its requests through a transport.
func New(transport http.RoundTripper, server, namespace, tokenFile string) *Store {
	return &Store{
		url: server + "/api/v1/namespaces/" + url.PathEscape(namespace) + "/secrets", tokenFile: tokenFile,
		http: &http.Client{Transport: transport, Timeout: requestLimit},
	}
}

// Secret is the key of one volume.
type Secret struct {
	Name    string
	Key     []byte // the content of a key file
	Version string // changes with each update; "": the Secret does not exist
}

type object struct {
	Metadata metadata          `json:"metadata"`
	Data     map[string][]byte `json:"data"`
}

type metadata struct {
	Name    string            `json:"name,omitempty"`
	Labels  map[string]string `json:"labels,omitempty"`
	Version string            `json:"resourceVersion,omitempty"`
}

func (o *object) secret() Secret {
	return Secret{o.Metadata.Name, o.Data[plugin.KeyField], o.Metadata.Version}
}

// Get returns a Secret, without a Version if it does not exist. It may fail with ErrForeign.
func (s *Store) Get(ctx context.Context, name string) (Secret, error) {
	var o object
	switch err := s.do(ctx, http.MethodGet, "/"+url.PathEscape(name), nil, &o); {
	case errors.Is(err, errNotFound):
		return Secret{Name: name}, nil
	case err != nil:
		return Secret{}, fmt.Errorf("get Secret %s: %w", name, err)
	case o.Metadata.Labels[ownerLabel] != plugin.Name:
		return Secret{}, fmt.Errorf("get Secret %s: %w", name, ErrForeign)
	}
	return o.secret(), nil
}

// Put creates a Secret that has no Version, or else replaces the key of that version. Other fields stay.
func (s *Store) Put(ctx context.Context, secret Secret) error {
	o := object{
		Metadata: metadata{secret.Name, map[string]string{ownerLabel: plugin.Name}, secret.Version},
		Data:     map[string][]byte{plugin.KeyField: secret.Key},
	}
	verb, method, path := "create", http.MethodPost, ""
	if secret.Version != "" {
		verb, method, path = "update", http.MethodPatch, "/"+url.PathEscape(secret.Name)
	}
	if err := s.do(ctx, method, path, o, nil); err != nil {
		return fmt.Errorf("%s Secret %s: %w", verb, secret.Name, err)
	}
	return nil
}

// Delete removes the driver's Secret of a name, if there is one.
func (s *Store) Delete(ctx context.Context, name string) error {
	secret, err := s.Get(ctx, name)
	if errors.Is(err, ErrForeign) {
		return nil
	}
	if err != nil || secret.Version == "" {
		return err
	}
	options := map[string]metadata{"preconditions": {Version: secret.Version}}
	err = s.do(ctx, http.MethodDelete, "/"+url.PathEscape(name), options, nil)
	if err != nil && !errors.Is(err, errNotFound) {
		return fmt.Errorf("delete Secret %s: %w", name, err)
	}
	return nil
}

// List returns the driver's Secrets.
func (s *Store) List(ctx context.Context) ([]Secret, error) {
	var all []Secret
	query := url.Values{"labelSelector": {ownerLabel + "=" + plugin.Name}, "limit": {pageSize}}
	for {
		var page struct {
			Metadata struct{ Continue string }
			Items    []object
		}
		if err := s.do(ctx, http.MethodGet, "?"+query.Encode(), nil, &page); err != nil {
			return nil, fmt.Errorf("list Secrets: %w", err)
		}
		for _, o := range page.Items {
			all = append(all, o.secret())
		}
		if page.Metadata.Continue == "" {
			return all, nil
		}
		query.Set("continue", page.Metadata.Continue)
	}
}

func (s *Store) do(ctx context.Context, method, path string, body, result any) error {
	req, err := s.newRequest(ctx, method, path, body)
	if err != nil {
		return err
	}
	resp, err := s.http.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode/100 != 2 {
		return refusal(resp)
	}
	if result == nil {
		_, err = io.Copy(io.Discard, resp.Body)
		return err
	}
	return json.NewDecoder(resp.Body).Decode(result)
}

func (s *Store) newRequest(ctx context.Context, method, path string, body any) (*http.Request, error) {
	token, err := os.ReadFile(s.tokenFile) // the kubelet replaces it every hour
	if err != nil {
		return nil, err
	}
	var content []byte
	if body != nil {
		if content, err = json.Marshal(body); err != nil {
			return nil, err
		}
	}
	req, err := http.NewRequestWithContext(ctx, method, s.url+path, bytes.NewReader(content))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Authorization", "Bearer "+strings.TrimSpace(string(token)))
	req.Header.Set("Accept", "application/json")
	req.Header.Set("Content-Type", "application/json")
	if method == http.MethodPatch {
		req.Header.Set("Content-Type", "application/merge-patch+json")
	}
	return req, nil
}

// refusal returns the error of a response. The message of an invalid object or of an admission webhook may quote the
// request, so only those about reading are passed on.
func refusal(resp *http.Response) error {
	var s struct{ Reason, Message string }
	_ = json.NewDecoder(resp.Body).Decode(&s) // a proxy may send another format, and then the status is all there is
	switch method := resp.Request.Method; {
	case s.Reason == "NotFound" && method != http.MethodPost:
		return errNotFound
	case s.Message != "" && (method == http.MethodGet || method == http.MethodDelete || s.Reason == "Forbidden" &&
		!strings.Contains(s.Message, "admission")):
		return fmt.Errorf("the API server responded %s: %s", resp.Status, s.Message)
	}
	return fmt.Errorf("the API server responded %s", resp.Status)
}
