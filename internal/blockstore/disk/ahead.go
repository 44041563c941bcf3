package disk

import (
	"os"
	"strconv"
	"strings"
	"unsafe"

	"golang.org/x/sys/unix"

	"eggsfs/eggs"
)

const (
	// defaultAdvice is the kernel's default for read_ahead_kb, in bytes. Advice of that size fits an unknown device.
	defaultAdvice = 128 << 10
	// maxAdvice bounds the bytes of one call of a sweep, since the call waits while the device's queue is full.
	maxAdvice = 1 << 20
)

// Ahead makes the kernel begin to read a part of a file, and does not wait for the data. Without it, the kernel treats
// a read in the middle of a file as the first of few: it reads a little, waits, and reads a little more. The kernel
// cuts n to the larger of the device's max_sectors_kb and read_ahead_kb.
func (f *Dir) Ahead(file *os.File, off, n int64) {
	defer f.reads.begin(otherCall).end()
	if f.faulty("ahead", file.Name()) == nil {
		_ = unix.Fadvise(int(file.Fd()), off, n, unix.FADV_WILLNEED)
	}
}

// Sweep queues the reads for all n bytes from off on, in ascending order, so that a hard disk seeks once for them. It
// calls Ahead with pieces that the kernel does not cut.
func (f *Dir) Sweep(file *os.File, off, n int64) {
	piece := int64(defaultAdvice)
	if n > piece { // the settings can change at any time, and reading them costs far less than a seek
		piece = adviceLimit(sysfsDir(f.device))
	}
	for end := off + n; off < end; off += piece {
		f.Ahead(file, off, min(piece, end-off))
	}
}

// adviceLimit returns the bytes of one piece of a sweep, for a device's directory in sysfs.
func adviceLimit(device string) int64 {
	for _, queue := range []string{"/queue/", "/../queue/"} { // a partition uses the queue of its disk
		var limit int64
		for _, setting := range []string{"max_sectors_kb", "read_ahead_kb"} {
			text, _ := os.ReadFile(device + queue + setting) // a missing setting counts as 0
			kib, _ := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 32)
			limit = max(limit, kib<<10)
		}
		if page := int64(os.Getpagesize()); limit >= page {
			return min(limit/page*page, maxAdvice)
		}
	}
	return defaultAdvice
}

// Cached reports for each of the pages [first, end) of a file, of eggs.PageSize bytes, whether the page cache has it. A
// page that is still being read counts as missing, and so do all if the file system can't tell.
func (f *Dir) Cached(file *os.File, first, end uint32) []bool {
	cached := make([]bool, end-first)
	defer f.reads.begin(otherCall).end()
	// Linux updates the access time in mmap(2) under the lock of the address space. A hanging disk would stop the node.
	if f.faulty("cached", file.Name()) != nil || keepAccessTime(file) != nil {
		return cached
	}
	page := int64(os.Getpagesize())
	from := int64(first) * eggs.PageSize / page * page
	mapped, err := unix.Mmap(int(file.Fd()), from, int(int64(end)*eggs.PageSize-from), unix.PROT_READ, unix.MAP_SHARED)
	if err != nil {
		return cached
	}
	defer func() { _ = unix.Munmap(mapped) }()
	resident := make([]byte, (int64(len(mapped))+page-1)/page)
	_, _, errno := unix.Syscall(unix.SYS_MINCORE,
		uintptr(unsafe.Pointer(&mapped[0])), uintptr(len(mapped)), uintptr(unsafe.Pointer(&resident[0])))
	if errno != 0 {
		return cached
	}
	for p := first; p < end; p++ {
		cached[p-first] = resident[(int64(p)*eggs.PageSize-from)/page]&1 != 0
	}
	return cached
}

// keepAccessTime sets O_NOATIME, which only the file's owner may.
func keepAccessTime(file *os.File) error {
	flags, err := unix.FcntlInt(file.Fd(), unix.F_GETFL, 0)
	if err == nil {
		_, err = unix.FcntlInt(file.Fd(), unix.F_SETFL, flags|unix.O_NOATIME)
	}
	return err
}
