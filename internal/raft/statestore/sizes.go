package statestore

import (
	"fmt"
	"io/fs"
	"math"
	"os"
	"path"
	"runtime"
	"runtime/debug"
	"strconv"
	"strings"
	"syscall"
)

// What the store takes of its machine. These are limits: a store that holds little uses little of them.
const (
	// cacheShare is the part of the memory that caches blocks; the kernel's page cache comes behind it. Several nodes
	// may share a machine, and without cgo it is in Go's heap, which eggsnode lets grow to four times what is live.
	cacheShare = 16

	// minCacheBytes is the least cache. The store takes its memtables out of it. With one that fills and one that is
	// being written, 24 MiB are left. With none left, every lookup would read, check and unpack its blocks again.
	minCacheBytes = 24<<20 + 2*memTableBytes

	// fileShare is the part of the process's descriptors for open tables, of 2 to 128 MiB each. Connections and blocks
	// need the rest.
	fileShare    = 8
	minOpenFiles = 256
	maxOpenFiles = 32 << 10

	// coresPerCompaction is how many processors allow one more compaction at a time. Pebble starts more than one only
	// while it falls behind.
	coresPerCompaction = 4
	maxCompactions     = 8
)

// resources are what a process may use. Zero means unknown.
type resources struct {
	memory int64 // bytes
	files  uint64
	cores  int
}

func (r resources) cacheBytes() int64 { return max(r.memory/cacheShare, minCacheBytes) }
func (r resources) openFiles() int {
	return int(min(max(r.files/fileShare, minOpenFiles), maxOpenFiles))
}

func (r resources) compactions() int { return min(max(r.cores/coresPerCompaction, 1), maxCompactions) }

// machineResources returns this process's resources. GOMEMLIMIT and GOMAXPROCS lower them; the runtime derives the
// latter from the cgroup.
func machineResources() resources {
	r := resources{memory: min(MachineMemory(), debug.SetMemoryLimit(-1)), cores: runtime.GOMAXPROCS(0)}
	var files syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files) == nil {
		r.files = files.Cur
	}
	return r
}

// MachineMemory returns the bytes of memory of the machine or cgroup, or 0.
func MachineMemory() int64 { return memoryLimit(os.DirFS("/")) }

// memoryLimit returns the machine's memory, or the lowest limit of this process's cgroup and its ancestors if that is
// less. It returns 0 if it can't tell.
func memoryLimit(root fs.FS) int64 {
	var kib int64
	info, _ := fs.ReadFile(root, "proc/meminfo")
	if _, err := fmt.Sscanf(string(info), "MemTotal: %d kB", &kib); err != nil {
		return 0
	}
	limit := kib << 10
	groups, _ := fs.ReadFile(root, "proc/self/cgroup")
	for line := range strings.Lines(string(groups)) {
		switch fields := strings.SplitN(strings.TrimSpace(line), ":", 3); {
		case len(fields) != 3:
		case fields[1] == "": // cgroup v2
			limit = min(limit, cgroupLimit(root, "sys/fs/cgroup", fields[2], "memory.max"),
				cgroupLimit(root, "sys/fs/cgroup", fields[2], "memory.high"))
		case fields[1] == "memory":
			limit = min(limit, cgroupLimit(root, "sys/fs/cgroup/memory", fields[2], "memory.limit_in_bytes"))
		}
	}
	return limit
}

// cgroupLimit returns the lowest number in the files with this name, from a cgroup up to the root. A container may see
// only the root, which is then its own cgroup.
func cgroupLimit(root fs.FS, mount, group, name string) int64 {
	limit := int64(math.MaxInt64)
	for dir := path.Join("/", group); ; dir = path.Dir(dir) {
		text, _ := fs.ReadFile(root, path.Join(mount, dir, name))
		if n, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64); err == nil {
			limit = min(limit, n)
		}
		if dir == "/" {
			return limit
		}
	}
}
