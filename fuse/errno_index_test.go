package fuse

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"eggsfs/internal/testing/require"
)

// The manual's index has each errno that the mount's source names, with the text that programs print.
func TestErrorIndex(t *testing.T) {
	index, err := os.ReadFile("../docs/errors.md")
	require.NoError(t, err)
	texts := map[string]string{"EOPNOTSUPP": unix.EOPNOTSUPP.Error()} // ENOTSUP has the same number
	for errno := range syscall.Errno(256) {
		texts[unix.ErrnoName(errno)] = errno.Error()
	}
	own, _ := filepath.Glob("*.go")
	semantics, _ := filepath.Glob("../internal/mount/vfs/*.go")
	named, use := map[string]string{}, regexp.MustCompile(`\b(?:gofuse|syscall|unix)\.(E[A-Z0-9]+)\b`)
	for _, file := range append(own, semantics...) {
		if strings.HasSuffix(file, "_test.go") {
			continue
		}
		source, err := os.ReadFile(file)
		require.NoError(t, err)
		for _, m := range use.FindAllSubmatch(source, -1) {
			named[string(m[1])] = file
		}
	}
	if named["EROFS"] == "" || named["EDEADLK"] == "" {
		t.Fatalf("the search has missed a package: %v", named)
	}
	for name, file := range named {
		if !regexp.MustCompile(`(?i:` + regexp.QuoteMeta(texts[name]) + `).*\b` + name + `\b`).Match(index) {
			t.Errorf("docs/errors.md lacks %s (%q), which %s names", name, texts[name], file)
		}
	}
}
