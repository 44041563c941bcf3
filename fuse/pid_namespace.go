package fuse

import (
	gofuse "github.com/hanwen/go-fuse/v2/fuse"
)

// checkCaller warns once if a caller is outside the daemon's pid namespace. It is for OPEN and CREATE, which always
// come from a process: the kernel's own requests have pid 0 too.
func (f *fileSystem) checkCaller(in *gofuse.InHeader) {
	if in.Pid != 0 {
		return
	}
	f.unknownCaller.Do(func() {
		f.log.Warn("a caller is outside this daemon's pid namespace, so every close of a written file publishes it, " +
			"even if the writer was killed; run eggsfuse in the host's pid namespace (--pid=host, hostPID: true)")
	})
}
