package fuse

import (
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// sysctlDir has the kernel's settings for all FUSE connections.
const sysctlDir = "/proc/sys/fs/fuse"

// warnOfRequestTimeout logs each setting in dir that limits how long a request may wait. The kernel aborts the whole
// connection when a request is overdue, and a mount lets programs wait for a lock or for the cluster without limit.
func warnOfRequestTimeout(log *slog.Logger, dir string) {
	for _, name := range []string{"default_request_timeout", "max_request_timeout"} {
		text, _ := os.ReadFile(filepath.Join(dir, name)) // older kernels have neither the file nor a limit
		if seconds, _ := strconv.Atoi(strings.TrimSpace(string(text))); seconds > 0 {
			log.Warn("the kernel will abort this mount if a program waits longer than a limit for a lock or for "+
				"the cluster: set the sysctl to 0, and mount again",
				"sysctl", "fs.fuse."+name, "limit", time.Duration(seconds)*time.Second)
		}
	}
}
