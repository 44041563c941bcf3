package mirror

import (
	"errors"
	"fmt"
	"strings"

	"eggsfs/client"
	"eggsfs/eggs"
)

// fatalError is the cause of an error that lasts until an operator acts. Its text says how.
type fatalError string

func (e fatalError) Error() string { return string(e) }

func fatal(kind eggs.Kind, format string, args ...any) error {
	return &eggs.Error{Kind: kind, Err: fatalError(fmt.Sprintf(format, args...))}
}

// IsFatal reports whether repeating a call cannot help: another process has taken over, or an operator has to decide.
func IsFatal(err error) bool {
	_, ok := errors.AsType[fatalError](err)
	return ok || client.IsFenced(err)
}

// resyncAdvice ends the messages about a source that the replica has no base for.
const resyncAdvice = "The replica is unchanged. To keep it, run `eggs mirror promote`. To make it equal to this " +
	"source, run `eggs mirror run --resync`, which first saves it in a snapshot"

var errPromoting = fatal(eggs.Conflict, "the replica is being promoted: run `eggs mirror promote` again to finish that")

func fail(op string, err error) error {
	if err == nil {
		return nil
	}
	return &eggs.Error{Op: "mirror." + op, Err: err}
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
