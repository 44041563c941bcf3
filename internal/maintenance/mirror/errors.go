package mirror

import (
	"errors"
	"fmt"
	"strings"

	"eggsfs/eggs"
	"eggsfs/internal/client/mirrors"
	"eggsfs/internal/display"
)

// fatalError is an error that lasts until an operator acts. Its text says how, and omits the name of its kind: "does
// not exist" after the replica's path would mislead.
type fatalError struct {
	kind eggs.Kind
	text string
}

func (e fatalError) Error() string { return e.text }

func (e fatalError) Unwrap() error { return e.kind }

func fatal(kind eggs.Kind, format string, args ...any) error {
	return fatalError{kind, fmt.Sprintf(format, args...)}
}

// IsFatal reports whether repeating a call cannot help: another process has taken over, or an operator has to decide.
func IsFatal(err error) bool {
	_, ok := errors.AsType[fatalError](err)
	return ok || mirrors.IsFenced(err)
}

// resyncAdvice ends the messages about a source that the replica has no base for.
const resyncAdvice = "The replica is unchanged. To keep it, run `eggs mirror promote VOLUME`. " +
	"To make it equal to this source, run `eggs mirror run --resync VOLUME --source-key-file FILE`, " +
	"which first saves it in a snapshot"

var errPromoting = fatal(eggs.Conflict, "the replica is being promoted: run `eggs mirror promote VOLUME` again to "+
	"finish that")

func fail(op string, err error) error {
	if err == nil {
		return nil
	}
	return &eggs.Error{Op: "mirror." + op, Err: err}
}

// fileError is the failure of one file. Its text has the path in place of the names and inode ids of its cause.
type fileError struct {
	path  string
	cause error
}

func (e fileError) Error() string { return fmt.Sprintf("%q: %s", "/"+e.path, causeText(e.cause)) }

func (e fileError) Unwrap() error { return e.cause }

// causeText returns the first line of a user's message for an error about a file, without naming that file. Further
// lines are about single blocks.
func causeText(err error) string {
	text, _, _ := strings.Cut(display.ErrorText(withoutObjects(err)), "\n")
	return text
}

func withoutObjects(err error) error {
	e, ok := errors.AsType[*eggs.Error](err)
	if !ok || e.Error() != err.Error() { // a wrapper has added words, so this is no longer about the file itself
		return err
	}
	return &eggs.Error{Kind: e.Kind, Err: withoutObjects(e.Err)}
}

// maxExamples is how many paths a message names.
const maxExamples = 10

// examples counts items, and keeps the first ones for a message.
type examples struct {
	count int
	first []string
}

func (e *examples) add(format string, args ...any) {
	if e.count++; e.count <= maxExamples {
		e.first = append(e.first, fmt.Sprintf(format, args...))
	}
}

func (e *examples) String() string {
	text := strings.Join(e.first, ", ")
	if more := e.count - len(e.first); more > 0 {
		text += fmt.Sprintf(", and %d more", more)
	}
	return text
}
