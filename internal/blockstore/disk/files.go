package disk

import (
	"errors"
	"io"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"eggsfs/eggs"
)

// OpenFile opens a file of the directory, with the flags of package os.
func (f *Dir) OpenFile(name string, flag int) (*os.File, error) {
	calls := &f.reads
	if flag&(os.O_CREATE|os.O_RDWR|os.O_WRONLY) != 0 {
		calls = &f.writes
	}
	defer calls.begin(otherCall).end()
	if err := f.faulty("open", name); err != nil {
		return nil, wrap("disk.OpenFile", f.at(name), err)
	}
	for {
		fd, err := unix.Openat(f.fd, name, flag|unix.O_CLOEXEC, 0o600)
		if err == unix.EINTR {
			continue
		}
		if err != nil {
			return nil, wrap("disk.OpenFile", f.at(name), err)
		}
		return os.NewFile(uintptr(fd), f.at(name)), nil
	}
}

// ReadAt reads from a file opened with OpenFile, as io.ReaderAt: io.EOF at its end.
func (f *Dir) ReadAt(file *os.File, b []byte, off int64) (int, error) {
	defer f.reads.begin(transferCall).end()
	err := f.faulty("read", file.Name())
	n := 0
	if err == nil {
		n, err = file.ReadAt(b, off)
	}
	if err != nil && err != io.EOF {
		err = wrap("disk.ReadAt", file.Name(), err)
	}
	return n, err
}

// Uncache drops a file from the page cache, so that the next read asks the disk.
func (f *Dir) Uncache(file *os.File) { f.UncacheRange(file, 0, 0) }

// Send copies up to n bytes to w, from the file's current position. It uses sendfile if w can, and buf
// otherwise.
func (f *Dir) Send(w io.Writer, file *os.File, n int64, buf []byte) (int64, error) {
	if err := f.faulty("send", file.Name()); err != nil {
		return 0, err
	}
	return io.CopyBuffer(w, &io.LimitedReader{R: file, N: n}, buf)
}

// Unreadable reports whether a read failed because the data are lost: the disk can't read its sectors, or the
// file system found a wrong checksum.
func Unreadable(err error) bool {
	for _, lost := range []error{unix.EIO, unix.ENODATA, unix.EILSEQ, unix.EBADMSG, unix.EUCLEAN} {
		if errors.Is(err, lost) {
			return true
		}
	}
	return false
}

// ReadFile returns what a small file of the directory holds, at most limit bytes.
func (f *Dir) ReadFile(name string, limit int) ([]byte, error) {
	file, err := f.OpenFile(name, os.O_RDONLY)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	b, err := io.ReadAll(io.LimitReader(file, int64(limit)+1))
	if err != nil {
		return nil, wrap("disk.ReadFile", f.at(name), err)
	}
	if len(b) > limit {
		return nil, &eggs.Error{Op: "disk.ReadFile", Name: f.at(name), Kind: eggs.TooLarge}
	}
	return b, nil
}

// Mkdir makes a directory durably, unless it exists. An existing one is synced, too: a process that was
// killed may have made it without that.
func (f *Dir) Mkdir(name string) error {
	defer f.writes.begin(otherCall).end()
	err := unix.Mkdirat(f.fd, name, 0o700)
	if err != nil && err != unix.EEXIST {
		return wrap("disk.Mkdir", f.at(name), err)
	}
	return f.SyncDir(filepath.Dir(name))
}

// Remove unlinks a file. It fails with NotExist if there is none. The change is durable after SyncDir of its
// directory.
func (f *Dir) Remove(name string) error {
	defer f.writes.begin(otherCall).end()
	err := f.faulty("remove", name)
	if err == nil {
		err = unix.Unlinkat(f.fd, name, 0)
	}
	if err != nil {
		return wrap("disk.Remove", f.at(name), err)
	}
	return nil
}

// Names returns the names in a subdirectory, in no order.
func (f *Dir) Names(dir string) (names []string, err error) {
	if err := f.EachName(dir, func(name string) { names = append(names, name) }); err != nil {
		return nil, err
	}
	return names, nil
}

// EachName calls yield with the names in a subdirectory, in no order, without holding them all.
func (f *Dir) EachName(dir string, yield func(name string)) error {
	const batch = 1024 // names
	d, err := f.OpenFile(dir, os.O_RDONLY|unix.O_DIRECTORY)
	if err != nil {
		return err
	}
	defer d.Close()
	for {
		names, err := d.Readdirnames(batch)
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return wrap("disk.Names", f.at(dir), err)
		}
		for _, name := range names {
			yield(name)
		}
	}
}

// FileInfo is what Stat returns.
type FileInfo struct {
	Size      int64
	Allocated int64 // bytes on the disk
	Written   eggs.Time
}

// Stat returns a file's size and when it was written.
func (f *Dir) Stat(name string) (FileInfo, error) {
	defer f.reads.begin(otherCall).end()
	var st unix.Stat_t
	if err := unix.Fstatat(f.fd, name, &st, unix.AT_SYMLINK_NOFOLLOW); err != nil {
		return FileInfo{}, wrap("disk.Stat", f.at(name), err)
	}
	return FileInfo{Size: st.Size, Allocated: st.Blocks * 512, Written: eggs.Time(st.Mtim.Nano())}, nil
}

// HasName reports whether an open file has this name. It needs no descriptor.
func (f *Dir) HasName(file *os.File, name string) (bool, error) {
	var open, named unix.Stat_t
	err := errors.Join(unix.Fstat(int(file.Fd()), &open), unix.Fstatat(f.fd, name, &named, unix.AT_SYMLINK_NOFOLLOW))
	if err != nil {
		return false, wrap("disk.HasName", f.at(name), err)
	}
	return open.Dev == named.Dev && open.Ino == named.Ino, nil
}

// WriteFile puts a small file in place, whole and durable, or leaves what was there.
func (f *Dir) WriteFile(name string, data []byte) error {
	t, err := f.Temp()
	if err != nil {
		return err
	}
	_, err = t.Write(data)
	if err == nil {
		err = t.Sync()
	}
	if err != nil {
		t.Discard()
		return err
	}
	if _, err := t.Rename(name); err != nil {
		return err
	}
	return f.SyncDir(filepath.Dir(name))
}

// Datasync makes the data of a file opened with OpenFile durable; as Temp.Sync.
func (f *Dir) Datasync(file *os.File) error {
	defer f.writes.begin(syncCall).end()
	err := f.faulty("sync", file.Name())
	if err == nil {
		err = fdatasync(file)
	}
	if err != nil {
		return wrap("disk.Datasync", file.Name(), err)
	}
	return nil
}

// WriteAt writes to a file opened with OpenFile.
func (f *Dir) WriteAt(file *os.File, b []byte, off int64) error {
	defer f.writes.begin(transferCall).end()
	err := f.faulty("write", file.Name())
	if err == nil {
		_, err = file.WriteAt(b, off)
	}
	if err != nil {
		return wrap("disk.WriteAt", file.Name(), err)
	}
	return nil
}

// Truncate sets the size of a file opened with OpenFile. Even shrinking can fail with Kind NoSpace.
func (f *Dir) Truncate(file *os.File, size int64) error {
	defer f.writes.begin(otherCall).end()
	err := f.faulty("truncate", file.Name())
	if err == nil {
		err = file.Truncate(size)
	}
	if err != nil {
		return wrap("disk.Truncate", file.Name(), err)
	}
	return nil
}
