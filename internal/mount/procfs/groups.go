package procfs

import (
	"fmt"
	"os"
	"strconv"
	"strings"
)

// Groups returns the supplementary groups of a thread that makes a request as the user uid. They are unknown if the
// thread cannot be inspected, or if the kernel acts for it with other credentials, as overlayfs does.
func Groups(thread, uid uint32) (groups []uint32, known bool) {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", thread))
	if err != nil {
		return nil, false
	}
	field := func(name string) []string {
		_, rest, _ := strings.Cut(string(status), "\n"+name+":")
		line, _, _ := strings.Cut(rest, "\n")
		return strings.Fields(line)
	}
	if uids := field("Uid"); len(uids) != 4 || uids[3] != fmt.Sprint(uid) { // the last one is for file systems
		return nil, false
	}
	for _, text := range field("Groups") {
		gid, err := strconv.ParseUint(text, 10, 32)
		if err != nil {
			return nil, false
		}
		groups = append(groups, uint32(gid))
	}
	return groups, true
}
