package gateway

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"path"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"eggsfs/client"
	"eggsfs/internal/maintenance/gc"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/seed"
	"eggsfs/wire"
)

// versioned returns a store whose bucket has versioning, and whose versions can be deleted.
func versioned(t testing.TB) *store {
	s := newStore(t)
	s.setPolicy(&wire.Policies{Versions: &wire.VersionsPolicy{Deletable: true}})
	require.NoError(t, s.PutBucketVersioning(s.ctx, "bkt", types.BucketVersioningStatusEnabled))
	return s
}

func (s *store) setPolicy(p *wire.Policies) {
	require.NoError(s, s.w.operator().SetPolicy(bg, s.w.root, p, 0))
}

// putVersion puts an object, and returns the id of its version.
func (s *store) putVersion(key, contents string) string {
	s.Helper()
	out, err := s.PutObject(s.ctx, putting(key, contents))
	require.NoError(s, err)
	if out.VersionID == "" {
		return noVersion
	}
	return out.VersionID
}

func (s *store) deleteVersion(key, id string) (string, error) {
	out, err := s.DeleteObject(s.ctx, &s3.DeleteObjectInput{Bucket: pointer("bkt"), Key: &key, VersionId: pointer(id)})
	if err != nil {
		return "", err
	}
	return value(out.VersionId), nil
}

// shown is a version as S3 shows it. A delete marker has no contents.
type shown struct{ id, contents string }

// versions lists and reads the versions of each key, oldest first, and checks that the latest is the object.
func (s *store) versions() map[string][]shown {
	s.Helper()
	page, err := s.listVersions(bg, s.bucket, query{most: 10_000}, "")
	require.NoError(s, err)
	all := map[string][]shown{}
	for _, v := range page.versions {
		l := shown{id: v.id}
		if !v.deleted() {
			l.contents, _, err = s.get(s3.GetObjectInput{Key: &v.key, VersionId: &v.id})
			require.NoError(s, err)
		}
		if v.latest && v.deleted() {
			s.missing(v.key)
		} else if v.latest {
			if got, o, err := s.get(s3.GetObjectInput{Key: &v.key}); err != nil || got != l.contents || *o.VersionId != v.id {
				s.Fatalf("%s has %q, %v; its latest version is %v", v.key, got, err, l)
			}
		}
		all[v.key] = slices.Insert(all[v.key], 0, l)
	}
	return all
}

// versionsModel is S3's versioning.
type versionsModel struct {
	*store
	rand      *rand.Rand
	keys      map[string][]shown
	suspended bool
	retained  map[shown]bool // by named snapshots
}

func (m *versionsModel) drop(key, id string) {
	if m.keys[key] = slices.DeleteFunc(m.keys[key], func(l shown) bool { return l.id == id }); len(m.keys[key]) == 0 {
		delete(m.keys, key)
	}
}

func (m *versionsModel) add(key string, l shown) {
	m.drop(key, l.id)
	m.keys[key] = append(m.keys[key], l)
}

func (m *versionsModel) step(n int) string {
	key := []string{"a", "d/a", "d/e/a"}[m.rand.IntN(3)]
	switch have, op := m.keys[key], m.rand.IntN(20); {
	case op < 7:
		m.add(key, shown{m.putVersion(key, fmt.Sprint(n)), fmt.Sprint(n)})
		return "put " + key
	case op < 11:
		id, err := m.deleteVersion(key, "")
		require.NoError(m, err)
		m.add(key, shown{id: id})
		return "delete " + key
	case op < 18 && len(have) > 0:
		v := have[min(m.rand.IntN(2*len(have)), len(have)-1)]
		_, err := m.deleteVersion(key, v.id)
		if errors.Is(err, errRetained) && (m.retained[v] || v.id == noVersion && len(m.retained) > 0) {
			return "refused: delete " + key + " " + v.id
		}
		if require.NoError(m, err); m.retained[v] {
			m.Fatalf("%s: the retained version %v was deleted", key, v)
		}
		m.drop(key, v.id)
		return "delete " + key + " " + v.id
	case op == 18: // a mount makes the directory, which is then not the one that has the old versions
		_, err := m.c.Mkdir(bg, m.bucket, "d", owned(m.ctx, dirMode))
		return fmt.Sprint("mkdir: ", err)
	}
	m.suspended = !m.suspended && m.rand.IntN(2) == 0
	status := map[bool]types.BucketVersioningStatus{false: "Enabled", true: "Suspended"}[m.suspended]
	require.NoError(m, m.PutBucketVersioning(m.ctx, "bkt", status))
	return string(status)
}

// TestVersionsModel: random puts and deletions leave the versions that S3 would have, under the same ids. Deleting all
// of them leaves nothing in the cluster.
func TestVersionsModel(t *testing.T) {
	for run := range seed.Runs(t, seed.Sample(t, 1, 2)) {
		m := &versionsModel{store: versioned(t), rand: seed.Rand(t, run), keys: map[string][]shown{}}
		var steps []string
		for n := range 150 {
			steps = append(steps, m.step(n))
			if got := m.versions(); fmt.Sprint(got) != fmt.Sprint(m.keys) {
				t.Fatalf("after %q:\n got %v\nwant %v", steps, got, m.keys)
			}
		}
		memcluster.Check(t, m.w.operator())
		var all []types.ObjectIdentifier
		for key, versions := range m.keys {
			for _, v := range versions {
				all = append(all, types.ObjectIdentifier{Key: &key, VersionId: &v.id})
			}
		}
		out, err := m.DeleteObjects(m.ctx, &s3.DeleteObjectsInput{Bucket: pointer("bkt"), Delete: &types.Delete{Objects: all}})
		if err != nil || len(out.Error) > 0 || len(m.versions()) > 0 {
			t.Fatalf("%+v, %v; left: %v", out.Error, err, m.versions())
		}
		if page, err := m.listVersions(bg, m.bucket, query{most: 9, delimiter: "/"}, ""); err != nil ||
			len(page.prefixes) > 0 && m.tree() == "" {
			t.Errorf("a removed directory without versions is listed: %v", err)
		}
		require.NoError(t, m.DeleteBucket(m.ctx, "bkt"))
		m.w.Advance(48 * time.Hour)
		_, err = gc.NewCollector(gc.Config{Client: m.w.operator()}).CollectAll(bg)
		if n := memcluster.Count(t, m.w.operator()); err != nil || n.Files+n.Transient+n.SnapshotEdges > 0 {
			t.Errorf("the shards still hold %v, %v", n, err)
		}
	}
}

// TestConcurrentVersionDeletes: whatever order several gateways delete versions in, the oldest ends up as the object.
func TestConcurrentVersionDeletes(t *testing.T) {
	s := versioned(t)
	other := *s
	other.Gateway = gatewayTo(s.w, "/")
	for round := range 6 {
		key := fmt.Sprintf("dir%d/a", round)
		want := shown{s.putVersion(key, "first"), "first"}
		var ids []string
		for range 4 {
			ids = append(ids, s.putVersion(key, "later"))
			marker, err := s.deleteVersion(key, "")
			require.NoError(t, err)
			ids = append(ids, marker)
		}
		if round%2 == 1 { // versions then have to be copied
			_, err := s.c.Mkdir(bg, s.bucket, path.Dir(key), client.CreateOptions{})
			require.NoError(t, err)
		}
		var all sync.WaitGroup
		for _, id := range ids {
			for _, by := range []*store{s, &other} {
				all.Go(func() {
					if _, err := by.deleteVersion(key, id); err != nil {
						t.Error(err)
					}
				})
			}
		}
		all.Wait()
		if got := s.versions()[key]; !slices.Equal(got, []shown{want}) {
			t.Fatalf("%v, want %v", got, want)
		}
	}
}

// TestVersionsOutliveDirectories: only the newest 100 directories of a name were searched, and each emptying made one.
func TestVersionsOutliveDirectories(t *testing.T) {
	s := versioned(t)
	want := shown{s.putVersion("dir/neighbor", "x"), "x"}
	e, err := s.c.Lookup(bg, s.bucket, "dir")
	require.NoError(t, err)
	_, err = s.deleteVersion("dir/neighbor", "")
	require.NoError(t, err)
	s.put("dir/a", "")
	if again, _ := s.c.Lookup(bg, s.bucket, "dir"); again.Target != e.Target {
		t.Error("the directory was not reused")
	}
	_, err = s.deleteVersion("dir/a", "")
	require.NoError(t, err)
	for range 110 {
		_, err := s.c.Mkdir(bg, s.bucket, "dir", client.CreateOptions{})
		require.NoError(t, err)
		require.NoError(t, s.c.Rmdir(bg, s.bucket, "dir"))
	}
	if got := s.versions()["dir/neighbor"]; len(got) != 2 || got[0] != want {
		t.Errorf("%v, want %v and a marker", got, want)
	}
}

// TestVersionOutlivesRename: a rename on a mount ended the id.
func TestVersionOutlivesRename(t *testing.T) {
	s := versioned(t)
	want := shown{s.putVersion("a", "x"), "x"}
	require.NoError(t, s.c.Rename(bg, s.bucket, "a", s.bucket, "b", false))
	got := s.versions()["a"]
	if len(got) != 2 || got[0] != want {
		t.Fatalf("%v, want %v and a marker", got, want)
	}
	_, err := s.deleteVersion("a", got[1].id)
	if got := s.versions()["a"]; err != nil || !slices.Equal(got, []shown{want}) {
		t.Errorf("without the marker: %v, %v", got, err)
	}
	_, err = s.deleteVersion("a", want.id)
	if got := s.versions()["a"]; err != nil || got != nil {
		t.Errorf("without the version: %v, %v", got, err)
	}
	s.holds("b", "x")
}

// TestVersionsWhileDirectoryIsReused: a version was not found while its directory got its name back.
func TestVersionsWhileDirectoryIsReused(t *testing.T) {
	s := versioned(t)
	id := s.putVersion("dir/a", "x")
	_, err := s.deleteVersion("dir/a", "")
	require.NoError(t, err)
	done := make(chan struct{})
	go func() {
		defer close(done)
		for range 100 {
			if _, err := s.deleteVersion("dir/b", ""); err != nil {
				t.Error(err)
			}
		}
	}()
	defer func() { <-done }()
	for {
		select {
		case <-done:
			return
		default:
			_, _, err := s.get(s3.GetObjectInput{Key: pointer("dir/a"), VersionId: &id})
			require.NoError(t, err)
		}
	}
}
