package workload

import (
	"bytes"
	"errors"
	"fmt"
	"hash/crc64"
	"io"
	"math/rand/v2"
	"os"
	"runtime/debug"

	"golang.org/x/sys/unix"
)

// change serves one step of reading or modifying a changeable file. The first step, open, opens the file q.Name in the
// directory q.Path. A missing directory means that nothing is mounted.
func (q *request) change(file **os.File, a *answer) error {
	f := *file
	switch q.Op {
	case "open":
		dir, err := unix.Open(q.Path, unix.O_PATH|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
		if err != nil {
			a.Absent = true
			return err
		}
		defer unix.Close(dir)
		fd, err := unix.Openat(dir, q.Name, q.Flags|unix.O_CLOEXEC, 0o644)
		if err == nil {
			*file = os.NewFile(uintptr(fd), q.Name)
		}
		return err
	case "append":
		for _, id := range q.Lines {
			if _, err := f.Write(lineOf(id)); err != nil {
				return err
			}
		}
		return nil
	case "lines", "content":
		b, err := a.read(f)
		if err == nil && q.Op == "lines" {
			a.Lines, a.Damage = parseLines(b)
		} else if err == nil {
			a.Size, a.Sum = int64(len(b)), crc64.Checksum(b, table)
		}
		return err
	case "edit":
		for _, e := range editsOf(q.Seed, q.Size) {
			if err := e.change(f); err != nil {
				return fmt.Errorf("%s: %w", e.op, err)
			}
		}
		return nil
	}
	return f.Sync()
}

// read reads a whole file. As on a local disk, several reads may return parts of two versions, which the reader detects
// by the changed timestamp.
func (a *answer) read(f *os.File) ([]byte, error) {
	before, err := f.Stat() // this makes the mount look for a newer version
	if err != nil {
		return nil, err
	}
	b, err := io.ReadAll(io.NewSectionReader(f, 0, 1<<40))
	if err != nil {
		return nil, err
	}
	after, err := f.Stat()
	if err != nil {
		return nil, err
	}
	a.Changed = !before.ModTime().Equal(after.ModTime()) || before.Size() != after.Size()
	return b, nil
}

// lineOf returns a unique line of a log. The upper half of id is the writer, the lower half its line count. About
// half of the lines cross a page boundary, at which the kernel splits the write.
func lineOf(id uint64) []byte {
	return fmt.Appendf(nil, "%d %x\n", id, bytesOf(fmt.Sprint(id), int(id*37%1900)))
}

// parseLines returns the lines of a log, and describes the first invalid one.
func parseLines(b []byte) (ids []uint64, damage string) {
	for at := 0; at < len(b); {
		var id uint64
		_, _ = fmt.Sscanf(string(b[at:min(len(b), at+30)]), "%d", &id)
		want := lineOf(id)
		if !bytes.HasPrefix(b[at:], want) {
			return ids, fmt.Sprintf("after %d lines, at byte %d of %d: %.40q is no line", len(ids), at, len(b), b[at:])
		}
		ids = append(ids, id)
		at += len(want)
	}
	return ids, ""
}

// edit is one in-place modification. It has the same effect on a file and on its in-memory copy.
type edit struct {
	op     string // write, truncate, zero, map
	off, n int
	fill   []byte
}

const (
	placeMax = 250_000 // bytes of a file that is changed in place
	editMax  = 20_000
)

// editsOf generates edits for a file of the given size. The last is a write, so the resulting content is unique.
func editsOf(seed uint64, size int) (all []edit) {
	rng := rand.New(rand.NewPCG(seed, 0))
	for left := rng.IntN(4); left >= 0; left-- {
		e := edit{op: "write", off: rng.IntN(placeMax), n: 16 + rng.IntN(editMax)}
		switch x := rng.IntN(6); {
		case left > 0 && x == 0:
			e.op, size = "truncate", e.off
		case left > 0 && x == 1 && size > 0:
			e.op, e.off = "zero", rng.IntN(size)
			e.n = min(e.n, size-e.off)
		case x < 4 && size > 16:
			e.op, e.off = "map", rng.IntN(size-16)
			e.n = min(e.n, size-e.off)
		default:
			size = max(size, e.off+e.n)
		}
		if e.op == "write" || e.op == "map" {
			e.fill = bytesOf(fmt.Sprint(seed, left), e.n)
		}
		all = append(all, e)
	}
	return all
}

// plain returns the result of applying the edit to b.
func (e edit) plain(b []byte) []byte {
	size := len(b)
	switch e.op {
	case "truncate":
		size = e.off
	case "write":
		size = max(size, e.off+e.n)
	}
	changed := make([]byte, size)
	copy(changed, b)
	switch e.op {
	case "zero":
		clear(changed[e.off : e.off+e.n])
	case "write", "map":
		copy(changed[e.off:], e.fill)
	}
	return changed
}

func (e edit) change(f *os.File) error {
	switch e.op {
	case "truncate":
		return f.Truncate(int64(e.off))
	case "zero":
		const how = unix.FALLOC_FL_PUNCH_HOLE | unix.FALLOC_FL_KEEP_SIZE
		return unix.Fallocate(int(f.Fd()), how, int64(e.off), int64(e.n))
	case "map":
		return e.store(f)
	}
	_, err := f.WriteAt(e.fill, int64(e.off))
	return err
}

// store modifies the file through a shared mapping. If the mount dies, accessing its pages raises a signal.
func (e edit) store(f *os.File) (err error) {
	p, err := unix.Mmap(int(f.Fd()), 0, e.off+e.n, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	if err != nil {
		return err
	}
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("%w: %v", unix.EFAULT, r)
		}
		err = errors.Join(err, unix.Munmap(p))
	}()
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	copy(p[e.off:], e.fill)
	return nil
}
