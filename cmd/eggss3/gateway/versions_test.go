package gateway

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/versity/versitygw/auth"
	"github.com/versity/versitygw/s3err"
	"github.com/versity/versitygw/s3response"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/seed"
)

// line is a version of a key as the model has it, newest first.
type line struct {
	content string // "": a delete marker
	null    bool
}

// versionModel is what S3 says of versions, for keys that are deleted while they are there.
type versionModel struct {
	status types.BucketVersioningStatus
	keys   map[string][]line
}

// change puts an object, or deletes it where content is empty.
func (m *versionModel) change(key, content string) {
	null := m.status != types.BucketVersioningStatusEnabled
	if null {
		m.keys[key] = slices.DeleteFunc(m.keys[key], func(l line) bool { return l.null })
	}
	if content != "" || m.status != "" {
		m.keys[key] = slices.Insert(m.keys[key], 0, line{content, null})
	}
}

func (m *versionModel) list(q query) (want []string) {
	for _, key := range slices.Sorted(maps.Keys(m.keys)) {
		if !strings.HasPrefix(key, q.prefix) || len(m.keys[key]) == 0 {
			continue
		}
		if group := q.group(key); group != "" {
			if s := "prefix " + group; !slices.Contains(want, s) {
				want = append(want, s)
			}
			continue
		}
		for i, l := range m.keys[key] {
			want = append(want, fmt.Sprintf("%s %q null=%v latest=%v", key, l.content, l.null, i == 0))
		}
	}
	return want
}

// versionPages reads a list of versions to its end, and each version by its id.
func versionPages(t *testing.T, g *Gateway, bucket eggs.InodeID, q query) (got []string) {
	t.Helper()
	for id := ""; ; {
		page, err := g.listVersions(bg, bucket, q, id)
		require.NoError(t, err)
		for _, p := range page.prefixes {
			got = append(got, "prefix "+*p.Prefix)
		}
		for _, v := range page.versions {
			e, err := g.version(bg, bucket, v.key, v.id)
			content := ""
			if v.deleted() {
				wantCode(t, err, s3err.ErrMethodNotAllowed)
			} else {
				require.NoError(t, err)
				content = read(t, g, e.Target)
			}
			got = append(got, fmt.Sprintf("%s %q null=%v latest=%v", v.key, content, v.id == noVersion, v.latest))
		}
		if !page.more {
			return got
		}
		q.after, id = page.last.key, page.last.id
	}
}

func read(t *testing.T, g *Gateway, file eggs.InodeID) string {
	t.Helper()
	r, err := g.c.Open(bg, file)
	require.NoError(t, err)
	defer r.Close()
	b, err := io.ReadAll(io.NewSectionReader(r, 0, r.Size()))
	require.NoError(t, err)
	return string(b)
}

// TestVersionsAsModel puts and deletes objects at random, while versioning is switched on and paused, and compares what
// is listed with what S3 would say.
func TestVersionsAsModel(t *testing.T) {
	g := gatewayTo(newWorld(t, memcluster.Config{}), "/")
	keys := []string{"a", "a/x", "a/y/z", "a-b", "b/c/d", "b/c/e", "b/f", "c"}
	for run := range seed.Runs(t, 3) {
		r := rand.New(rand.NewPCG(run, 2))
		name := fmt.Sprint("bucket-", run)
		bucket := makeBucket(t, g, name, auth.Account{})
		m := versionModel{keys: map[string][]line{}}
		for i := range 90 {
			if r.IntN(12) == 0 {
				m.status = []types.BucketVersioningStatus{"Enabled", "Enabled", "Suspended"}[r.IntN(3)]
				require.NoError(t, g.PutBucketVersioning(bg, name, m.status))
			}
			key, content := keys[r.IntN(len(keys))], ""
			if lines := m.keys[key]; len(lines) > 0 && lines[0].content != "" && r.IntN(2) == 0 {
				_, err := g.DeleteObject(bg, &s3.DeleteObjectInput{Bucket: &name, Key: &key})
				require.NoError(t, err)
			} else {
				content = fmt.Sprint(key, i)
				_, err := g.PutObject(bg, s3response.PutObjectInput{
					Bucket: &name, Key: &key, Body: strings.NewReader(content), ContentLength: pointer(int64(len(content))),
				})
				if err != nil { // a directory is in the way, or a file
					continue
				}
			}
			m.change(key, content)
			if r.IntN(4) != 0 {
				continue
			}
			q := query{most: 1 + r.IntN(9), prefix: []string{"", "", "a", "b/", "b/c/d"}[r.IntN(5)]}
			if r.IntN(3) == 0 {
				q.delimiter = []string{"/", "-"}[r.IntN(2)]
			}
			got, want := versionPages(t, g, bucket, q), m.list(q)
			if q.delimiter != "" { // a page has its prefixes apart
				slices.Sort(got)
				slices.Sort(want)
			}
			if !slices.Equal(got, want) {
				t.Fatalf("run %d, step %d, %+v, %q\n got %s\nwant %s", run, i, q, m.status,
					strings.Join(got, "\n     "), strings.Join(want, "\n     "))
			}
		}
	}
}

// TestUnfinishedFilesAreNoVersions: what a killed program had written on a mount is no object, and no version of one.
func TestUnfinishedFilesAreNoVersions(t *testing.T) {
	g := gatewayTo(newWorld(t, memcluster.Config{}), "/")
	bucket := makeBucket(t, g, "bucket", auth.Account{})
	require.NoError(t, g.PutBucketVersioning(bg, "bucket", types.BucketVersioningStatusEnabled))
	put(t, g.c, bucket, "a", "whole")
	for _, key := range []string{"a", "b"} {
		w, err := g.c.Create(bg, bucket, key, client.CreateOptions{})
		require.NoError(t, err)
		_, err = w.Write([]byte("half"))
		require.NoError(t, err)
		require.NoError(t, w.(client.FileWriter).Archive(bg))
	}
	in := s3.ListObjectVersionsInput{Bucket: pointer("bucket"), MaxKeys: pointer(int32(9))}
	out, err := g.ListObjectVersions(bg, &in)
	if err != nil || len(out.Versions) != 1 || *out.Versions[0].Size != 5 || len(out.DeleteMarkers) != 0 {
		t.Fatalf("%+v, %v", out, err)
	}
}

// TestVersionIDsOfOthers: a client may ask for a version of another store, which is not here, or for nonsense.
func TestVersionIDsOfOthers(t *testing.T) {
	g := gatewayTo(newWorld(t, memcluster.Config{}), "/")
	bucket := makeBucket(t, g, "bucket", auth.Account{})
	put(t, g.c, bucket, "a", "x")
	for _, id := range []string{"0000000000000001", "01G65Z755AFWAKHE12NY0CQ9FH"} {
		_, err := g.version(bg, bucket, "a", id)
		wantCode(t, err, s3err.ErrNoSuchVersion)
	}
	for _, id := range []string{"", "no_id", "../x"} {
		var wrong s3err.InvalidArgumentError
		if _, err := g.version(bg, bucket, "a", id); !errors.As(err, &wrong) {
			t.Errorf("%q: %v", id, err)
		}
	}
	if e, err := g.version(bg, bucket, "a", noVersion); err != nil || e.Name != "a" {
		t.Errorf("%+v, %v", e, err)
	}
}
