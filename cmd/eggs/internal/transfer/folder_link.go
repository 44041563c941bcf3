package transfer

import (
	"golang.org/x/sys/unix"

	"eggsfs/internal/maintenance/fsnode"
)

// CopiedFile is a file that a Folder has got, and that may get further names after the folder is closed.
type CopiedFile struct {
	path string
	id   fsnode.FileID
}

// File returns the file that has a name. path leads to it.
func (f *Folder) File(name, path string) (*CopiedFile, error) {
	n, err := f.n.Child(name)
	if err != nil {
		return nil, err
	}
	defer n.Close()
	return &CopiedFile{path, n.Attrs().ID}, nil
}

// link makes a name a hard link of a file, unless another file has taken its path, or it grants more than replaced.
// replaced has the name now, or is nil.
func (f *Folder) link(to *CopiedFile, name string, replaced *fsnode.Attrs) error {
	n, err := f.n.Side.Open(unix.AT_FDCWD, to.path, to.path, unix.O_NOFOLLOW)
	if err != nil {
		return err
	}
	defer n.Close()
	file := n.Attrs()
	if file.ID != to.id {
		return fsnode.ErrReplaced
	}
	if replaced != nil && replaced.IsRegular() && file.IsRegular() && !grantsOf(file).Within(grantsOf(replaced)) {
		return unix.EACCES
	}
	return n.AddName(f.n, name, replaced != nil)
}
