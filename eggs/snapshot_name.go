package eggs

import (
	"fmt"
	"strconv"
	"strings"
)

// MaxSnapshotName is the length of a named snapshot's name in bytes. It leaves room for a suffix in a file name.
const MaxSnapshotName = 128

// IsSnapshotName reports whether a text is meant as the name of a snapshot rather than as a time: it begins with a
// letter.
func IsSnapshotName(text string) bool { return text != "" && isLetter(rune(text[0])) }

// CheckSnapshotName fails with Kind Invalid unless a snapshot can have this name. Names need no quoting in paths, shell
// commands and URLs.
func CheckSnapshotName(name string) error {
	why := ""
	switch {
	case len(name) > MaxSnapshotName:
		name, why = name[:32]+"...", fmt.Sprintf("it is longer than %d bytes", MaxSnapshotName)
	case !IsSnapshotName(name):
		why = "it must begin with a letter from a to z or A to Z"
	case strings.ContainsFunc(name, func(r rune) bool {
		return !isLetter(r) && (r < '0' || r > '9') && !strings.ContainsRune("._-", r)
	}):
		why = "it may contain only ASCII letters, digits, '.', '_' and '-'"
	default:
		return nil
	}
	return E("", Invalid, "bad snapshot name "+strconv.Quote(name)+": "+why)
}

func isLetter(r rune) bool { return 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z' }
