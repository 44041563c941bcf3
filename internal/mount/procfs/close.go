package procfs

import "slices"

// closeTimeout is how long the search for a file's holders may be blocked. It delays the close that execve(2) makes of
// a close-on-exec descriptor.
const closeTimeout = 2 * QueryTick

// Close describes one close(2) of a file that is being written.
type Close struct {
	PID         uint32   // the thread that closes; 0: it is in another pid namespace
	Opener      uint32   // the process that opened the file first
	Writers     []uint32 // the processes that opened or wrote the file
	Holders     []uint32 // CloseInfo.Child of earlier closes
	Ino         uint64   // see File
	Writes      bool     // the descriptor was open for writing
	Mapped      bool     // a mapping counts as holding the file
	Empty       bool     // nothing has been written yet
	Torn        bool     // a writer has crashed
	ForksAtOpen uint64   // Inspector.Forks when the file was opened
}

// Closer is who closes a descriptor.
type Closer uint8

// Kinds of closer.
const (
	ByOther   Closer = iota // a process that never wrote: most often a child that inherited the descriptor
	ByWriter                // a process that created the file, or wrote to it
	ByCrashed               // a writer that is being killed, or has crashed
)

// Holder is who still has the file open for writing when a descriptor is closed, and has written to it or will.
type Holder uint8

// Kinds of holder.
const (
	Nobody    Holder = iota
	Itself           // the process that closes, through another descriptor
	Another          // another process
	Uncertain        // perhaps a process that is just starting a program
	Unknown          // a process is inside execve(2) and cannot be inspected
)

// CloseInfo is what /proc tells about one close(2).
type CloseInfo struct {
	By    Closer
	Held  Holder
	Retry bool   // another process is starting a program, so the answer may be definite in a moment
	Child uint32 // the holder, if it is a child that is meant to fill an empty file

	OnlyMapped bool // the holders are mappings, and have no descriptor
}

// Inspect finds out who closes a file, and who still holds it. It looks at the process that closes, at its ancestors up
// to the opener, at the writers and, if the file is empty, at children. If nothing can be known, nobody holds the file.
//
// The kernel closes close-on-exec descriptors with the process's /proc entry locked. A search that looks at such a
// process waits for the answer to that very close, and is abandoned. So it may still read c after Inspect has returned.
func (in *Inspector) Inspect(c Close) CloseInfo {
	s := search{c, File{in.Major, in.Minor, c.Ino, c.Writes}, c.PID == 0 || in.Blind, in.CacheDescriptors}
	info := s.inspect(in.forks)
	if d := in.departed.find(c.PID); d != nil { // afterwards, since the thread may exit during the search
		return d.inspect(s)
	}
	return info
}

func (s search) inspect(forks *ForkCounter) CloseInfo {
	if info, ok := s.fast(forks); ok {
		return info
	}
	if InExec(s.PID) {
		return CloseInfo{Held: Unknown}
	}
	info, ok := Query(closeTimeout, s.run)
	if !ok {
		return CloseInfo{Held: Unknown, Retry: !InExec(s.PID)}
	}
	return info
}

// search looks for the processes that still have a file open.
type search struct {
	Close
	file  File
	blind bool // descriptors cannot be inspected
	cache bool // see Inspector.CacheDescriptors
}

func (s search) isCloser(pid uint32) bool { return SameProcess(pid, s.PID) }

// fast handles the most common close: the process that created the file closes it, and nobody else has written. While
// that process runs its program, inspecting it does not block, and it is not terminating. An empty file may be meant
// for a child to fill, unless no process was created since it was opened. ok is false if the full search is needed.
func (s search) fast(forks *ForkCounter) (info CloseInfo, ok bool) {
	if s.blind || s.Mapped || s.Torn || !s.isCloser(s.Opener) ||
		s.Empty && (s.ForksAtOpen == 0 || forks.Count() != s.ForksAtOpen) ||
		slices.ContainsFunc(s.Writers, func(p uint32) bool { return !s.isCloser(p) }) {
		return CloseInfo{}, false
	}
	access, ok := sharedCache.accessOf(s.PID, s.file, s.cache && !s.Empty)
	if access != NoAccess {
		return CloseInfo{By: ByWriter, Held: Itself}, ok
	}
	return CloseInfo{By: ByWriter}, ok
}

func (s search) run() (info CloseInfo) {
	wrote := slices.ContainsFunc(s.Writers, s.isCloser)
	info.Held, info.Child = s.holder()
	info.Retry = info.Held == Uncertain
	if info.Held == Another && s.Mapped {
		s.Mapped = false
		held, _ := s.holder()
		info.OnlyMapped = held == Nobody
	}
	switch {
	case wrote && Crashing(s.PID):
		// This may be a process that had called close(2) before it was killed. When a group of processes is killed,
		// the last close may be such a one's, of a file that is half written.
		info.By = ByCrashed
	case wrote:
		info.By = ByWriter
	}
	return info
}

func (s search) holder() (h Holder, child uint32) {
	if s.blind {
		return Nobody, 0
	}
	switch access, err := AccessOf(s.PID, s.file); {
	case err != nil:
		return Nobody, 0
	case access != NoAccess:
		return Itself, 0
	case s.Mapped && HasMapped(s.PID, s.file) || s.heldByWriter():
		return Another, 0
	case !s.Empty:
		return Nobody, 0
	}
	return s.amongChildren()
}

// heldByWriter looks at the processes that wrote, and at the ancestors of the one that closes.
func (s search) heldByWriter() bool {
	list := s.Writers
	if !s.isCloser(s.Opener) {
		list = slices.Concat(s.Writers, Ancestors(s.PID, s.Opener))
	}
	for _, p := range list {
		if s.isCloser(p) {
			continue
		}
		if access, err := AccessOf(p, s.file); err == nil && access != NoAccess || s.Mapped && HasMapped(p, s.file) {
			return true
		}
	}
	// A writer that is being killed has no descriptors any more. Its FLUSH is on the way, and decides.
	return slices.ContainsFunc(s.Writers, func(p uint32) bool { return !s.isCloser(p) && BeingKilled(p) })
}

// amongChildren looks for a child that is meant to fill an empty file, such as a program that a shell starts in the
// background. A close-on-exec descriptor does not count: the child inherited it by accident.
func (s search) amongChildren() (h Holder, child uint32) {
	for _, p := range slices.Concat(s.Holders, Descendants(s.PID)) {
		if s.isCloser(p) {
			continue
		}
		if InExec(p) { // its descriptors cannot be inspected before it runs the program
			h = Uncertain
		} else if access, err := AccessOf(p, s.file); err == nil && access == AcrossExec {
			return Another, p
		}
	}
	return h, 0
}
