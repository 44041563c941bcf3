package cli

import (
	"cmp"
	"os"
	"unicode/utf8"

	"golang.org/x/term"

	"eggsfs/internal/display"
)

// Quoted returns a name or path for display. If it has characters that are invisible, move the cursor or colour
// the screen, it is quoted as for a shell: $'a\nb'.
func Quoted(name string) string { return display.Quote(name) }

// PathField is a path in JSON.
type PathField struct {
	Path  string `json:"path"`
	Exact []byte `json:"path_base64,omitempty"` // the exact path, if it is not UTF-8
}

func FieldOf(p string) PathField { return PathField{p, UnlessUTF8(p)} }

// UnlessUTF8 returns the bytes of a name or path that is not UTF-8, as JSON texts must be, and nil for others.
func UnlessUTF8(name string) []byte {
	if utf8.ValidString(name) {
		return nil
	}
	return []byte(name)
}

// Printed returns a name or path for standard output: quoted on a terminal, unchanged for a program.
func Printed(name string) string {
	if term.IsTerminal(int(os.Stdout.Fd())) {
		return Quoted(name)
	}
	return name
}

// PathLabel is a path in a line of text. It is quoted for programs too, since it may contain a newline.
func PathLabel(p string, isDir bool) string {
	if p = cmp.Or(p, "."); isDir && p != "/" {
		p += "/"
	}
	return Quoted(p)
}
