package fuse

import (
	"strings"
	"sync"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"
)

// unexported refuses NFS servers on an ordinary mount. Such a server keeps a node as its handle, and ignores the result
// of a close. Its clients would get empty or old files without an error.
//
// Every access begins with LOOKUP, GETATTR or OPENDIR. Kernels with NO_EXPORT_SUPPORT also refuse the export itself,
// which covers a daemon that cannot see its callers.
type unexported struct {
	killable
	logged sync.Once
}

// refuses reports whether a request is from an NFS server, and logs the first.
func (u *unexported) refuses(in *gofuse.InHeader) bool {
	program := u.actors.Of(in.Pid, in.Uid).Program
	if !strings.HasSuffix(program, "nfsd") {
		return false
	}
	u.logged.Do(func() {
		u.log.Warn("an NFS server was refused, because its clients could lose files", "program", program,
			"fix", "let the kernel's NFS server export a separate mount with --export: see eggsfuse-export@.service")
	})
	return true
}

func (u *unexported) Lookup(c <-chan struct{}, in *gofuse.InHeader, name string, out *gofuse.EntryOut) gofuse.Status {
	if u.refuses(in) {
		return gofuse.EACCES
	}
	return u.killable.Lookup(c, in, name, out)
}

func (u *unexported) GetAttr(c <-chan struct{}, in *gofuse.GetAttrIn, out *gofuse.AttrOut) gofuse.Status {
	if u.refuses(&in.InHeader) {
		return gofuse.EACCES
	}
	return u.killable.GetAttr(c, in, out)
}

func (u *unexported) OpenDir(c <-chan struct{}, in *gofuse.OpenIn, out *gofuse.OpenOut) gofuse.Status {
	if u.refuses(&in.InHeader) {
		return gofuse.EACCES
	}
	return u.killable.OpenDir(c, in, out)
}
