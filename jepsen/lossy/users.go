package lossy

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// usersOf describes the descriptors, mappings and working directories that processes have in a mount.
func usersOf(dir string) (users []string) {
	glob := func(pattern string) []string {
		all, _ := filepath.Glob("/proc/[0-9]*/" + pattern)
		return all
	}
	for _, link := range slices.Concat(glob("fd/*"), glob("map_files/*"), glob("cwd")) {
		if target, _ := os.Readlink(link); strings.HasPrefix(target+"/", dir+"/") {
			name, _ := os.ReadFile("/proc/" + strings.Split(link, "/")[2] + "/comm")
			users = append(users, strings.TrimSpace(string(name))+" "+link+" "+target)
		}
	}
	return users
}
