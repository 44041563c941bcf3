package fuse

import (
	"bytes"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/errkind"
)

// ledger is what the programs of TestRandomPrograms were told. Its comments cite the pages in docs/reference.
type ledger struct {
	lines       int
	files       []*openFile
	lockHolders map[string]*openFile
	names       map[string]bool // all that were used
	contents    map[eggs.InodeID][]byte

	wholeContents map[string]bool // for rule 2
	mayBeMixed    bool            // an exception of that rule has occurred
	logLines      map[string]bool // whether each is acknowledged
	updates       [][]byte
}

func newLedger() ledger {
	return ledger{
		lockHolders: map[string]*openFile{}, names: map[string]bool{}, contents: map[eggs.InodeID][]byte{},
		wholeContents: map[string]bool{}, logLines: map[string]bool{},
	}
}

// openFile is a descriptor.
type openFile struct {
	*program
	name      string
	flags, fd int
	ino       uint64

	content    []byte   // since it has emptied the file
	due        [][]byte // its writes that are not known to be in a version, and that no later call may have undone
	owesOthers bool     // some of those are of closed descriptors
	replaces   bool     // it has emptied the file

	foundEmpty   bool // the file had no published content at its open
	hasSynced    bool
	isOfSynced   bool // it or a descriptor of the same inode has synced the file, or has unlocked a large one
	wasShown     bool // an unlock or a link may have published its file
	mayLackName  bool
	mayReadParts bool // it is an exception of rule 2

	lockedBesideReader bool // another descriptor was open for reading when it got its lock
	hasLocked          bool
	hasRivalCreator    bool // another mount has created a file of its name at the same time
}

func (f *openFile) writes() bool     { return f.flags&unix.O_ACCMODE != unix.O_RDONLY }
func (f *openFile) isDocument() bool { return slices.Contains(documents, f.name) }

// sharesInode reports whether two descriptors are of one file for the programs of a mount.
func (f *openFile) sharesInode(x *openFile) bool {
	return x != f && x.mount == f.mount && x.ino == f.ino
}

// abridge shortens the padding of lines.
func abridge(content []byte) string {
	var short []byte
	for line := range bytes.Lines(content) {
		text := bytes.TrimRight(line, ".\n")
		short = fmt.Appendf(short, "%.40s+%d ", text, len(line)-len(text))
	}
	return fmt.Sprintf("%.200q", short)
}

// succeeded checks rule 5 for a call with a file.
func (f *openFile) succeeded(call string, result callResult) bool {
	changes := call == "write" || call == "truncate"
	ends := call == "fsync" || call == "close" || call == "unlock"
	switch e := result.Errno; {
	case e == 0:
		return true
	case e == unix.EROFS && !f.changeable && (changes || ends || call == "open" && f.writes()) && f.mayBeRefused():
	case e == unix.ESTALE && (changes || ends) && f.mayBeStale():
	case e == unix.ESTALE && call == "unlock" && slices.ContainsFunc(f.files, (*openFile).mayBeStale): // locks.md
	case e == unix.ESTALE && !f.changeable && call == "read" && f.lockedBesideReader: // locks.md#what-a-lock-protects
	case e == unix.ESTALE && f.changeable && ends && f.hasLocked && f.hasRivalCreator: // locks.md#local-locks
	default:
		f.fail("the call may not fail so")
	}
	return false
}

// mayBeStale reports whether a file may have been replaced after a sync (semantics.md#syncing-a-file), or have lost its
// name (shared-files.md#changeable-files and #names).
func (f *openFile) mayBeStale() bool { return f.isOfSynced && !f.changeable || f.mayLackName }

// mayBeRefused reports whether a writer may change a finished file (semantics.md#changing-a-file), or be the second one
// of a file (shared-files.md#write-once-files).
func (f *openFile) mayBeRefused() bool {
	isPlainReplacement := f.replaces && !f.wasShown && !f.hasSynced
	return !isPlainReplacement || f.foundEmpty || f.mayBeMixed || f.events[linksMidway] || f.events[unlocksMidway]
}

// mayBeSecondWriter reports whether a write of a file may have been refused for another mount's, so that a link cannot
// publish it (links.md#links).
func (f *openFile) mayBeSecondWriter() bool {
	return !f.changeable && (f.foundEmpty || f.events[linksMidway] || f.events[unlocksMidway])
}

// isEmpty reports whether a name has no published content.
func (r *programRun) isEmpty(name string) bool {
	e, err := r.api.Lookup(r.Context(), r.folder, name)
	r.ok(errkind.IgnoreNotExist(err))
	return err != nil || e.Attr.Size == 0
}

func (r *programRun) isPublished(name string) bool {
	_, err := r.api.Lookup(r.Context(), r.folder, name)
	r.ok(errkind.IgnoreNotExist(err))
	return err == nil
}

// mayBeAbsent and mayExist allow for the names of unpublished files (shared-files.md#names).
func (r *programRun) mayBeAbsent(name string) bool {
	return !r.isPublished(name) || slices.ContainsFunc(r.files, func(f *openFile) bool { return f.mayLackName })
}

func (r *programRun) mayExist(name string) bool {
	return r.isPublished(name) || slices.ContainsFunc(r.files, func(f *openFile) bool { return f.foundEmpty })
}

func (f *openFile) noteOpen() {
	f.names[f.name] = true
	for _, x := range f.files {
		f.isOfSynced = f.isOfSynced || f.sharesInode(x) && x.isOfSynced
		if x.mount != f.mount && x.name == f.name && x.ino != f.ino && x.foundEmpty && f.foundEmpty {
			f.hasRivalCreator, x.hasRivalCreator = true, true
		}
		// The programs of a mount share a new or empty file, as on a local disk (semantics.md#creating-a-file).
		if f.sharesInode(x) && f.isDocument() && (x.foundEmpty || f.foundEmpty) {
			f.mayBeMixed = f.mayBeMixed || f.writes() && x.writes()
			f.mayReadParts, x.mayReadParts = true, true
		}
		// So do writers without O_TRUNC, and those that come by a path that has moved (semantics.md#changing-a-file).
		mayShare := f.flags&unix.O_TRUNC == 0 || f.hasMoved
		if f.sharesInode(x) && f.isDocument() && f.writes() && x.writes() && mayShare {
			f.mayBeMixed = true
		}
		// So they do if the writer goes on after an unlock or a link (semantics.md#changing-a-file).
		if f.sharesInode(x) && x.wasShown {
			f.mayBeMixed = f.mayBeMixed || f.writes()
			f.mayReadParts = true
		}
	}
	f.files = append(f.files, f)
	if f.flags&unix.O_TRUNC != 0 {
		f.noteTruncation(0)
	} else if f.foundEmpty && f.flags&unix.O_CREAT != 0 {
		f.wholeContents[""] = true
	}
}

// noteChange precedes the other records of a write or a truncation.
func (f *openFile) noteChange() {
	if !f.isDocument() {
		return
	}
	f.mayBeMixed = f.mayBeMixed || f.hasSynced
	for _, x := range f.files {
		isUndone := x != f && x.isDocument() && (f.changeable || f.sharesInode(x))
		if isUndone || x == f && f.owesOthers {
			x.due, x.owesOthers = nil, false
		}
	}
}

func (f *openFile) noteWrite(data []byte, ok bool) {
	if f.name == logName {
		f.logLines[string(data)] = false
	}
	if ok {
		f.noteChange()
		f.mayBeMixed = f.mayBeMixed || f.isDocument() && !f.replaces // into an empty or a synced file
		f.content, f.due = append(f.content, data...), append(f.due, data)
	}
}

func (f *openFile) noteTruncation(size int) {
	f.noteChange()
	f.content, f.due, f.replaces = nil, nil, size == 0
}

func (f *openFile) noteSync() {
	for _, x := range f.files {
		x.isOfSynced = x.isOfSynced || x == f || f.sharesInode(x)
	}
}

func (f *openFile) noteWhole() {
	if f.replaces {
		f.wholeContents[string(f.content)] = true
	}
}

func (f *openFile) noteUnlock() {
	maps.DeleteFunc(f.lockHolders, func(_ string, holder *openFile) bool {
		if holder == f {
			f.noteWhole()
			f.wasShown = true
			if len(f.content) > 4<<20 { // locks.md#what-a-lock-protects
				f.noteSync()
			}
		}
		return holder == f
	})
}

// noteNameChange precedes a rename, a link or an unlink. It does not follow the names of open files.
func (p *program) noteNameChange(call, from, to string) {
	p.names[from], p.names[to] = true, true
	for _, f := range p.files {
		switch {
		case !f.isDocument() || from == logName:
		case call == "link":
			f.noteWhole()
			f.wasShown = true
		default:
			f.mayLackName = true
		}
	}
}

// noteEnd follows the end of a process, which learns of no error.
func (p *program) noteEnd(isKilled bool) {
	p.files = slices.DeleteFunc(p.files, func(f *openFile) bool {
		if f.program != p {
			return false
		}
		if !isKilled {
			f.noteWhole()
		}
		maps.DeleteFunc(p.lockHolders, func(_ string, holder *openFile) bool { return holder == f })
		return true
	})
}

// acknowledge follows a close or an fsync that has succeeded, and checks rule 1.
func (f *openFile) acknowledge() {
	f.noteWhole()
	if f.name == logName {
		for _, line := range f.due {
			f.logLines[string(line)] = true
		}
	}
	// Of the writers that share a write-once file, the last close publishes it (semantics.md#creating-a-file).
	last := slices.IndexFunc(f.files, func(x *openFile) bool { return f.sharesInode(x) && x.writes() })
	isClosed := !slices.Contains(f.files, f)
	if isClosed && last >= 0 && !f.changeable {
		heir := f.files[last]
		heir.due, heir.owesOthers = append(heir.due, f.due...), true
		heir.mayLackName = heir.mayLackName || f.mayLackName
		return
	}
	if f.mayLackName {
		return
	}
	// The loser among replacements is a checkpoint until its RELEASE (shared-files.md#replacements).
	staysOpen := !isClosed || slices.ContainsFunc(f.files, f.sharesInode)
	for start := time.Now(); ; time.Sleep(5 * time.Millisecond) {
		hasCheckpoint := f.dropStored() && f.hasCheckpoint()
		switch {
		case hasCheckpoint && staysOpen, !f.dropStored():
			return
		case !hasCheckpoint && (!isClosed || time.Since(start) > time.Second), time.Since(start) > time.Minute:
			f.fail("no version has %s", abridge(f.due[0]))
		}
	}
}

// dropStored forgets the writes that are in a version, and reports whether any are left.
func (f *openFile) dropStored() bool {
	if len(f.due) > 0 {
		f.readVersions()
	}
	for _, content := range f.contents {
		f.due = slices.DeleteFunc(f.due, func(data []byte) bool { return bytes.Contains(content, data) })
	}
	return len(f.due) > 0
}

// hasCheckpoint reports whether the folder has an unfinished file that is large enough for the due writes.
func (f *openFile) hasCheckpoint() (found bool) {
	f.ok(f.api.Unfinished(f.Context(), f.folder, func(u client.UnfinishedFile) error {
		found = found || u.Size >= int64(len(slices.Concat(f.due...)))
		return nil
	}))
	return found
}

// readVersions reads the versions that are new, and checks rule 2 for all that a reader could have opened.
func (r *programRun) readVersions() {
	for name := range r.names {
		if name == "" {
			continue
		}
		versions, err := r.api.Versions(r.Context(), r.folder, name)
		r.ok(errkind.IgnoreNotExist(err))
		for _, v := range versions {
			if v.Attr == nil || r.contents[v.Attr.ID] != nil {
				continue
			}
			reader, err := r.api.Open(r.Context(), v.Attr.ID)
			r.ok(err)
			content, err := io.ReadAll(io.NewSectionReader(reader, 0, v.Attr.Size))
			r.ok(err)
			reader.Close()
			r.contents[v.Attr.ID] = content
			if slices.Contains(documents, name) && !v.Unfinished() {
				r.checkContent(content)
			}
		}
	}
}

// checkWhole checks rule 2 for what a descriptor has read.
func (f *openFile) checkWhole(content []byte) {
	if !f.mayReadParts {
		f.checkContent(content)
	}
}

func (r *programRun) checkContent(content []byte) {
	if !r.changeable && !r.mayBeMixed && !r.wholeContents[string(content)] {
		r.fail("a reader gets %s, which is no writer's whole content", abridge(content))
	}
}

// checkUpdates checks rule 4 for the content of the counter.
func (r *programRun) checkUpdates(content []byte) {
	for _, update := range r.updates {
		if !bytes.Contains(content, update) {
			r.fail("the counter %s lacks %q", abridge(content), update)
		}
	}
}

// checkEnd checks the rules 2 to 4 when all files are closed.
func (r *programRun) checkEnd() {
	r.readVersions()
	for mount := range 2 {
		found := map[string]int{}
		for name := range r.names {
			content, _ := os.ReadFile(r.path(mount, name)) // a missing file lacks its lines
			switch {
			case name == counterName:
				r.checkUpdates(content)
			case strings.HasPrefix(name, logName):
				for line := range strings.Lines(string(content)) {
					found[line]++
				}
			}
		}
		for line, n := range found {
			if _, isWritten := r.logLines[line]; !isWritten || n > 1 {
				r.fail("on mount %d, the logs have %s %d times", mount, abridge([]byte(line)), n)
			}
		}
		for line, isAcknowledged := range r.logLines {
			if isAcknowledged && found[line] == 0 {
				r.fail("on mount %d, the logs lack %s", mount, abridge([]byte(line)))
			}
		}
	}
}
