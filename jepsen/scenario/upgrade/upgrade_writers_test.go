//go:build upgrade

package upgrade

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"eggsfs/internal/testing/require"
	"eggsfs/jepsen/scenario"
)

// partBytes is what a mount writes at a time: more than is stored inline, and not a multiple of the page size.
const partBytes = 70_001

func partOf(letter string) string { return strings.Repeat(letter, partBytes) }

// writerPair is two mounts that have one file open for writing. The first opens and writes first.
type writerPair struct {
	*peers
	mounts   [2]peer
	reversed bool // the second closes first
}

// writeTogether has two mounts write files together, in each order of closes.
func (p *peers) writeTogether(first, second peer) {
	changeable, writeOnce := p.mkdirChangeable(), p.mkdir(p.current[0])
	for _, reversed := range []bool{false, true} {
		w, name := writerPair{p, [2]peer{first, second}, reversed}, fmt.Sprintf("/%t-", reversed)
		w.writeParts(changeable+name+"parts", os.O_WRONLY)
		w.writeParts(changeable+name+"rdwr-parts", os.O_RDWR)
		w.appendLines(changeable + name + "log")
		w.replace(changeable + name + "copy")
		w.replace(writeOnce + name + "write-once-copy")
	}
}

// write opens the file on both mounts, calls each for both descriptors, and closes them.
func (w writerPair) write(path string, flags int, each func(i int, f *os.File) (int, error)) {
	w.t.Helper()
	var files []*os.File
	for _, m := range w.mounts {
		f, err := os.OpenFile(m.Dir+path, flags|os.O_CREATE, 0o644)
		require.NoError(w.t, err)
		defer f.Close()
		files = append(files, f)
	}
	for i, f := range files {
		_, err := each(i, f)
		require.NoError(w.t, err)
	}
	if w.reversed {
		slices.Reverse(files)
	}
	require.NoError(w.t, errors.Join(files[0].Close(), files[1].Close()))
}

// writeParts writes disjoint parts of a new file, and then overwrites them.
func (w writerPair) writeParts(path string, flags int) {
	for _, parts := range [][2]string{{partOf("a"), partOf("b")}, {partOf("c"), partOf("d")}} {
		w.write(path, flags, func(i int, f *os.File) (int, error) {
			return f.WriteAt([]byte(parts[i]), int64(i)*partBytes)
		})
		w.expectOneOf(path, parts[0]+parts[1])
	}
}

// appendLines appends to a log that both mounts create, and then to the existing log.
func (w writerPair) appendLines(path string) {
	log := ""
	for _, lines := range [][2]string{{"a\n", "bb\n"}, {"ccc\n", "d\n"}} {
		w.write(path, os.O_WRONLY|os.O_APPEND, func(i int, f *os.File) (int, error) { return f.WriteString(lines[i]) })
		log = w.expectOneOf(path, log+lines[0]+lines[1], log+lines[1]+lines[0])
	}
}

// replace overwrites a file from both mounts with the calls of cp(1), and then with two concurrent cp.
func (w writerPair) replace(path string) {
	require.NoError(w.t, os.WriteFile(w.mounts[0].Dir+path, []byte("old"), 0o644))
	for _, copies := range [][2]string{{partOf("a") + "long", partOf("b")}, {partOf("c"), partOf("d") + "long"}} {
		w.write(path, os.O_WRONLY|os.O_TRUNC, func(i int, f *os.File) (int, error) { return f.WriteString(copies[i]) })
		w.expectOneOf(path, copies[:]...)
	}
	local, copies := w.t.TempDir(), []string{strings.Repeat(partOf("e"), 5), partOf("f")}
	for i, content := range copies {
		require.NoError(w.t, os.WriteFile(fmt.Sprint(local, "/", i), []byte(content), 0o644))
	}
	scenario.Sh(w.t, "cd %s; cp 0 %s & cp 1 %s; wait $!", local, w.mounts[0].Dir+path, w.mounts[1].Dir+path)
	w.expectOneOf(path, copies...)
}

// expectOneOf checks that all mounts read the same one of the allowed contents, and returns it.
func (w writerPair) expectOneOf(path string, allowed ...string) (content string) {
	w.t.Helper()
	for _, m := range w.all {
		got, err := os.ReadFile(m.Dir + path)
		require.NoError(w.t, err)
		content = string(got)
		if !slices.Contains(allowed, content) {
			w.t.Errorf("after %q and %q wrote %s, mount %q reads %d wrong bytes, in runs of %.40q",
				w.mounts[0].name, w.mounts[1].name, path, m.name, len(got), slices.Compact(got))
		}
		allowed = []string{content}
	}
	return content
}
