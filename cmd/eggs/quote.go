package main

import (
	"os"
	"unicode/utf8"

	"golang.org/x/term"

	"eggsfs/internal/display"
)

// quoted returns a name or path for display. If it has characters that are invisible, move the cursor or colour
// the screen, it is quoted as for a shell: $'a\nb'.
func quoted(name string) string { return display.Quote(name) }

// pathField is a path in JSON.
type pathField struct {
	Path  string `json:"path"`
	Exact []byte `json:"path_base64,omitempty"` // the exact path, if it is not UTF-8
}

func fieldOf(p string) pathField { return pathField{p, unlessUTF8(p)} }

// unlessUTF8 returns the bytes of a name or path that is not UTF-8, as JSON texts must be, and nil for others.
func unlessUTF8(name string) []byte {
	if utf8.ValidString(name) {
		return nil
	}
	return []byte(name)
}

// printed returns a name or path for standard output: quoted on a terminal, unchanged for a program.
func printed(name string) string {
	if term.IsTerminal(int(os.Stdout.Fd())) {
		return quoted(name)
	}
	return name
}
