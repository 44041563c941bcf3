package gateway

import (
	"errors"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/versity/versitygw/s3err"
	"github.com/versity/versitygw/s3response"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
)

// mount is another client, which links and changes the files of a store as a mount does.
type mount struct {
	*store
	client *client.Client
}

// mount returns one whose directory "backup" is outside the bucket, and in another shard.
func (s *store) mount() (m mount, backup eggs.InodeID) {
	m = mount{s, s.w.Client()}
	memcluster.Apart(s, m.client, s.bucket)
	return m, memcluster.Mkdir(s, m.client, s.w.root, "backup")
}

func (m mount) link(fromDir eggs.InodeID, from string, toDir eggs.InodeID, to string) {
	m.Helper()
	_, err := m.client.Link(bg, fromDir, from, toDir, to)
	require.NoError(m, err)
}

func (m mount) attr(dir eggs.InodeID, name string) *client.Attr {
	m.Helper()
	e, err := m.client.Lookup(bg, dir, name)
	require.NoError(m, err)
	return e.Attr
}

// change publishes the next version of a file, which keeps its extended attributes.
func (m mount) change(dir eggs.InodeID, name, contents string) {
	m.Helper()
	old := m.attr(dir, name)
	if old.Anchor != 0 {
		dir, name = old.Anchor, eggs.AnchorName
	}
	w, err := m.client.Create(bg, dir, name, client.CreateOptions{Mode: 0o644})
	require.NoError(m, err)
	w.SetXattrs(old.Xattrs)
	first := old.First
	if first == 0 {
		first = old.ID
	}
	w.(client.FileWriter).Succeed(client.Succession{First: first, Follows: old.ID, Replaces: old.ID})
	_, err = io.WriteString(w, contents)
	require.NoError(m, err)
	_, err = w.Close(bg)
	require.NoError(m, err)
}

func (s *store) headOf(key, version string) *s3.HeadObjectOutput {
	s.Helper()
	out, err := s.HeadObject(s.ctx, &s3.HeadObjectInput{Bucket: pointer("bkt"), Key: &key, VersionId: pointer(version)})
	require.NoError(s, err)
	return out
}

func (s *store) wantVersions(key string, want ...shown) {
	s.Helper()
	if got := s.versions()[key]; !slices.Equal(got, want) {
		s.Fatalf("%s has the versions %v, want %v", key, got, want)
	}
}

// TestReadHardLink: a link is an object with the contents, ETag and tags of its file, and a write on a mount gives it
// another ETag.
func TestReadHardLink(t *testing.T) {
	s := newStore(t)
	m, backup := s.mount()
	etag := s.put("a", "old contents")
	m.link(s.bucket, "a", backup, "a")
	m.link(backup, "a", s.bucket, "b")
	want := func(etag, part string) {
		t.Helper()
		bare := strings.Trim(etag, `"`)
		got, _, err := s.get(s3.GetObjectInput{Key: pointer("b"), Range: pointer("bytes=0-2"), IfMatch: &bare})
		if err != nil || got != part {
			t.Errorf("the range has %q, %v; want %q", got, err, part)
		}
		list, err := s.ListObjectsV2(s.ctx, &s3.ListObjectsV2Input{Bucket: pointer("bkt"), MaxKeys: new(int32(10))})
		if err != nil || len(list.Contents) != 2 || *list.Contents[0].ETag != etag || *list.Contents[1].ETag != etag {
			t.Errorf("the list has %v, %v; want two objects with the ETag %s", list.Contents, err, etag)
		}
	}
	want(etag, "old")
	m.change(backup, "a", "new contents")
	want(*s.headOf("a", "").ETag, "new")
	etag = strings.Trim(etag, `"`)
	_, _, err := s.get(s3.GetObjectInput{Key: pointer("b"), Range: pointer("bytes=3-"), IfMatch: &etag})
	wantCode(t, err, s3err.ErrPreconditionFailed)

	_, err = s.ObjectTags().Put(s.ctx, "bkt", "a", "", map[string]string{"k": "v"})
	require.NoError(t, err)
	if tags, _, err := s.ObjectTags().Get(s.ctx, "bkt", "b", ""); err != nil || tags["k"] != "v" {
		t.Errorf("the other name has the tags %v, %v", tags, err)
	}
	u := &uploads{TB: t, Gateway: s.Gateway, ctx: s.ctx}
	id := u.begin("b")
	part, err := s.UploadPartCopy(s.ctx, &s3.UploadPartCopyInput{
		Bucket: pointer("bkt"), Key: pointer("b"), UploadId: &id, PartNumber: new(int32(1)),
		CopySource: pointer("bkt/a"), CopySourceRange: pointer("bytes=0-2"),
	})
	require.NoError(t, err)
	in := completion("b", id, types.CompletedPart{PartNumber: new(int32(1)), ETag: part.ETag})
	in.IfMatch = pointer(strings.Trim(*s.headOf("b", "").ETag, `"`))
	_, _, err = s.CompleteMultipartUpload(s.ctx, in)
	require.NoError(t, err)
	s.holds("b", "new")
	s.holds("a", "new contents")
}

// TestWriteHardLink: puts, copies and deletes affect only their own key, and their conditions see the file's contents.
func TestWriteHardLink(t *testing.T) {
	s := newStore(t)
	m, _ := s.mount()
	contents := contentsOf(t, 200_000) // large enough to be shared by a copy
	etag := strings.Trim(s.put("a", contents), `"`)
	for _, key := range []string{"put", "copied", "renewed", "deleted", "raced"} {
		m.link(s.bucket, "a", s.bucket, key)
	}
	in := putting("put", "own")
	in.IfMatch = &etag
	_, err := s.PutObject(s.ctx, in)
	require.NoError(t, err)
	copyTo := func(key, from string, d types.MetadataDirective) error {
		_, err := s.CopyObject(s.ctx, s3response.CopyObjectInput{
			Bucket: pointer("bkt"), Key: &key, CopySource: pointer("bkt/" + from), MetadataDirective: d,
			Metadata: map[string]string{"k": "v"},
		})
		return err
	}
	require.NoError(t, copyTo("copied", "a", types.MetadataDirectiveCopy))
	wantCode(t, copyTo("renewed", "renewed", types.MetadataDirectiveCopy), s3err.ErrInvalidCopyDest)
	require.NoError(t, copyTo("renewed", "renewed", types.MetadataDirectiveReplace))
	if own, other := s.headOf("renewed", "").Metadata, s.headOf("a", "").Metadata; own["k"] != "v" || len(other) != 0 {
		t.Errorf("the key has the metadata %v, and its other name %v", own, other)
	}
	_, err = s.DeleteObject(s.ctx, &s3.DeleteObjectInput{
		Bucket: pointer("bkt"), Key: pointer("deleted"), IfMatch: &etag,
	})
	require.NoError(t, err)

	// The file changes during the upload, while the key stays the same link.
	in = putting("raced", strings.Repeat("x", heldBody+1))
	in.IfMatch, in.Body = &etag, io.MultiReader(readerFunc(func([]byte) (int, error) {
		m.change(s.bucket, "a", "changed")
		return 0, io.EOF
	}), in.Body)
	_, err = s.PutObject(s.ctx, in)
	wantCode(t, err, s3err.ErrPreconditionFailed)
	for key, want := range map[string]string{"put": "own", "copied": contents, "renewed": contents, "raced": "changed"} {
		s.holds(key, want)
	}
	if links := m.attr(s.bucket, "a").Links; links != 2 {
		t.Errorf("the file has %d links", links)
	}
}

// TestVersionOfLinkKeepsMetadata: an object that a backup has linked keeps its id, ETag and metadata when it becomes an
// earlier version, and when it is restored.
func TestVersionOfLinkKeepsMetadata(t *testing.T) {
	s := versioned(t)
	m, backup := s.mount()
	in := putting("a", "v1")
	in.Metadata = map[string]string{"k": "v"}
	put, err := s.PutObject(s.ctx, in)
	require.NoError(t, err)
	check := func() {
		t.Helper()
		h := s.headOf("a", put.VersionID)
		if *h.ETag != put.ETag || h.Metadata["k"] != "v" || *h.VersionId != put.VersionID {
			t.Errorf("the version has the id %s, the ETag %s and the metadata %v", *h.VersionId, *h.ETag, h.Metadata)
		}
	}
	for _, name := range []string{"first", "second"} { // the second time, the restored link is linked
		m.link(s.bucket, "a", backup, name)
		check()
		newer := s.putVersion("a", "v2")
		check()
		s.mustDelete("a", newer)
		check()
		s.wantVersions("a", shown{put.VersionID, "v1"})
	}
}

// TestVersionIDOfChangedLink: a version id never leads to other bytes, although a link keeps its edge when its file
// changes. The new id stays when the link ends, and when it is restored by either method.
func TestVersionIDOfChangedLink(t *testing.T) {
	s := versioned(t)
	m, backup := s.mount()
	ids := []string{s.putVersion("a", "v1")}
	m.link(s.bucket, "a", backup, "a")
	for _, contents := range []string{"v2", "v3"} {
		m.change(backup, "a", contents)
		ids = append(ids, *s.headOf("a", "").VersionId)
	}
	check := func(newer ...shown) {
		t.Helper()
		s.wantVersions("a", append([]shown{{ids[2], "v3"}}, newer...)...)
		for _, id := range ids[:2] {
			_, _, err := s.get(s3.GetObjectInput{Key: pointer("a"), VersionId: &id})
			wantCode(t, err, s3err.ErrNoSuchVersion)
		}
	}
	check()
	marker := s.mustDelete("a", "")
	m.change(backup, "a", "v4")
	check(shown{id: marker})
	s.mustDelete("a", marker)
	check()

	require.NoError(t, m.client.Rename(bg, backup, "a", s.bucket, "a", false))
	s.mustDelete("a", *s.headOf("a", "").VersionId) // the latest version is a link, so the one before it is copied
	check()
}

// TestDeleteLinkedVersion: the version that a link has replaced comes back as a file of its own, whether the link is
// the latest version or has been deleted before.
func TestDeleteLinkedVersion(t *testing.T) {
	s := versioned(t)
	m, backup := s.mount()
	for _, key := range []string{"latest", "earlier"} {
		first := s.putVersion(key, "v1")
		m.change(s.bucket, key, "v2")
		m.link(s.bucket, key, backup, key)
		doomed := []string{*s.headOf(key, "").VersionId}
		if key == "earlier" {
			doomed = append(doomed, s.mustDelete(key, ""))
		}
		for _, id := range doomed {
			s.mustDelete(key, id)
		}
		s.wantVersions(key, shown{first, "v1"})
		if other := m.attr(backup, key); other.Links != 1 || other.Ino() == m.attr(s.bucket, key).Ino() {
			t.Errorf("%s: the other name has %d links, or the inode number of the restored version", key, other.Links)
		}
	}
	m.link(backup, "latest", s.bucket, "only")
	s.mustDelete("only", *s.headOf("only", "").VersionId)
	s.wantVersions("only")
	if other := m.attr(backup, "latest"); other.Links != 1 || read(t, s.Gateway, other.ID) != "v2" {
		t.Errorf("the other name has %d links, or other contents", other.Links)
	}
	memcluster.Check(t, m.w.operator())
}

// TestLockHardLink: a write through another name would change a locked object, so a link can be locked only once it is
// an earlier version.
func TestLockHardLink(t *testing.T) {
	s := versioned(t)
	m, backup := s.mount()
	require.NoError(t, s.ObjectLocks().Configure(s.ctx, "bkt", []byte("{}")))
	put(t, m.client, backup, "a", "v1")
	m.link(backup, "a", s.bucket, "a")
	id := *s.headOf("a", "").VersionId
	if err := s.ObjectLocks().SetLegalHold(s.ctx, "bkt", "a", "", true); !errors.Is(err, errLockedLink) {
		t.Errorf("a legal hold on a link: %v", err)
	}
	newer := s.putVersion("a", "v2")
	require.NoError(t, s.ObjectLocks().SetLegalHold(s.ctx, "bkt", "a", id, true))
	m.change(backup, "a", "changed")
	_, err := s.deleteVersion("a", id)
	wantCode(t, err, s3err.ErrObjectLocked)
	s.wantVersions("a", shown{id, "v1"}, shown{newer, "v2"})
}
