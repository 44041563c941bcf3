// Package strictbucket is an S3 bucket in memory, as a careful administrator sets it up for a backup. Its key may not
// create it again, uploads need a checksum as under object lock, and objects can be archived. It answers every 20th
// request with 503 SlowDown. It checks no signature, and lists without pages.
package strictbucket

import (
	"bytes"
	"cmp"
	"crypto/md5"
	"fmt"
	"html"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

const busyOneIn = 20

type object struct {
	data     []byte
	etag     string
	archived bool
}

// Bucket is an http.Handler. The zero value is a bucket that has yet to be created.
type Bucket struct {
	NeverBusy bool // no request gets SlowDown

	mu        sync.Mutex
	objects   map[string]*object
	parts     map[string]map[int][]byte
	requests  int
	downloads []string
}

// Archive archives or thaws the objects that have a prefix.
func (b *Bucket) Archive(prefix string, archived bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for key, o := range b.objects {
		if strings.HasPrefix(key, prefix) {
			o.archived = archived
		}
	}
}

// Damage changes an object, but not its size or its ETag.
func (b *Bucket) Damage(key string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.objects[key].data[0]++
}

// Downloads counts the GETs of keys with a prefix since its last call.
func (b *Bucket) Downloads(prefix string) int {
	b.mu.Lock()
	defer b.mu.Unlock()
	all := b.downloads
	b.downloads = nil
	return len(slices.DeleteFunc(all, func(key string) bool { return !strings.HasPrefix(key, prefix) }))
}

func fail(w http.ResponseWriter, status int, code string) {
	w.WriteHeader(status)
	fmt.Fprintf(w, "<Error><Code>%s</Code><Message>refused</Message></Error>", code)
}

func keyOf(path string) string {
	_, key, _ := strings.Cut(strings.TrimPrefix(path, "/"), "/")
	return key
}

func (b *Bucket) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	b.mu.Lock()
	defer b.mu.Unlock()
	b.requests++
	busy := !b.NeverBusy && b.requests%busyOneIn == 0
	switch key := keyOf(r.URL.Path); {
	case err != nil || busy:
		fail(w, http.StatusServiceUnavailable, "SlowDown")
	case key == "" && r.Method == http.MethodPut && b.objects == nil:
		b.objects, b.parts = map[string]*object{}, map[string]map[int][]byte{}
	case b.objects == nil:
		fail(w, http.StatusNotFound, "NoSuchBucket")
	case key == "" && r.Method == http.MethodGet:
		b.list(w, r.URL.Query())
	case key == "":
		fail(w, http.StatusForbidden, "AccessDenied")
	case r.Method == http.MethodGet || r.Method == http.MethodHead || r.Header.Get("X-Amz-Copy-Source") != "":
		b.read(w, r, key)
	case r.Method == http.MethodPut && r.Header.Get("Content-Md5") == "":
		fail(w, http.StatusBadRequest, "InvalidRequest")
	default:
		b.write(w, r, key, body)
	}
}

func (b *Bucket) list(w http.ResponseWriter, query url.Values) {
	prefix, entries := query.Get("prefix"), map[string]bool{}
	for key, o := range b.objects {
		rest, below := strings.CutPrefix(key, prefix)
		if dir, _, deep := strings.Cut(rest, "/"); below && deep && query.Get("delimiter") != "" {
			entries["<CommonPrefixes><Prefix>"+html.EscapeString(prefix+dir)+"/</Prefix></CommonPrefixes>"] = true
		} else if below {
			entries[fmt.Sprintf("<Contents><Key>%s</Key><Size>%d</Size><ETag>%s</ETag>%s</Contents>",
				html.EscapeString(key), len(o.data), o.etag,
				"<LastModified>2000-01-01T00:00:00Z</LastModified>")] = true
		}
	}
	fmt.Fprintf(w, "<ListBucketResult>%s</ListBucketResult>", strings.Join(slices.Sorted(maps.Keys(entries)), ""))
}

// read serves GET, HEAD and a copy.
func (b *Bucket) read(w http.ResponseWriter, r *http.Request, key string) {
	source, _ := url.PathUnescape(r.Header.Get("X-Amz-Copy-Source"))
	if r.Method == http.MethodGet {
		b.downloads = append(b.downloads, key)
	}
	switch o := b.objects[cmp.Or(keyOf(source), key)]; {
	case o == nil:
		fail(w, http.StatusNotFound, "NoSuchKey")
	case o.archived && r.Method != http.MethodHead:
		fail(w, http.StatusForbidden, "InvalidObjectState")
	case source != "":
		b.objects[key] = &object{data: slices.Clone(o.data), etag: o.etag}
		fmt.Fprintf(w, "<CopyObjectResult><ETag>%s</ETag></CopyObjectResult>", o.etag)
	default:
		w.Header().Set("ETag", o.etag)
		http.ServeContent(w, r, "", time.Unix(1e9, 0), bytes.NewReader(o.data))
	}
}

func (b *Bucket) write(w http.ResponseWriter, r *http.Request, key string, body []byte) {
	query, etag := r.URL.Query(), fmt.Sprintf(`"%x"`, md5.Sum(body))
	w.Header().Set("ETag", etag)
	switch part, _ := strconv.Atoi(query.Get("partNumber")); {
	case query.Has("uploads"):
		b.parts[key] = map[int][]byte{}
		fmt.Fprint(w, "<Result><UploadId>1</UploadId></Result>")
	case part > 0:
		b.parts[key][part] = body
	case r.Method == http.MethodPost:
		o, sums := &object{}, md5.New()
		for i := range len(b.parts[key]) {
			sum := md5.Sum(b.parts[key][i+1])
			sums.Write(sum[:])
			o.data = append(o.data, b.parts[key][i+1]...)
		}
		o.etag, b.objects[key] = fmt.Sprintf(`"%x-%d"`, sums.Sum(nil), len(b.parts[key])), o
		fmt.Fprintf(w, "<Result><ETag>%s</ETag></Result>", o.etag)
	case r.Method == http.MethodPut:
		b.objects[key] = &object{data: body, etag: etag}
	case !query.Has("uploadId"):
		delete(b.objects, key)
	}
}
