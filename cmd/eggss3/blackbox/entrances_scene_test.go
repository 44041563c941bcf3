package blackbox

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"

	"eggsfs"
	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/treesync"
	"eggsfs/internal/model/acl"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/testtree"
)

// This file has the tree of TestEntrances, and how each entrance is used.

const (
	sharedGroup   = 77 // of each destination
	inheritedUser = 7  // whom the default ACL of each destination names
	sourceUser    = 8  // whom the ACL of a source file names
)

// content is that of every regular file.
var content = strings.Repeat("content ", 125)

// entryFacts is what the test compares of an entry. The zero value is an absent one.
type entryFacts struct {
	mode, uid, gid       uint32
	aclUser, defaultUser uint32 // whom the ACLs name; 0: there is none
	complete             bool   // it is a file with the content
	linked               bool   // it has another name
	target               string // of a symlink
	note                 string // the attribute user.note
	s3Colour             string // the metadata that S3 returns
}

// sourceFacts describes /source/d, which has the name "". Its modes are so wide that only an entrance can narrow them.
var sourceFacts = map[string]entryFacts{
	"":          {mode: 0o1777, uid: 5, gid: 6},
	"object":    {mode: 0o666, uid: 5, gid: 6, complete: true, note: "noted", s3Colour: "blue"},
	"program":   {mode: 0o6777, uid: 5, gid: 6, complete: true},
	"shared":    {mode: 0o666, uid: 5, gid: 6, complete: true, aclUser: sourceUser, linked: true},
	"twin":      {mode: 0o666, uid: 5, gid: 6, complete: true, aclUser: sourceUser, linked: true},
	"symlink":   {mode: 0o777, uid: 5, gid: 6, target: "object"},
	".snapshot": {mode: 0o666, uid: 5, gid: 6, complete: true},
	".eggss3x":  {mode: 0o666, uid: 5, gid: 6, complete: true},
}

// scene is a system with the tree /source/d, and the snapshot s of /source.
type scene struct {
	*system
	ctx      context.Context
	c        *client.Client
	fsys     *eggsfs.FS
	s3       *minio.Core
	snapshot client.NamedSnapshot
}

func newScene(t *testing.T, s *system) *scene {
	c, err := client.Open(t.Context(), client.Config{Addrs: s.Addrs(), KeyFile: s.Key()})
	require.NoError(t, err)
	t.Cleanup(func() { c.Close() })
	x := &scene{system: s, ctx: t.Context(), c: c, fsys: eggsfs.New(c), s3: s.minio(t, s.gates[0])}
	require.NoError(t, x.s3.MakeBucket(x.ctx, "source", minio.MakeBucketOptions{}))
	require.NoError(t, x.putObjects("source"))
	require.NoError(t, errors.Join(x.fsys.Remove("source/d/twin"), x.fsys.Link("source/d/shared", "source/d/twin"),
		x.fsys.Symlink("object", "source/d/symlink")))
	root, err := c.Walk(x.ctx, "/source/d")
	require.NoError(t, err)
	for name, a := range testtree.List(t, c, root.ID) {
		want := sourceFacts[name]
		_, err := c.SetAttr(x.ctx, a.ID, client.SetAttr{Mode: &want.mode, UID: &want.uid, GID: &want.gid})
		require.NoError(t, err)
		if want.aclUser != 0 {
			require.NoError(t, c.SetXattr(x.ctx, a.ID, client.AccessACL, aclFor(want.aclUser, 6), false, false))
		}
	}
	x.snapshot, err = c.MakeSnapshot(x.ctx, root.Owner, "s", client.SnapshotOptions{})
	require.NoError(t, err)
	return x
}

// aclFor returns an ACL that names a user, and gives everybody the same rights.
func aclFor(user, rights uint32) []byte {
	l := acl.ACL{{Tag: acl.Owner}, {Tag: acl.User, ID: user}, {Tag: acl.OwningGroup}, {Tag: acl.Mask}, {Tag: acl.Other}}
	for i := range l {
		l[i].Rights = rights
	}
	return l.Encode()
}

func namedUser(a *client.Attr, xattr string) uint32 {
	for _, e := range acl.Of(a.Xattrs, xattr) {
		if e.Tag == acl.User {
			return e.ID
		}
	}
	return 0
}

func (x *scene) makeDestination(t *testing.T, name string, isVolume bool) eggs.InodeID {
	o := client.CreateOptions{Mode: 0o2777, GID: sharedGroup}
	var a client.Attr
	var err error
	if isVolume {
		a, err = x.c.MakeVolume(x.ctx, eggs.Root, name, o, nil)
	} else {
		a, err = x.c.Mkdir(x.ctx, eggs.Root, name, o)
	}
	require.NoError(t, err)
	require.NoError(t, x.c.SetXattr(x.ctx, a.ID, client.DefaultACL, aclFor(inheritedUser, 7), false, false))
	return a.ID
}

// facts describes /BUCKET/d.
func (x *scene) facts(t *testing.T, bucket string) map[string]entryFacts {
	root, err := x.c.Walk(x.ctx, "/"+bucket+"/d")
	if errors.Is(err, eggs.NotExist) {
		return nil
	}
	require.NoError(t, err)
	all := map[string]entryFacts{}
	for name, a := range testtree.List(t, x.c, root.ID) {
		e := entryFacts{
			mode: a.Mode, uid: a.UID, gid: a.GID, target: a.Symlink, note: string(a.Xattrs["user.note"]),
			aclUser: namedUser(a, client.AccessACL), defaultUser: namedUser(a, client.DefaultACL),
			complete: string(testtree.Content(t, x.c, a)) == content, linked: !a.ID.IsDir() && a.Links > 1,
		}
		if e.complete {
			info, err := x.s3.Client.StatObject(x.ctx, bucket, "d/"+name, minio.StatObjectOptions{})
			require.NoError(t, err)
			e.s3Colour = info.UserMetadata["Colour"]
		}
		all[name] = e
	}
	return all
}

func (x *scene) eggs(args ...string) error {
	_, err := x.Eggs(x.ctx, args...)
	return err
}

func (x *scene) cpOnMount(flag, to string) error {
	cmd := exec.CommandContext(x.ctx, "sh", "-c", `umask 0 && exec cp "$@"`, "cp", flag, // cp applies the umask itself
		filepath.Join(x.mnt, "source/d"), filepath.Join(x.mnt, to))
	cmd.Env = x.env
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	return nil
}

func (x *scene) createOnMount(to string) error { return x.cpOnMount("-r", to) }
func (x *scene) copyOnMount(to string) error   { return x.cpOnMount("-a", to) }

func (x *scene) put(to string) error {
	return x.eggs("put", "-r", filepath.Join(x.mnt, "source/d"), "/"+to)
}

func (x *scene) cp(to string) error { return x.eggs("cp", "-r", "/source/d", "/"+to) }

func (x *scene) cpPreserve(to string) error {
	return x.eggs("cp", "-r", "--preserve", "/source/d", "/"+to)
}

func (x *scene) exportAndImport(to string) error {
	local := filepath.Join(x.dir, to)
	if err := os.Mkdir(local, 0o700); err != nil {
		return err
	}
	if err := x.eggs("get", "-r", "--preserve", "--verify", "/source/d", local); err != nil {
		return errors.New("the export has failed") // its message could name .snapshot
	}
	return x.eggs("put", "-r", "--preserve", filepath.Join(local, "d"), "/"+to)
}

// eachFile calls do with the key of each regular file.
func eachFile(do func(key string, e entryFacts) error) error {
	var errs []error
	for name, e := range sourceFacts {
		if e.complete {
			errs = append(errs, do("d/"+name, e))
		}
	}
	return errors.Join(errs...)
}

func (e entryFacts) putOptions() minio.PutObjectOptions {
	if e.s3Colour == "" {
		return minio.PutObjectOptions{}
	}
	return minio.PutObjectOptions{UserMetadata: map[string]string{"colour": e.s3Colour, "note": e.note}}
}

func (x *scene) putObjects(to string) error {
	return eachFile(func(key string, e entryFacts) error {
		_, err := x.s3.Client.PutObject(x.ctx, to, key, strings.NewReader(content), int64(len(content)), e.putOptions())
		return err
	})
}

func (x *scene) uploadInParts(to string) error {
	return eachFile(func(key string, e entryFacts) error {
		id, err := x.s3.NewMultipartUpload(x.ctx, to, key, e.putOptions())
		if err != nil {
			return err
		}
		part, err := x.s3.PutObjectPart(x.ctx, to, key, id, 1, strings.NewReader(content), int64(len(content)),
			minio.PutObjectPartOptions{})
		if err != nil {
			return err
		}
		parts := []minio.CompletePart{{PartNumber: 1, ETag: part.ETag}}
		_, err = x.s3.CompleteMultipartUpload(x.ctx, to, key, id, parts, minio.PutObjectOptions{})
		return err
	})
}

func (x *scene) copyObjects(to string) error {
	return eachFile(func(key string, _ entryFacts) error {
		_, err := x.s3.Client.CopyObject(x.ctx, minio.CopyDestOptions{Bucket: to, Object: key},
			minio.CopySrcOptions{Bucket: "source", Object: key})
		return err
	})
}

// withLibrary creates the directory and the symlink, and calls write for each regular file.
func (x *scene) withLibrary(to string, write func(key string, e entryFacts) error) error {
	return errors.Join(x.fsys.MkdirAll(to+"/d", fs.ModeSticky|0o777), x.fsys.Symlink("object", to+"/d/symlink"),
		eachFile(write))
}

func (x *scene) writeFiles(to string) error {
	return x.withLibrary(to, func(key string, e entryFacts) error {
		return x.fsys.WriteFile(path.Join(to, key), []byte(content), fs.FileMode(e.mode).Perm())
	})
}

func (x *scene) copyFiles(to string) error {
	return x.withLibrary(to, func(key string, _ entryFacts) error {
		return x.fsys.Copy(path.Join("source", key), path.Join(to, key))
	})
}

func (x *scene) restore(to string) error {
	return x.eggs("snapshot", "restore", "--to", "/"+to+"/d", "/source/d", x.snapshot.Name)
}

func (x *scene) mirror(to string) error {
	if err := x.eggs("mirror", "follow", "/"+to, x.Addrs()[0]+"/source"); err != nil {
		return err
	}
	return x.eggs("mirror", "run", "--once", "--source-key-file", x.Key(), "/"+to)
}

// clone fills a volume with the options of the CSI controller, which is in another module.
func (x *scene) clone(to string) error {
	root, err := x.c.Walk(x.ctx, "/"+to)
	if err != nil {
		return err
	}
	changes, err := treesync.Diff(x.ctx, treesync.Tree{View: x.c, Root: root.ID},
		treesync.Tree{View: x.c.InSnapshot(x.snapshot), Root: x.snapshot.Root}, treesync.DiffOptions{})
	if err != nil {
		return err
	}
	defer changes.Close()
	return treesync.Apply(x.ctx, changes, treesync.Destination{Client: x.c, Dir: root.ID}, treesync.ApplyOptions{
		Source: x.c, Content: treesync.SharedSpans{Client: x.c}, FlattenVolumes: true, Clone: true,
	})
}
