package transfer

import "golang.org/x/sys/unix"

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
	if n.a.id != to.id {
		return errReplaced
	}
	if replaced != nil && replaced.isRegular() && n.a.isRegular() && !grantsOf(&n.a).Within(grantsOf(replaced)) {
		return unix.EACCES
	}
	return n.addName(f.n, name, replaced != nil)
}
