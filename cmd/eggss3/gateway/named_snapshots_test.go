package gateway

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"eggsfs/client"
	"eggsfs/cmd/eggss3/lifecycle"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/gc"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/seed"
	"eggsfs/wire"
)

// snapshot creates an operator's snapshot of the whole cluster, which a confined gateway cannot see.
func (w *world) snapshot(t testing.TB, name string) client.NamedSnapshot {
	t.Helper()
	s, err := w.operator().MakeSnapshot(bg, eggs.Root, name, client.SnapshotOptions{})
	require.NoError(t, err)
	return s
}

// purge collects all old versions of the bucket that no snapshot retains.
func (w *world) purge(t testing.TB) {
	t.Helper()
	r, err := gc.NewCollector(gc.Config{Client: w.operator()}).CollectNow(bg, w.root, "bkt")
	if !r.Retained || r.Failed > 0 {
		require.NoError(t, err)
	}
}

// contentIn returns the content of a file in a snapshot.
func (w *world) contentIn(t testing.TB, s client.NamedSnapshot, dir eggs.InodeID, name string) string {
	t.Helper()
	view := w.operator().InSnapshot(s)
	e, err := view.Lookup(bg, dir, name)
	require.NoError(t, err)
	r, err := view.Open(bg, e.Target)
	require.NoError(t, err)
	defer r.Close()
	b := make([]byte, r.Size())
	_, err = r.ReadAt(b, 0)
	require.NoError(t, err)
	return string(b)
}

// listedContents returns the contents of a key's versions, oldest first, with "-" for a delete marker.
func (s *store) listedContents(key string) string {
	s.Helper()
	var all []string
	for _, v := range s.versionsNow(key) {
		content := "-"
		if !v.deleted() {
			content, _, _ = s.get(s3.GetObjectInput{Key: &key, VersionId: &v.id})
		}
		all = slices.Insert(all, 0, content)
	}
	return strings.Join(all, " ")
}

// TestListedVersionsUnderSnapshot: the collector removes the versions after a retained one, and leaves hidden markers.
// These are no delete markers, and a null version that was replaced stays invisible. It used to be listed again once
// its successor was collected.
func TestListedVersionsUnderSnapshot(t *testing.T) {
	for _, x := range []struct{ name, steps, want string }{
		{"unversioned, replaced", "a snapshot b c purge", "c"},
		{"unversioned, deleted", "a snapshot b delete purge", ""},
		{"unversioned, deleted as the null version", "a snapshot b delete-null purge", ""},
		{"replaced before versioning", "a snapshot b Enabled c purge", "c"},
		{"replaced before versioning, and its successor deleted", "a snapshot b Enabled c delete-null", "c"},
		{"replaced while suspended", "Suspended a snapshot b Enabled c purge", "c"},
		{"replaced after a retained version", "a snapshot Enabled b snapshot Suspended c Enabled d purge", "b d"},
		{"suspended, deleted", "Suspended a snapshot b delete purge", "-"},
		{"suspended, emptied", "Suspended a snapshot b delete delete-null", ""},
		{"versioned", "Enabled a snapshot b c purge", "a c"},
		{"versioned, deleted", "Enabled a snapshot b delete purge", "a -"},
		{"a null version that was not replaced", "a snapshot Enabled b c purge", "a c"},
		{"replaced by one that a budget has erased", "a snapshot b Enabled c erase", "c"},
		{"versioned, erased", "Enabled a snapshot b c erase", "a c"},
		{"versioned, deleted and erased", "Enabled a snapshot b delete erase", "a -"},
	} {
		t.Run(x.name, func(t *testing.T) {
			s := newStore(t)
			s.setPolicy(&wire.Policies{Versions: &wire.VersionsPolicy{Deletable: true}})
			var first client.NamedSnapshot
			for i, step := range strings.Fields(x.steps) {
				switch step {
				case "snapshot":
					if made := s.w.snapshot(t, fmt.Sprint("s", i)); first.Name == "" {
						first = made
					}
				case "purge":
					s.w.purge(t)
				case "erase":
					memcluster.Erase(t, s.w.operator(), s.bucket, "key")
				case "delete":
					s.mustDelete("key", "")
				case "delete-null":
					s.mustDelete("key", noVersion)
				case "Enabled", "Suspended":
					require.NoError(t, s.PutBucketVersioning(s.ctx, "bkt", types.BucketVersioningStatus(step)))
				default:
					s.put("key", step)
				}
			}
			if got := s.listedContents("key"); got != x.want {
				t.Errorf("the versions are %q, want %q", got, x.want)
			}
			if x.want == "" || strings.HasSuffix(x.want, "-") {
				s.missing("key")
				require.NoError(t, s.DeleteBucket(s.ctx, "bkt"))
			} else {
				s.holds("key", x.want[len(x.want)-1:])
			}
			if got := s.w.contentIn(t, first, s.bucket, "key"); got != "a" {
				t.Errorf("the snapshot has %q", got)
			}
		})
	}
}

// TestVersionsModelUnderSnapshots: among random requests only the deletion of a retained version fails, and it changes
// nothing, also where it would take several steps.
func TestVersionsModelUnderSnapshots(t *testing.T) {
	for run := range seed.Runs(t, seed.Sample(t, 1, 2)) {
		m := &versionsModel{
			store: versioned(t), rand: seed.Rand(t, run), keys: map[string][]shown{}, retained: map[shown]bool{},
		}
		var steps []string
		for n := range seed.Sample(t, 50, 120) {
			if n%15 == 7 {
				m.w.snapshot(t, fmt.Sprint("s", n))
				for _, versions := range m.keys {
					if latest := versions[len(versions)-1]; latest.contents != "" {
						m.retained[latest] = true
					}
				}
				steps = append(steps, "snapshot")
			}
			steps = append(steps, m.step(n))
			if got := m.versions(); fmt.Sprint(got) != fmt.Sprint(m.keys) {
				t.Fatalf("after %q:\n got %v\nwant %v", steps, got, m.keys)
			}
		}
		memcluster.Check(t, m.w.operator())
	}
}

// TestDeleteRetainedLatestVersion: where a copy has to restore the previous version, that copy became the object although
// the deletion was then refused.
func TestDeleteRetainedLatestVersion(t *testing.T) {
	s := versioned(t)
	s.putVersion("key", "old")
	s.renameOnMount("key", "elsewhere")
	id := s.putVersion("key", "new")
	marker := s.versionsNow("key")[1].id
	s.mustDelete("key", marker)
	snapshot := s.w.snapshot(t, "s")
	if _, err := s.deleteVersion("key", id); !errors.Is(err, errRetained) {
		t.Errorf("got %v, want %v", err, errRetained)
	}
	s.holds("key", "new")
	require.NoError(t, s.w.operator().RemoveSnapshot(bg, snapshot))
	s.mustDelete("key", id)
	s.holds("key", "old")
}

// TestExpiryUnderSnapshot: rules expire objects as usual. They skip a retained noncurrent version without an error, and
// delete it after the snapshot's removal.
func TestExpiryUnderSnapshot(t *testing.T) {
	s := versioned(t)
	s.setPolicy(memcluster.Policy(90*lifecycle.Day, 0))
	s.put("tmp", "expires")
	s.put("key", "retained")
	snapshot := s.w.snapshot(t, "s")
	s.put("key", "noncurrent")
	s.put("key", "current")
	file := s.setRules("<Prefix>tmp</Prefix>"+afterADay,
		"<Prefix>key</Prefix><NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays></NoncurrentVersionExpiration>")
	for day, want := range []string{"retained current", "current"} {
		s.expireIn(2+day, file)
		if s.wantTree("key"); s.listedContents("key") != want {
			t.Errorf("the versions are %q, want %q", s.listedContents("key"), want)
		}
		if day == 0 {
			require.NoError(t, s.w.operator().RemoveSnapshot(bg, snapshot))
		}
	}
}

// TestUploadsAcrossSnapshot: uploads that began before a snapshot can be completed and aborted. The snapshot keeps their
// parts, also after the object is gone, and no listing shows them.
func TestUploadsAcrossSnapshot(t *testing.T) {
	u := newUploads(t)
	u.must(u.PutBucketVersioning(u.ctx, "bkt", types.BucketVersioningStatusSuspended))
	bodies := []string{contentsOf(t, 100_000), contentsOf(t, 50_000), "end"}
	in, aborted := u.small("key", bodies...), u.small("aborted", bodies[0])
	up, err := u.upload(u.ctx, "bkt", "key", *in.UploadId)
	u.must(err)
	snapshot := u.w.snapshot(t, "s")
	for range 2 { // a client repeats what was not answered
		_, _, err = u.CompleteMultipartUpload(u.ctx, in)
		u.must(err)
	}
	u.must(u.AbortMultipartUpload(u.ctx, &s3.AbortMultipartUploadInput{
		Bucket: in.Bucket, Key: aborted.Key, UploadId: aborted.UploadId,
	}))
	u.w.purge(t)
	if _, got := u.object("/bkt/key"); got != strings.Join(bodies, "") {
		t.Errorf("the object has %d bytes, and differs from its parts", len(got))
	}
	page, err := u.listVersions(u.ctx, u.dir, query{most: 100}, "")
	u.must(err)
	open, err := u.uploads(u.ctx, u.dir)
	if u.must(err); len(page.versions) != 1 || len(open) != 0 || u.names() != "key" {
		t.Errorf("the bucket has %q, the versions %+v and %d uploads", u.names(), page.versions, len(open))
	}

	_, err = u.DeleteObject(u.ctx, &s3.DeleteObjectInput{Bucket: in.Bucket, Key: in.Key})
	u.must(err)
	u.must(u.DeleteBucket(u.ctx, "bkt"))
	u.w.purge(t)
	for i, want := range bodies {
		if got := u.w.contentIn(t, snapshot, up.dir, partName(int32(i+1))); got != want {
			t.Errorf("part %d has %d bytes in the snapshot, and differs from what was uploaded", i+1, len(got))
		}
	}
	memcluster.Check(t, u.w.operator())
}
