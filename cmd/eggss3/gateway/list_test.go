package gateway

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/versity/versitygw/auth"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/seed"
)

// put makes a file with content.
func put(t testing.TB, c client.API, dir eggs.InodeID, name, content string) eggs.InodeID {
	t.Helper()
	w, err := c.Create(bg, dir, name, client.CreateOptions{Mode: 0o644})
	require.NoError(t, err)
	_, err = w.Write([]byte(content))
	require.NoError(t, err)
	_, err = w.Close(bg)
	require.NoError(t, err)
	return w.ID()
}

// model is what a list is made of, the plain way.
type model struct {
	keys []string // of objects, sorted
	dirs []string // of all directories, with a slash
}

// list returns all pages of a query, each key and each common prefix with "objects" or "prefixes" before it.
func (m *model) list(q query) (want []string) {
	all := slices.Clone(m.keys)
	if q.delimiter == "/" {
		all = append(all, m.dirs...)
	}
	slices.Sort(all)
	for _, key := range slices.Compact(all) {
		rest, ok := strings.CutPrefix(key, q.prefix)
		if !ok {
			continue
		}
		line := "object " + key
		if i := strings.Index(rest, q.delimiter); i >= 0 && q.delimiter != "" {
			key = q.prefix + rest[:i+len(q.delimiter)]
			line = "prefix " + key
		} else if !slices.Contains(m.keys, key) {
			continue
		}
		if key > q.after && !slices.Contains(want, line) {
			want = append(want, line)
		}
	}
	return want
}

// parts are names that sort before and after a slash, that begin with each other, and that no text has.
var parts = []string{"a", "b", "ab", "a-", "a-b", "a.b", "a0", "-", "é", "a\xff", "\x01", "b b", strings.Repeat("a", 255)}

// grow fills a directory at random.
func (m *model) grow(t *testing.T, c client.API, r *rand.Rand, dir eggs.InodeID, path string) {
	for _, name := range parts {
		key := path + name
		switch r.IntN(8) {
		case 0, 1, 2:
			put(t, c, dir, name, key)
			m.keys = append(m.keys, key)
		case 3, 4:
			a, err := c.Mkdir(bg, dir, name, client.CreateOptions{})
			require.NoError(t, err)
			m.dirs = append(m.dirs, key+"/")
			if r.IntN(3) == 0 {
				require.NoError(t, c.SetXattr(bg, a.ID, etagAttr, validFor(a.ID, "tag"), false, false))
				m.keys = append(m.keys, key+"/")
			}
			if strings.Count(path, "/") < 2 {
				m.grow(t, c, r, a.ID, key+"/")
			}
		case 5:
			_, err := c.Symlink(bg, dir, name, "a", client.CreateOptions{})
			require.NoError(t, err)
		}
	}
}

// some returns a key of the model, or a part or a change of one.
func (m *model) some(r *rand.Rand) string {
	all := append(slices.Clone(m.keys), m.dirs...)
	if len(all) == 0 || r.IntN(3) == 0 {
		return ""
	}
	key := all[r.IntN(len(all))]
	switch r.IntN(4) {
	case 0:
		return key[:r.IntN(len(key)+1)]
	case 1:
		return key[:r.IntN(len(key)+1)] + []string{"/", "//", "-", "\x00", "\xff", "./x", "a/../b"}[r.IntN(7)]
	}
	return key
}

// TestListsAsModel compares lists of random trees, a few names a page, with a plain sorted list of keys.
func TestListsAsModel(t *testing.T) {
	g := gatewayTo(newWorld(t, memcluster.Config{}), "/")
	for run := range seed.Runs(t, 3) {
		r := rand.New(rand.NewPCG(run, 1))
		bucket := makeBucket(t, g, fmt.Sprint("bucket-", run), auth.Account{})
		var m model
		m.grow(t, g.c, r, bucket, "")
		if run%3 == 0 { // a mount can make this
			put(t, g.c, bucket, hidden, "")
		} else {
			a, err := g.c.Mkdir(bg, bucket, hidden, client.CreateOptions{})
			require.NoError(t, err)
			put(t, g.c, a.ID, "upload", "")
		}
		slices.Sort(m.keys)
		for range seed.Sample(t, 60, 300) {
			q := query{
				prefix: m.some(r), after: m.some(r), most: 1 + r.IntN(9),
				delimiter: []string{"", "/", "/", "-", "a", "b/", "/a", "\xff", "none"}[r.IntN(9)],
			}
			want := m.list(q)
			got, err := pages(g, bucket, q)
			if err != nil || !slices.Equal(got, want) {
				t.Fatalf("run %d, %+v: %v\n got %q\nwant %q", run, q, err, got, want)
			}
		}
	}
}

// pages reads a list to its end, as model.list shows it.
func pages(g *Gateway, bucket eggs.InodeID, q query) (got []string, err error) {
	for {
		l, err := g.list(bg, bucket, q)
		if err != nil {
			return got, err
		}
		var page []string
		for _, o := range l.objects {
			page = append(page, "object "+o.key)
		}
		for _, p := range l.prefixes {
			page = append(page, "prefix "+*p.Prefix)
		}
		slices.SortFunc(page, func(a, b string) int { return strings.Compare(a[7:], b[7:]) })
		got = append(got, page...)
		if len(page) > q.most || l.next != "" && len(page) < q.most || l.next != "" && page[len(page)-1][7:] != l.next {
			return got, fmt.Errorf("a page of %q ends with %q", page, l.next)
		}
		if l.next == "" {
			return got, nil
		}
		q.after = l.next
	}
}

// TestListObjects: what S3 says of each object, and markers that lead on from a name that XML cannot show.
func TestListObjects(t *testing.T) {
	w := newWorld(t, memcluster.Config{})
	g := gatewayTo(w, "/")
	bucket := makeBucket(t, g, "bucket", auth.Account{Access: "ann"})
	for _, name := range []string{"a\x01", "a\x02", "b"} {
		put(t, g.c, bucket, name, name)
	}
	name, most, yes := "bucket", int32(1), true
	var keys []string
	in := s3.ListObjectsV2Input{Bucket: &name, MaxKeys: &most}
	old := s3.ListObjectsInput{Bucket: &name, MaxKeys: &most}
	for {
		out, err := g.ListObjectsV2(bg, &in)
		require.NoError(t, err)
		first, err := g.ListObjects(bg, &old)
		require.NoError(t, err)
		if *out.KeyCount != 1 || len(out.Contents) != 1 || len(first.Contents) != 1 {
			t.Fatalf("%+v, %+v", out, first)
		}
		o, f := out.Contents[0], first.Contents[0]
		if *o.Size != int64(len(*o.Key)) || !strings.HasPrefix(*o.ETag, `"`) || o.LastModified.IsZero() ||
			*f.Key != *o.Key || *f.Owner.ID != "ann" || (o.Owner != nil) != (in.FetchOwner != nil) {
			t.Errorf("%+v, %+v", o, f)
		}
		keys = append(keys, *o.Key)
		if *out.IsTruncated != (out.NextContinuationToken != nil) || *first.IsTruncated != *out.IsTruncated {
			t.Fatalf("%+v, %+v", out, first)
		}
		if !*out.IsTruncated {
			break
		}
		if strings.ContainsAny(*out.NextContinuationToken, "\x01\x02") {
			t.Errorf("the token %q cannot be sent", *out.NextContinuationToken)
		}
		in.ContinuationToken, old.Marker, in.FetchOwner = out.NextContinuationToken, first.NextMarker, &yes
	}
	if want := []string{"a\x01", "a\x02", "b"}; !slices.Equal(keys, want) {
		t.Errorf("%q, want %q", keys, want)
	}
}
