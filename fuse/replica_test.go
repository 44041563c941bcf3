package fuse

import (
	"os"
	"strings"
	"syscall"
	"testing"

	"eggsfs/internal/client/mirrors"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/wire"
)

// TestReplica: the mount of a replica fails each change with EROFS before anything is written, and does not advise
// another policy. Reading and locking work, and so does writing after a promotion.
func TestReplica(t *testing.T) {
	r, ann := newVolumeMount(t)
	changeable := memcluster.Mkdir(t, r.api, ann, "changeable")
	memcluster.Put(t, r.api, changeable, "f", 3)
	r.ok(r.api.SetPolicy(t.Context(), changeable, &wire.Policies{Files: &wire.FilesPolicy{Changeable: true}}, 0))
	mirror, err := mirrors.Follow(t.Context(), r.api, &wire.Mirror{Volume: uint64(ann)})
	r.ok(err)
	r.volume, r.root, r.writeBehind = ann, 0, true
	r.m, r.dir = r.mount()
	for _, dir := range []string{"", "changeable/"} {
		file, free := r.path(dir+"f"), r.path(dir+"new")
		locked, err := os.Open(file)
		r.ok(err)
		r.ok(syscall.Flock(int(locked.Fd()), syscall.LOCK_EX))
		for _, flags := range []int{0, os.O_APPEND, os.O_TRUNC} {
			_, err := os.OpenFile(file, os.O_RDWR|flags, 0)
			r.errno("open", err, syscall.EROFS)
		}
		for _, flags := range []int{0, os.O_EXCL} {
			_, err := os.OpenFile(free, os.O_WRONLY|os.O_CREATE|flags, 0o644)
			r.errno("create", err, syscall.EROFS)
		}
		for call, err := range map[string]error{
			"truncate": os.Truncate(file, 1), "chmod": os.Chmod(file, 0o600), "chmod of .": os.Chmod(r.path(dir), 0o700),
			"mkdir": os.Mkdir(free, 0o755), "symlink": os.Symlink("f", free), "link": os.Link(file, free),
			"mkfifo": syscall.Mkfifo(free, 0o644), "rename": os.Rename(file, free), "unlink": syscall.Unlink(file),
			"setxattr": syscall.Setxattr(file, "user.a", nil, 0),
		} {
			r.errno(call, err, syscall.EROFS)
		}
		_, err = locked.Read(make([]byte, 3))
		r.ok(err)
		r.ok(locked.Close())
	}
	if log := r.log.String(); strings.Contains(log, "files=changeable") {
		t.Errorf("the log advises a policy:\n%s", log)
	}
	r.ok(mirror.Promote(t.Context()))
	r.sh("echo a > f; echo b >> changeable/f; mkdir new")
}
