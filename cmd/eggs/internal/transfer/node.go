package transfer

import (
	"context"
	"io"
	"iter"
	"syscall"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/model/fileattr"
)

// attrs describe an inode of either side.
type attrs struct {
	path           string // for messages only
	id             fileID
	kind           uint32 // the S_IFMT bits
	mode, uid, gid uint32
	size           int64
	links          uint64 // names of a file; at least 1
	atime, mtime   time.Time
	device         uint64
	symlink        string
	xattrs         map[string][]byte // of a local inode: only with Options.Preserve. Valid stamps hold for subject()
	replaces       *attrs            // of a copy with Options.KeepAccess: the regular file that has its name
}

// subject identifies the content for the stamps of the S3 gateway, alike on both sides.
func (a *attrs) subject() fileattr.Subject {
	if a.isDir() {
		return fileattr.Exported(0, 0)
	}
	return fileattr.Exported(a.size, eggs.TimeOf(a.mtime))
}

// withInvalidStamps returns the attributes for a copy whose content is not the one that they describe.
func (a attrs) withInvalidStamps() *attrs {
	a.xattrs = fileattr.Restamp(a.xattrs, fileattr.Inode(0), a.subject())
	return &a
}

// fileID is the same for all names of a file.
type fileID struct{ device, inode uint64 }

func (a *attrs) isDir() bool     { return a.kind == syscall.S_IFDIR }
func (a *attrs) isRegular() bool { return a.kind == syscall.S_IFREG }
func (a *attrs) isSymlink() bool { return a.kind == syscall.S_IFLNK }
func (a *attrs) isSpecial() bool { return !a.isDir() && !a.isRegular() && !a.isSymlink() }

// inode is an inode whose attributes can be changed. The errors of the setters do not name the path, and are of type
// refusal if the inode's side cannot store the value.
type inode interface {
	// attrs returns the attributes at the time when the inode was opened or last reloaded.
	attrs() *attrs
	chown(ctx context.Context, uid, gid uint32) error
	setXattr(ctx context.Context, name string, value []byte) error
	removeXattr(ctx context.Context, name string) error
	// setModeAndTimes leaves a zero time unchanged, and the mode of a symlink.
	setModeAndTimes(ctx context.Context, mode uint32, atime, mtime time.Time) error
}

// node is an open inode of this machine or of the cluster. No method follows a symlink.
type node interface {
	inode
	reload(ctx context.Context) error
	close()

	// read opens the content of a regular file.
	read(ctx context.Context, noAtime bool) (content, error)

	// The other methods are for directories. The name "." is the directory itself.

	list(ctx context.Context) iter.Seq2[[]entry, error]
	// checkComplete fails if lookup may miss names, as at a past time of which old versions have expired.
	checkComplete(ctx context.Context) error
	pathOf(name string) string
	// open fails with an error that matches fs.ErrNotExist if the name is free.
	open(ctx context.Context, name string) (node, error)
	// lookup fails like open, but needs no permission on the inode.
	lookup(ctx context.Context, name string) (entry, error)
	// removeEntry removes a file or an empty directory.
	removeEntry(ctx context.Context, e entry) error
	// isBoundary reports whether the directory is the root of a volume or a mount point.
	isBoundary(parent node) bool
	// mkdir returns the directory that has a name, and creates it if necessary.
	mkdir(ctx context.Context, name string, like *attrs) (dir node, created bool, err error)
	// inheritedMode returns the mode of a plain copy in the directory, which a default ACL may restrict.
	inheritedMode(ctx context.Context, like *attrs) (uint32, error)
	// allowWrites lets this process create entries, if it owns the directory.
	allowWrites(ctx context.Context) error
	// create begins a copy of from, which is not a directory. Without Options.Preserve it gets the attributes like.
	// With it, only the owner has access until the caller sets them.
	create(ctx context.Context, name string, like *attrs, from node) (draft, error)
	// linker returns a function that adds names to the file that has a name now. It outlives the node.
	linker(name string, file fileID) linkFunc
}

// entry is a name of a directory.
type entry struct {
	name  string
	isDir bool // when it was listed
	open  func(ctx context.Context) (node, error)
}

// linkFunc gives a file a name in a directory of the same side, and replaces the file that has it.
type linkFunc func(ctx context.Context, dir node, name string) error

// content reads a regular file.
type content interface {
	io.ReaderAt
	// extent returns the length of the hole or of the data at an offset before the end of the file. It is positive.
	extent(off int64) (n int64, hole bool)
	// changed reports whether the file was modified since it was opened.
	changed() bool
	close()
}

// draft is a new file that is not yet visible under its name.
type draft interface {
	inode
	// filler returns where the content goes, or nil if the file is complete.
	filler() filler
	publish(ctx context.Context) (fileID, error)
	// abort discards the file, unless it is published.
	abort()
}

// filler appends to a file.
type filler interface {
	io.Writer
	WriteZeros(n int64) error
}

// refusal is the error for a value that a side cannot store, or this process may not set. It hides its cause from
// errors.Is: ENOSPC for an extended attribute does not mean that the disk is full.
type refusal struct{ cause error }

func (r refusal) Error() string { return r.cause.Error() }
