package disk

import (
	"errors"
	"io"
	"os"
	"strconv"

	"golang.org/x/sys/unix"
)

// Temp is a file that is being written. Before Rename it has a temporary name. Rename or Discard must be
// called once.
type Temp struct {
	folder *Dir
	file   *os.File
	name   string
	direct bool
}

// Temp starts a file.
func (f *Dir) Temp() (*Temp, error) {
	name := tempName + "/" + strconv.FormatUint(f.temps.Add(1), 10)
	file, err := f.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_EXCL)
	if err != nil {
		return nil, err
	}
	return &Temp{folder: f, file: file, name: name}, nil
}

// Reserve allocates the file's first size bytes now, without changing its length. It is no error if the file
// system can't do that.
func (f *Dir) Reserve(file *os.File, size int64) error {
	defer f.writes.begin(otherCall).end()
	for {
		switch err := unix.Fallocate(int(file.Fd()), unix.FALLOC_FL_KEEP_SIZE, 0, size); err {
		case nil, unix.EOPNOTSUPP, unix.ENOSYS:
			return nil
		case unix.EINTR:
		default:
			return wrap("disk.Reserve", file.Name(), err)
		}
	}
}

// Direct is Dir.Direct for the next writes.
func (t *Temp) Direct(on bool) bool {
	t.direct = t.folder.Direct(t.file, on)
	return t.direct
}

// Reserve allocates size bytes, so that a full disk shows before the data are sent.
func (t *Temp) Reserve(size int64) error { return t.folder.Reserve(t.file, size) }

// Write appends.
func (t *Temp) Write(p []byte) (int, error) {
	defer t.folder.writes.begin(transferCall).end()
	if err := t.folder.faulty("write", t.name); err != nil {
		return 0, t.wrap("disk.Write", err)
	}
	n, err := t.file.Write(p)
	if t.direct && errors.Is(err, unix.EINVAL) { // this file system wants more than whole pages
		t.Direct(false)
		var m int
		m, err = t.file.Write(p[n:])
		n += m
	}
	if err != nil {
		return n, t.wrap("disk.Write", err)
	}
	return n, nil
}

// WriteBack sends the cached data to the disk, without making them durable. The file system then knows the file's final
// size and extents, and can commit them with those of other files. After an error the file must be discarded: Sync
// would not report it again.
func (t *Temp) WriteBack() error {
	defer t.folder.writes.begin(transferCall).end()
	err := t.folder.faulty("write", t.name)
	for retry := err == nil; retry; retry = err == unix.EINTR {
		err = unix.SyncFileRange(int(t.file.Fd()), 0, 0, unix.SYNC_FILE_RANGE_WRITE_AND_WAIT)
	}
	if err != nil && !errors.Is(err, errors.ErrUnsupported) {
		return t.wrap("disk.WriteBack", err)
	}
	return nil
}

// Sync returns when the data, and all that is needed to read them, are on the disk. After an error it must
// not be called again: the kernel has dropped what it could not write, and would report success.
func (t *Temp) Sync() error {
	defer t.folder.writes.begin(syncCall).end()
	if err := t.folder.faulty("sync", t.name); err != nil {
		return t.wrap("disk.Sync", err)
	}
	if err := fdatasync(t.file); err != nil {
		return t.wrap("disk.Sync", err)
	}
	return nil
}

// Rename gives the file its name, replacing a file that has it, and closes it. The name is durable after
// SyncDir of its directory. replaced tells whether there was such a file.
func (t *Temp) Rename(name string) (replaced bool, err error) {
	defer t.folder.writes.begin(otherCall).end()
	f := t.folder
	if err = f.faulty("rename", name); err == nil {
		err = unix.Renameat2(f.fd, t.name, f.fd, name, unix.RENAME_NOREPLACE)
		if err == unix.EEXIST {
			replaced = true
		}
		if err != nil && err != unix.ENOENT { // EINVAL: a file system without NOREPLACE
			err = unix.Renameat(f.fd, t.name, f.fd, name)
		}
	}
	if err != nil {
		t.Discard()
		return false, wrap("disk.Rename", f.at(name), err)
	}
	t.file.Close()
	return replaced, nil
}

// Discard removes the file.
func (t *Temp) Discard() {
	t.file.Close()
	_ = t.folder.Remove(t.name) // what is left is removed at the next Open
}

func (t *Temp) wrap(op string, err error) error { return wrap(op, t.folder.at(t.name), err) }

// Skip leaves the next n bytes unwritten. They are a hole: it reads as zeros and takes no space. Something
// must be written after it.
func (t *Temp) Skip(n int64) error {
	if _, err := t.file.Seek(n, io.SeekCurrent); err != nil {
		return t.wrap("disk.Skip", err)
	}
	return nil
}
