package mountctl

import "strings"

// SplitSource splits the source of a mount, ADDR[,ADDR…][[:]/SUBDIR]. The mount table shows it as it was given, since
// mount(8) compares it with fstab(5).
func SplitSource(source string) (addresses, subdir string) {
	addresses, subdir, hasSubdir := strings.Cut(source, "/")
	if endsIPv6 := strings.HasSuffix(addresses, "::"); hasSubdir && !endsIPv6 {
		addresses = strings.TrimSuffix(addresses, ":")
	}
	return addresses, subdir
}
