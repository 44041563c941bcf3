// Package display prepares text for people to read. Names of files, disks and hosts come from other users and may
// contain any bytes; this package keeps them from sending escape sequences to a terminal.
//
// There are two layers. Quote and Line are for one name or one line, and also escape newlines, so that a name cannot
// forge a line of output. NewWriter filters a whole stream, and so covers text that no caller has escaped.
package display

import (
	"fmt"
	"io"
	"strings"
	"unicode"
	"unicode/utf8"
)

// isControl reports whether a terminal acts on a character instead of displaying it: C0 and C1 controls, DEL, and
// characters that reorder text or separate lines.
func isControl(r rune) bool {
	return unicode.IsControl(r) || r >= utf8.RuneSelf && unicode.In(r, unicode.Bidi_Control, unicode.Zl, unicode.Zp)
}

// isControlInText is isControl except for the characters that lay out text.
func isControlInText(r rune) bool { return r != '\n' && r != '\t' && isControl(r) }

// escape replaces invalid UTF-8, and the characters for which unsafe is true, by backslash escapes.
func escape(text string, unsafe func(rune) bool) string {
	var b strings.Builder
	copied := 0
	for i := 0; i < len(text); {
		r, n := utf8.DecodeRuneInString(text[i:])
		if r == utf8.RuneError && n == 1 || unsafe(r) {
			b.WriteString(text[copied:i])
			switch r {
			case '\n':
				b.WriteString(`\n`)
			case '\t':
				b.WriteString(`\t`)
			default:
				for _, x := range []byte(text[i : i+n]) {
					fmt.Fprintf(&b, `\%03o`, x)
				}
			}
			copied = i + n
		}
		i += n
	}
	if copied == 0 {
		return text
	}
	return b.String() + text[copied:]
}

// Line escapes the control characters of a text that must stay on one line.
func Line(text string) string { return escape(text, isControl) }

// Quote returns a name unchanged if all of its characters are printable. Otherwise it quotes it for a shell: $'a\nb'.
func Quote(name string) string {
	unprintable := func(r rune) bool { return !unicode.IsPrint(r) }
	if escape(name, unprintable) == name {
		return name
	}
	return "$'" + escape(strings.NewReplacer(`\`, `\\`, `'`, `\'`).Replace(name), unprintable) + "'"
}

// NewWriter returns a writer that escapes control characters other than newline and tab, and invalid UTF-8. It does not
// buffer: a character that is split between two writes is escaped.
func NewWriter(w io.Writer) io.Writer {
	return filter{w, func(text string) string { return escape(text, isControlInText) }}
}

// NewJSONWriter returns a writer for encoded JSON. It writes the control characters that encoders leave in strings as
// \u escapes, so the decoded values do not change. Each write must consist of whole characters.
func NewJSONWriter(w io.Writer) io.Writer { return filter{w, escapeJSON} }

func escapeJSON(text string) string {
	var b strings.Builder
	for _, r := range text {
		if r > '~' && isControl(r) {
			fmt.Fprintf(&b, `\u%04x`, r)
		} else {
			b.WriteRune(r)
		}
	}
	return b.String()
}

type filter struct {
	w      io.Writer
	escape func(string) string
}

func (f filter) Write(p []byte) (int, error) {
	if _, err := io.WriteString(f.w, f.escape(string(p))); err != nil {
		return 0, err
	}
	return len(p), nil
}
