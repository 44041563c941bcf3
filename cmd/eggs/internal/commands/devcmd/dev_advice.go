package devcmd

import (
	"bufio"
	"errors"
	"io"
	"os"
	"regexp"
	"strconv"
	"strings"
	"time"

	"eggsfs/internal/display"
)

// devAdvicePoll is the pause between two reads of the mount's log: less than a user needs to switch terminals.
const devAdvicePoll = 200 * time.Millisecond

// logValue matches a value of slog's text format.
const logValue = `("(?:[^"\\]|\\.)*"|[^\s"]+)`

// adviceRecord matches a record of the mount's log that has a remedy, such as that of the first EROFS in a directory.
var adviceRecord = regexp.MustCompile(
	`^time=\S+ level=\S+ msg=` + logValue + ` path=` + logValue + ` fix=` + logValue + `\n`)

// mountAdvice is a problem with a file, and the command that solves it.
type mountAdvice struct{ problem, path, fix string }

// adviceReader follows the log of a mount. With a pipe instead of the file, a blocked terminal would stall the mount.
type adviceReader struct {
	log    string
	offset int64 // in bytes, of the first line that has not been read to its end
}

// read reports the advice that was logged since the last call.
func (r *adviceReader) read(report func(mountAdvice)) error {
	f, err := os.Open(r.log)
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	if info.Size() < r.offset { // the log was truncated
		r.offset = 0
	}
	lines := bufio.NewReader(io.NewSectionReader(f, r.offset, info.Size()-r.offset))
	for {
		line, err := lines.ReadString('\n')
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		r.offset += int64(len(line))
		if m := adviceRecord.FindStringSubmatch(line); m != nil {
			report(mountAdvice{
				problem: unquoteLogValue(m[1]), path: unquoteLogValue(m[2]), fix: unquoteLogValue(m[3]),
			})
		}
	}
}

func unquoteLogValue(value string) string {
	if text, err := strconv.Unquote(value); err == nil {
		return text
	}
	return value
}

// relayAdvice prints the mount's new advice, with commands that reach this cluster.
func (d *devCluster) relayAdvice(r *adviceReader) error {
	return r.read(func(a mountAdvice) {
		if arguments, ok := strings.CutPrefix(a.fix, "eggs "); ok {
			a.fix = d.command() + " " + arguments
		}
		d.o.Say("")
		d.o.Say("%s", a.problem)
		d.o.Say("  file          %s", display.ShellWord(a.path))
		d.o.Say("  remedy        %s", a.fix)
	})
}
