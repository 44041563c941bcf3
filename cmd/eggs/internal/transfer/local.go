package transfer

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"eggsfs/internal/maintenance/fsnode"
)

// LocalFile is a local file that gets its name when it is complete. If the name is that of a device or a pipe, it is
// written to directly.
type LocalFile struct {
	*os.File
	name    string // that it will get; "" if it is written to directly
	content fsnode.SparseFile
}

// longestPart is how much of a name is in that of its unfinished file, which may have 255 bytes, too.
const longestPart = 200 // bytes

// CreateLocal begins a local file. A symlink at name is followed.
func CreateLocal(name string) (*LocalFile, error) {
	if real, err := filepath.EvalSymlinks(name); err == nil {
		name = real
	}
	if st, err := os.Stat(name); err == nil && !st.Mode().IsRegular() {
		f, err := os.OpenFile(name, os.O_WRONLY, 0)
		return &LocalFile{File: f}, err
	}
	base := filepath.Base(name)
	temp, err := os.CreateTemp(filepath.Dir(name), "."+base[:min(len(base), longestPart)]+".*")
	f := &LocalFile{File: temp, name: name, content: fsnode.SparseFile{File: temp}}
	return f, f.named(err)
}

// Dir returns the directory in which the file is being created, or "" for a device or a pipe.
func (f *LocalFile) Dir() string {
	if f.name == "" {
		return ""
	}
	return filepath.Dir(f.name)
}

// named replaces the temporary name in an error by the final one.
func (f *LocalFile) named(err error) error {
	var at *fs.PathError
	var link *os.LinkError
	switch {
	case f.name == "":
	case errors.As(err, &at):
		return &fs.PathError{Op: at.Op, Path: f.name, Err: at.Err}
	case errors.As(err, &link):
		return &fs.PathError{Op: link.Op, Path: f.name, Err: link.Err}
	}
	return err
}

// Write leaves a hole for many zeros, as the file system does.
func (f *LocalFile) Write(b []byte) (int, error) {
	if f.name == "" {
		return f.File.Write(b)
	}
	n, err := f.content.Write(b)
	return n, f.named(err)
}

// Finish gives the file its mode and its name. If it replaces a file, it admits nobody new. With durable it returns
// when both the content and the name are on the disk.
func (f *LocalFile) Finish(mode fs.FileMode, durable bool) error {
	if f.name == "" {
		return f.Close()
	}
	kept, err := fsnode.KeepLocalAccess(f.File, f.name, uint32(mode))
	if err == nil {
		err = f.Chmod(fs.FileMode(kept))
	}
	if err == nil {
		err = f.content.End()
	}
	if err == nil && durable {
		err = f.Sync()
	}
	if err == nil {
		err = f.Close()
	}
	if err == nil {
		err = os.Rename(f.Name(), f.name)
	}
	if err != nil || !durable {
		return f.named(err)
	}
	d, err := os.Open(filepath.Dir(f.name))
	if err != nil {
		return err
	}
	defer d.Close()
	return d.Sync()
}

// Drop removes an unfinished file. After Finish it does nothing.
func (f *LocalFile) Drop() {
	f.Close()
	if f.name != "" {
		os.Remove(f.Name())
	}
}
