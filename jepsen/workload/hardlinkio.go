package workload

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc64"
	"os"

	"golang.org/x/sys/unix"

	"eggsfs/jepsen/check"
)

// recordSizes are the sizes of the records that make up a file of hardlinks, by a record's id modulo their number. The
// first two are stored inline. The last is more than a mount sends whole, so later versions share its spans.
var recordSizes = [...]int{100, 3000, 80 << 10, 1100 << 10}

const recordHeader = 8 // bytes of the id

func recordOf(id uint64) []byte {
	size := recordSizes[id%uint64(len(recordSizes))]
	return append(binary.LittleEndian.AppendUint64(nil, id), bytesOf(fmt.Sprint(id), size)...)
}

// parseRecords returns the ids of a file's records, and describes the first invalid one.
func parseRecords(b []byte) (ids []uint64, damage string) {
	for at := 0; at < len(b); {
		var header [recordHeader]byte
		copy(header[:], b[at:])
		id := binary.LittleEndian.Uint64(header[:])
		want := recordOf(id)
		if !bytes.HasPrefix(b[at:], want) {
			return ids, fmt.Sprintf("the record at byte %d of %d is damaged", at, len(b))
		}
		ids, at = append(ids, id), at+len(want)
	}
	return ids, ""
}

// hardLink serves a request of hardlinks. Name and To are relative to the directory Path, which stays open, so that all
// calls reach the same daemon. The answer is Refused if the request has failed without an effect.
func (q *request) hardLink(a *answer) error {
	dir, err := unix.Open(q.Path, unix.O_RDONLY|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
	if err != nil {
		a.Absent = true
		return err
	}
	defer unix.Close(dir)
	switch q.Call {
	case "write":
		err = q.writeRecords(dir, a)
	case "read":
		err = q.readRecords(dir, a)
	default:
		err = q.changeName(dir)
		a.Refused = err == unix.ENOENT || err == unix.EEXIST
	}
	if err == nil && q.Sync {
		err = os.NewSyscallError("fsync", unix.Fsync(dir))
	}
	return err
}

func (q *request) changeName(dir int) error {
	switch q.Call {
	case "link":
		return unix.Linkat(dir, q.Name, dir, q.To, 0)
	case "rename":
		return unix.Renameat(dir, q.Name, dir, q.To)
	case "unlink":
		return unix.Unlinkat(dir, q.Name, 0)
	case "chmod":
		return unix.Fchmodat(dir, q.Name, q.Mode, 0)
	}
	return fmt.Errorf("mount: no such call %q", q.Call)
}

// writeRecords writes the records Lines. With To, it links the open file after the first.
func (q *request) writeRecords(dir int, a *answer) error {
	fd, err := unix.Openat(dir, q.Name, q.Flags|unix.O_WRONLY|unix.O_CLOEXEC, check.CreateMode)
	if err != nil {
		a.Refused = err == unix.ENOENT || err == unix.EROFS
		return os.NewSyscallError("open", err)
	}
	f := os.NewFile(uintptr(fd), q.Name)
	for i := 0; i < len(q.Lines) && err == nil; i++ {
		if _, err = f.Write(recordOf(q.Lines[i])); err == nil && i == 0 && q.To != "" {
			err = os.NewSyscallError("link", unix.Linkat(dir, q.Name, dir, q.To, 0))
		}
	}
	return errors.Join(err, f.Close())
}

// readRecords returns the attributes that a name shows, and then its content.
func (q *request) readRecords(dir int, a *answer) error {
	var st unix.Stat_t
	if err := unix.Fstatat(dir, q.Name, &st, 0); err != nil {
		a.Refused = err == unix.ENOENT
		return os.NewSyscallError("stat", err)
	}
	a.Stat = map[string]uint64{check.Nlink: uint64(st.Nlink), check.Mode: uint64(st.Mode & 0o777), check.Ino: st.Ino}
	fd, err := unix.Openat(dir, q.Name, unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		a.Refused = err == unix.ENOENT
		return os.NewSyscallError("open", err)
	}
	f := os.NewFile(uintptr(fd), q.Name)
	defer f.Close()
	b, err := a.read(f)
	a.Size, a.Sum = int64(len(b)), crc64.Checksum(b, table)
	a.Lines, a.Damage = parseRecords(b)
	return err
}
