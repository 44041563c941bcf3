package undelete

import (
	"context"
	"strings"

	"eggsfs/eggs"
	"eggsfs/internal/client/history"
)

// Version is a version of a name.
type Version struct {
	history.Item
	Own any // belongs to the Dir that has listed it
}

// Tree is the file system as a user sees it.
type Tree interface {
	// Resolve returns a path in the form that Existing needs. at is 0 for the present.
	Resolve(ctx context.Context, path string, at eggs.Time) (string, error)
	// Existing returns the directory at a path. Kinds NotExist and NotDir if there is none.
	Existing(ctx context.Context, path string) (Dir, error)
	// IsFatal reports whether the other entries would meet an error too.
	IsFatal(err error) bool
}

// ClusterTree is the Tree of a key.
type ClusterTree interface {
	Tree
	// Dir returns the directory with an id.
	Dir(id eggs.InodeID) Dir
}

// Dir is a directory that exists or was removed. Its lists omit what the user may not see. With Options.Parallel its
// methods are called concurrently.
type Dir interface {
	// Versions returns the versions of a name with the current one, oldest first.
	Versions(ctx context.Context, name string) ([]Version, error)
	// History calls f with the ended versions of each name that has some, oldest first. It returns the time of the last
	// deletion that it has omitted, or 0.
	History(ctx context.Context, f func([]Version) error) (hidden eggs.Time, err error)
	// EntriesAt calls f with the entries of a time that remain, and reports whether those are all. It may omit files
	// that into, the directory to which they are restored, has unchanged. Only their names and kinds need be known.
	EntriesAt(ctx context.Context, at eggs.Time, into Dir, f func(Version) error) (isComplete bool, err error)
	// Enter returns the directory of a version that had its name at a time.
	Enter(v Version, at eggs.Time) Dir
	// Moved returns the error for a version that was moved, and so is not restored.
	Moved(ctx context.Context, v Version) error

	// The other methods need a directory that exists.

	// Names calls f with each current name.
	Names(ctx context.Context, f func(string)) error
	// Subdirs returns the names of the current subdirectories.
	Subdirs(ctx context.Context) ([]string, error)
	// Subdir opens one of them, and follows no symlink.
	Subdir(ctx context.Context, name string) (Dir, error)
	// Restore gives a name to a version, atomically. It copies one that is in use under another name. Kind Exist if
	// something else has the name.
	Restore(ctx context.Context, e Entry) (Result, error)
	// Close ends the use of the directory. One that was restored may get its final attributes only then.
	Close(ctx context.Context) error
}

// Entry is a request to restore one version. A directory is restored without its entries.
type Entry struct {
	From    Dir
	Version Version
	At      eggs.Time // when it had its name in From
	Name    string    // that it gets
	Path    string    // of that name, for errors
	Replace bool      // a file that has the name becomes an old version
	DryRun  bool
	// LinkTo is the Result.File of which the name becomes a hard link, or nil. If that fails, it gets a copy.
	LinkTo any
}

// Result is the effect of a Restore.
type Result struct {
	WasThere bool   // the name has a directory or the same content, so nothing was changed
	Size     int64  // of a file
	Lacks    string // the attributes that a copy does not have
	Dir      Dir    // the directory that has the name now; the caller closes it
	File     any    // identifies the new file, if its version was a hard link
	IsLinked bool   // the name is a hard link of Entry.LinkTo
}

// AddLack adds to Lacks.
func (r *Result) AddLack(what string) { r.Lacks = strings.TrimPrefix(r.Lacks+", "+what, ", ") }
