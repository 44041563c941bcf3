package display

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"

	"eggsfs/eggs"
	"eggsfs/internal/errkind"
)

// Stderr is standard error, filtered as by NewWriter.
var Stderr io.Writer = stderr{}

type stderr struct{}

func (stderr) Write(p []byte) (int, error) { return NewWriter(os.Stderr).Write(p) }

var (
	// goName matches the Op of an eggs.Error that names a Go function, such as "client.Open".
	goName = regexp.MustCompile(`^[a-z0-9]+\.[A-Za-z]\w*$`)
	// goNameInText matches the same in an error that was converted to text. It lists the packages, because file names
	// have the same form.
	goNameInText = regexp.MustCompile(`\b(auth|backup|blockd|cdc|client|disk|eggs|eggsfs|erasure|filecache|fsck|fuse|` +
		`gc|gossip|lease|node|raftgroup|raftlog|raftshard|repair|safety|statestore|wire)\.[A-Z]\w*: `)
)

// ErrorText returns the message of an error for a user: objects, kinds and causes, each once, without the names of the
// Go functions that the error passed through. Names are quoted as by Quote. Joined errors get a line each.
func ErrorText(err error) string {
	switch e := err.(type) {
	case *eggs.Error:
		return chainText(e)
	case *fs.PathError:
		return e.Op + " " + Quote(e.Path) + ": " + ErrorText(e.Err)
	case *os.LinkError:
		return e.Op + " " + Quote(e.Old) + " " + Quote(e.New) + ": " + ErrorText(e.Err)
	}
	switch err {
	case context.Canceled:
		return "interrupted"
	case context.DeadlineExceeded:
		return eggs.Timeout.String()
	}
	text, causes := err.Error(), []error{errors.Unwrap(err)}
	if joined, ok := err.(interface{ Unwrap() []error }); ok {
		causes = joined.Unwrap()
	}
	var b strings.Builder
	for _, cause := range causes {
		if cause == nil {
			continue
		}
		if before, after, found := strings.Cut(text, cause.Error()); found {
			b.WriteString(goNameInText.ReplaceAllString(before, "") + ErrorText(cause))
			text = after
		}
	}
	return b.String() + goNameInText.ReplaceAllString(text, "")
}

// chainText is ErrorText for nested values of eggs.Error.
func chainText(first *eggs.Error) string {
	var parts []string
	add := func(part string) {
		if part != "" && !slices.Contains(parts, part) {
			parts = append(parts, part)
		}
	}
	kind := "" // the last one that was added
	for err := error(first); err != nil; {
		e, ok := err.(*eggs.Error)
		if !ok {
			// A node sends the cause as text, which may repeat the kind.
			add(strings.TrimPrefix(ErrorText(err), kind))
			break
		}
		for op := range strings.SplitSeq(e.Op, ": ") { // an error from a node has several
			add(operation(op))
		}
		add(object(e))
		if e.Kind != eggs.Other {
			add(e.Kind.String())
			kind = e.Kind.String() + ": "
		}
		for _, d := range e.Disks {
			add("disk " + d.String())
		}
		err = e.Err
	}
	if len(parts) == 0 {
		return first.Error()
	}
	return strings.Join(parts, ": ")
}

// operation returns an Op without the program's name, which the caller prints, and "" for a Go name.
func operation(op string) string {
	if goName.MatchString(op) {
		return ""
	}
	if program, verb, _ := strings.Cut(op, " "); strings.HasPrefix(program, "eggs") {
		return verb
	}
	return op
}

// object returns the name that an error is about, or else its inode.
func object(e *eggs.Error) string {
	switch quoted := Quote(e.Name); {
	case quoted != e.Name:
		return quoted
	case e.Name != "":
		return `"` + e.Name + `"`
	case e.Inode != 0:
		return fmt.Sprint("inode ", e.Inode)
	}
	return ""
}

// RootCause returns the innermost error of a chain.
func RootCause(err error) error {
	for errors.Unwrap(err) != nil {
		err = errors.Unwrap(err)
	}
	return err
}

// Failure says in one line why a connection to an address has failed: the peer's reason, or that there was no answer.
func Failure(addr string, err error) string {
	cause := Line(ErrorText(RootCause(err)))
	if errkind.IsSilence(err) {
		return fmt.Sprintf("%s does not answer (%s)", addr, cause)
	}
	return addr + ": " + cause
}
