package fuse

import (
	"bufio"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"os/exec"
	"strings"

	"eggsfs/internal/testing/needs"
)

// strangerScript reads each path that it is given, and keeps it open until it gets an empty line. It reads the last few
// of these descriptors again. Its parent exits, since the descendants of a writer see unpublished content.
const strangerScript = `
import os, sys, zlib
if os.fork(): os._exit(0)
def describe(f):
    f.seek(0)
    return "%d bytes %08x" % (os.fstat(f.fileno()).st_size, zlib.crc32(f.read()))
held = []
for line in sys.stdin:
    try:
        changed = ["; %s has become %s" % (was, describe(f)) for f, was in held[-4:] if describe(f) != was]
        size, f = os.stat(line[:-1]).st_size, open(line[:-1], "rb", 0)
        held.append((f, describe(f)))
        print("size %d, %s%s" % (size, held[-1][1], "".join(changed)), flush=True)
    except OSError as e:
        while held: held.pop()[0].close()
        print(e, flush=True)
`

// stranger is a reader that is not related to the test's process.
type stranger struct {
	r       *testMount
	paths   io.Writer
	answers *bufio.Reader
}

func startStranger(r *testMount) *stranger {
	needs.Programs(r, "python3")
	stdin, paths, err := os.Pipe()
	r.ok(err)
	answers, stdout, err := os.Pipe()
	r.ok(err)
	c := exec.Command("python3", "-S", "-c", strangerScript)
	c.Stdin, c.Stdout = stdin, stdout
	r.ok(c.Run())
	stdin.Close()
	stdout.Close()
	r.Cleanup(func() {
		paths.Close()
		_, _ = io.Copy(io.Discard, answers) // until it has exited
		answers.Close()
	})
	return &stranger{r, paths, bufio.NewReader(answers)}
}

func (s *stranger) ask(path string) string {
	fmt.Fprintln(s.paths, path)
	answer, err := s.answers.ReadString('\n')
	s.r.ok(err)
	return strings.TrimSpace(answer)
}

// wholeAnswer is the stranger's answer for a file with some content.
func wholeAnswer(content []byte) string {
	return fmt.Sprintf("size %d, %[1]d bytes %08x", len(content), crc32.ChecksumIEEE(content))
}

// compareAsStranger is rule 5 of wholeRun. An empty file is filled under the inode of its readers.
func (r *sharedRun) compareAsStranger(m int, name string) {
	if content, _ := os.ReadFile(r.at(onDisk, name)); len(content) > 0 {
		r.expect(m, "another program reads "+name, r.stranger.ask(r.at(m, name)), wholeAnswer(content))
	}
}
