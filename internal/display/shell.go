package display

import (
	"strings"
)

// ShellWord quotes a word for a shell if it has to be.
func ShellWord(s string) string {
	const plain = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789/._-+:,@%="
	if q := Quote(s); q != s || s != "" && strings.Trim(s, plain) == "" {
		return q
	}
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}
