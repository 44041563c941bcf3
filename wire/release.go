package wire

import (
	"fmt"
	"slices"
)

// releases has the newest protocol of each release, beginning with 0.0.
var releases = []uint32{2, 6, 12, 17, 22, 25, 28, 29, 30, 31, 32, 33}

// ReleaseOf describes a protocol version for operators, who know the numbers of releases.
func ReleaseOf(protocol uint32) string {
	minor, _ := slices.BinarySearch(releases, protocol)
	if minor == len(releases) {
		return fmt.Sprintf("a newer release (protocol %d)", protocol)
	}
	return fmt.Sprintf("release 0.%d (protocol %d)", minor, protocol)
}
