package procfs

import (
	"os"
	"strings"

	"github.com/moby/sys/mountinfo"
)

// HasBound reports whether a thread's mount namespace has a bind mount of a path, which is absolute within this mount.
// known is false if the thread cannot be inspected.
func (in *Inspector) HasBound(thread uint32, path string) (bound, known bool) {
	file, err := os.Open(procPath(thread, "/mountinfo"))
	if err != nil {
		return false, false
	}
	defer file.Close()
	binds, err := mountinfo.GetMountsFromReader(file, func(m *mountinfo.Info) (skip, stop bool) {
		ours := m.Major == int(in.Major) && m.Minor == int(in.Minor)
		found := ours && strings.TrimSuffix(m.Root, "//deleted") == path
		return !found, found
	})
	return len(binds) > 0, err == nil
}
