package objects

import (
	"strings"

	"eggsfs/eggs"
)

// LinkSuffix ends the key of an object that rclone takes for a symlink.
const LinkSuffix = ".rclonelink"

// maxKeyBytes is the limit of S3. It also keeps the paths of temporary files below PATH_MAX.
const maxKeyBytes = 1024

var toKey, toPath = controlPictures()

// controlPictures returns the translations between control characters and rclone's symbols for them.
func controlPictures() (encode, decode *strings.Replacer) {
	to, from := []string{"\x7f", "\u2421"}, []string{"\u2421", "\x7f"}
	for c := rune(1); c < ' '; c++ {
		to = append(to, string(c), string(0x2400+c))
		from = append(from, string(0x2400+c), string(c))
	}
	return strings.NewReplacer(to...), strings.NewReplacer(from...)
}

// Key spells a path as rclone does, with U+2401 to U+241F and U+2421 for control characters.
func Key(path string) string { return toKey.Replace(path) }

// Path is the reverse of Key.
func Path(key string) string { return toPath.Replace(key) }

// Representable reports whether a path, with a suffix, has a key of its own in every store. rclone does not round-trip
// its escape characters, and some stores turn a backslash into a slash.
func Representable(path, suffix string) bool {
	ambiguous := func(r rune) bool { return r == '\\' || r == '\u201b' || r >= '\u2400' && r <= '\u2421' }
	if len(path)+len(suffix) > maxKeyBytes || strings.ContainsFunc(path, ambiguous) {
		return false
	}
	last := ""
	for last = range strings.SplitSeq(path, "/") {
		if strings.HasSuffix(last, LinkSuffix) || last == "\uff0e" || last == "\uff0e\uff0e" {
			return false
		}
	}
	return len(last)+len(suffix) <= eggs.MaxName
}
