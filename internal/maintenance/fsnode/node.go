package fsnode

import (
	"context"
	"io"
	"iter"
	"syscall"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/model/fileattr"
)

// PageSize is how many entries are read from a directory at a time.
const PageSize = 1000

// Attrs describe an inode of this machine or of the cluster.
type Attrs struct {
	Path           string // for messages only
	ID             FileID
	Kind           uint32 // the S_IFMT bits
	Mode, UID, GID uint32
	Size           int64
	Links          uint64 // names of a file; at least 1
	Atime, Mtime   time.Time
	Device         uint64
	Symlink        string
	Xattrs         map[string][]byte // of a local inode: only with Machine.Preserve. Valid stamps hold for Subject()
	Replaces       *Attrs            // of a copy that must admit nobody new: the regular file that has its name
}

// Subject identifies the content for the stamps of the S3 gateway, alike on both sides.
func (a *Attrs) Subject() fileattr.Subject {
	if a.IsDir() {
		return fileattr.Exported(0, 0)
	}
	return fileattr.Exported(a.Size, eggs.TimeOf(a.Mtime))
}

// WithInvalidStamps returns the attributes for a copy whose content is not the one that they describe.
func (a Attrs) WithInvalidStamps() *Attrs {
	a.Xattrs = fileattr.Restamp(a.Xattrs, fileattr.Inode(0), a.Subject())
	return &a
}

// FileID is the same for all names of a file.
type FileID struct{ Device, Inode uint64 }

func (a *Attrs) IsDir() bool     { return a.Kind == syscall.S_IFDIR }
func (a *Attrs) IsRegular() bool { return a.Kind == syscall.S_IFREG }
func (a *Attrs) IsSymlink() bool { return a.Kind == syscall.S_IFLNK }
func (a *Attrs) IsSpecial() bool { return !a.IsDir() && !a.IsRegular() && !a.IsSymlink() }

// Inode is an inode whose attributes can be changed. The errors of the setters do not name the path, and are of type
// Refusal if the inode's side cannot store the value.
type Inode interface {
	// Attrs returns the attributes at the time when the inode was opened or last reloaded.
	Attrs() *Attrs
	Chown(ctx context.Context, uid, gid uint32) error
	SetXattr(ctx context.Context, name string, value []byte) error
	RemoveXattr(ctx context.Context, name string) error
	// SetModeAndTimes leaves a zero time unchanged, and the mode of a symlink.
	SetModeAndTimes(ctx context.Context, mode uint32, atime, mtime time.Time) error
}

// Node is an open inode of this machine or of the cluster. No method follows a symlink.
type Node interface {
	Inode
	Reload(ctx context.Context) error
	Close()

	// Read opens the content of a regular file.
	Read(ctx context.Context, noAtime bool) (Content, error)

	// The other methods are for directories. The name "." is the directory itself.

	List(ctx context.Context) iter.Seq2[[]Entry, error]
	// CheckComplete fails if Lookup may miss names, as at a past time of which old versions have expired.
	CheckComplete(ctx context.Context) error
	PathOf(name string) string
	// Open fails with an error that matches fs.ErrNotExist if the name is free.
	Open(ctx context.Context, name string) (Node, error)
	// Lookup fails like Open, but needs no permission on the inode.
	Lookup(ctx context.Context, name string) (Entry, error)
	// RemoveEntry removes a file or an empty directory.
	RemoveEntry(ctx context.Context, e Entry) error
	// IsBoundary reports whether the directory is the root of a volume or a mount point.
	IsBoundary(parent Node) bool
	// Mkdir returns the directory that has a name, and creates it if necessary.
	Mkdir(ctx context.Context, name string, like *Attrs) (dir Node, created bool, err error)
	// InheritedMode returns the mode of a plain copy in the directory, which a default ACL may restrict.
	InheritedMode(ctx context.Context, like *Attrs) (uint32, error)
	// AllowWrites lets this process create entries, if it owns the directory.
	AllowWrites(ctx context.Context) error
	// Create begins a copy of from, which is not a directory. A plain copy gets the attributes like. If the side
	// preserves attributes, only the owner has access until the caller sets them.
	Create(ctx context.Context, name string, like *Attrs, from Node) (Draft, error)
	// Linker returns a function that adds names to the file that has a name now. It outlives the node.
	Linker(name string, file FileID) LinkFunc
}

// Entry is a name of a directory.
type Entry struct {
	Name  string
	IsDir bool // when it was listed
	Open  func(ctx context.Context) (Node, error)
}

// LinkFunc gives a file a name in a directory of the same side, and replaces the file that has it.
type LinkFunc func(ctx context.Context, dir Node, name string) error

// Content reads a regular file.
type Content interface {
	io.ReaderAt
	// Extent returns the length of the hole or of the data at an offset before the end of the file. It is positive.
	Extent(off int64) (n int64, hole bool)
	// Changed reports whether the file was modified since it was opened.
	Changed() bool
	Close()
}

// Draft is a new file that is not yet visible under its name.
type Draft interface {
	Inode
	// Filler returns where the content goes, or nil if the file is complete.
	Filler() Filler
	Publish(ctx context.Context) (FileID, error)
	// Abort discards the file, unless it is published.
	Abort()
}

// Filler appends to a file.
type Filler interface {
	io.Writer
	WriteZeros(n int64) error
}

// Refusal is the error for a value that a side cannot store, or this process may not set. It hides its cause from
// errors.Is: ENOSPC for an extended attribute does not mean that the disk is full.
type Refusal struct {
	Cause error
	Xattr string // the extended attribute, if Local has refused to change one
}

func (r Refusal) Error() string { return r.Cause.Error() }

// ErrReplaced refuses a link to a name that no longer has the file that was copied to it.
var ErrReplaced = Refusal{Cause: eggs.E("", eggs.Conflict, "that file was replaced during the copy")}
