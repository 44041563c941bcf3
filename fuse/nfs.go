package fuse

import (
	"strings"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"
)

// refusesNFS reports whether a request is from an NFS server, and logs the first. Such a server keeps a node as its
// handle, and ignores the result of a close. Its clients would get empty or old files without an error.
//
// Every access begins with LOOKUP, GETATTR or OPENDIR. Kernels with NO_EXPORT_SUPPORT also refuse the export itself,
// which covers a daemon that cannot see its callers.
func (f *fileSystem) refusesNFS(in *gofuse.InHeader) bool {
	program := f.actors.Of(in.Pid, in.Uid).Program
	if !strings.HasSuffix(program, "nfsd") {
		return false
	}
	f.warned.nfs.Do(func() {
		f.log.Warn("an NFS server was refused, because its clients could lose files", "program", program,
			"fix", "mount EggsFS on the clients, or share this mount with Samba")
	})
	return true
}
