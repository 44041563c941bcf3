package transfer

import (
	"golang.org/x/sys/unix"

	"eggsfs/internal/backoff"
	"eggsfs/internal/client/undelete"
)

// CopiedFile is a file that a Folder has got, and that may get further names after the folder is closed.
type CopiedFile struct {
	path string
	id   fileID
}

// File returns the file that has a name. path leads to it.
func (f *Folder) File(name, path string) (*CopiedFile, error) {
	n, err := f.n.child(name)
	if err != nil {
		return nil, err
	}
	defer n.close()
	return &CopiedFile{path, n.a.id}, nil
}

// link makes a name a hard link of a file, unless another file has taken its path, or it grants more than replaced.
// replaced has the name now, or is nil.
func (f *Folder) link(to *CopiedFile, name string, replaced *attrs) error {
	n, err := f.n.side.open(unix.AT_FDCWD, to.path, to.path, unix.O_NOFOLLOW)
	if err != nil {
		return err
	}
	defer n.close()
	linkAs := func(name string) error {
		return backoff.Uninterrupted(func() error {
			return unix.Linkat(unix.AT_FDCWD, n.procPath(), f.n.fd, name, unix.AT_SYMLINK_FOLLOW)
		})
	}
	switch {
	case n.a.id != to.id:
		return errReplaced
	case replaced == nil:
		return linkAs(name)
	case replaced.isRegular() && n.a.isRegular() && !grantsOf(&n.a).Within(grantsOf(replaced)):
		return unix.EACCES
	}
	temp := undelete.DraftName(name)
	if err := linkAs(temp); err != nil {
		return err
	}
	return f.n.rename(temp, name)
}
