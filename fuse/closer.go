package fuse

import (
	"slices"

	"eggsfs/internal/procfs"
)

// closePatience is how long the search for a file's holders may be blocked. It delays the close that execve(2) makes of
// a close-on-exec descriptor.
const closePatience = 2 * procfs.QueryTick

// closer is who closes a descriptor.
type closer uint8

const (
	byOther   closer = iota // a process that never wrote: most often a child that inherited the descriptor
	byWriter                // a process that made the file, or wrote to it
	byCrashed               // a writer that is being killed, or has crashed
)

// holder is who else has the file open for writing when a descriptor is closed, and has written to it or will.
type holder uint8

const (
	nobody    holder = iota
	itself           // the process that closes, by another descriptor
	another          // another process
	uncertain        // perhaps a process that is just starting a program: that shows in a moment
	unknown          // the process that closes is within execve(2), and nobody can look at it
)

// closeInfo is what /proc tells about one close(2).
type closeInfo struct {
	by   closer
	held holder
}

// inspect asks /proc who closes the draft, and who holds it still.
//
// The kernel closes close-on-exec descriptors with the process's /proc entry locked. A search that looks at such a
// process waits for the answer to that very close, and is abandoned.
func (d *draft) inspect(pid uint32, h *handle) closeInfo {
	if c, ok := d.inspectFast(pid, h); ok {
		return c
	}
	if procfs.InExec(pid) {
		return closeInfo{held: unknown}
	}
	q := d.search(pid, h)
	c, ok := procfs.Query(closePatience, func() closeInfo {
		wrote := d.isWriter(pid)
		c := closeInfo{held: q.run()}
		switch {
		case wrote && procfs.Crashing(pid):
			// This may be a process that had called close(2) before it was killed. When a group of processes is killed,
			// the last close may be such a one's, of a file that is half written.
			c.by = byCrashed
		case wrote:
			c.by = byWriter
		}
		return c
	})
	if !ok {
		return closeInfo{held: unknown}
	}
	return c
}

// inspectFast is inspect for the most common close: the process that made the file closes it, and nobody else has
// written. While that process runs its program, a look at it does not wait, and it is not ending. An empty file may be
// meant for a child to fill, unless no process was born since it was opened. ok is false when inspect has to find out.
func (d *draft) inspectFast(pid uint32, h *handle) (c closeInfo, ok bool) {
	if pid == 0 || d.fs.blind || d.waitsForMappings() || d.state == torn || !procfs.SameProcess(d.opener, pid) ||
		d.body.Size() == 0 && (d.forksAtOpen == 0 || d.fs.forks.Count() != d.forksAtOpen) ||
		d.hasOtherWriter(pid) {
		return closeInfo{}, false
	}
	access, ok := procfs.CachedAccessOf(pid, d.search(pid, h).file)
	if access != procfs.NoAccess {
		return closeInfo{byWriter, itself}, ok
	}
	return closeInfo{byWriter, nobody}, ok
}

// isWriter reports whether a process opened the draft or wrote to it.
func (d *draft) isWriter(pid uint32) bool {
	return slices.ContainsFunc(d.writersNow(), func(p uint32) bool { return procfs.SameProcess(p, pid) })
}

// hasOtherWriter reports whether another process than pid wrote.
func (d *draft) hasOtherWriter(pid uint32) bool {
	return slices.ContainsFunc(d.writersNow(), func(p uint32) bool { return !procfs.SameProcess(p, pid) })
}
