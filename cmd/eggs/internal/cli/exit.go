package cli

import (
	"errors"
	"fmt"

	"eggsfs/eggs"
	"eggsfs/internal/display"
)

// Exit codes, as in the help.
const (
	ExitOK          = 0
	ExitFailure     = 1
	ExitUsage       = 2
	ExitNotFound    = 3
	ExitUnreachable = 4
	ExitPermission  = 5
	ExitPartly      = 6
)

const ExitCodes = `Exit codes: 0 ok, 1 failure, 2 usage, 3 not found, 4 cluster unreachable or
timed out, 5 permission, 6 partly done.`

// UsageError is a mistake on the command line.
type UsageError struct{ error }

// helpError is a usage error together with the command line that prints the help of its command.
type helpError struct {
	error
	help string
}

// PartlyError holds the errors of some of many things. The others succeeded.
type PartlyError struct{ error }

// CodeError is an exit code of a command's own. Everything about it is printed already.
type CodeError struct{ code int }

func (e CodeError) Error() string { return "" }

// Usage marks an error as a mistake on the command line.
func Usage(err error) error { return UsageError{err} }

// Partly marks an error as that of only some of many things.
func Partly(err error) error { return PartlyError{err} }

// ExitWith returns an error that ends the program with an exit code, and prints nothing.
func ExitWith(code int) error { return CodeError{code} }

// WithHelp adds the command line that prints the help to a usage error without hints.
func WithHelp(err error, help string) error {
	if _, hinted := err.(hintedError); IsUsage(err) && !hinted {
		return helpError{err, help}
	}
	return err
}

// Report prints an error and returns its exit code.
func Report(err error) int {
	if err == nil {
		return ExitOK
	}
	if hinted, ok := err.(hintedError); ok {
		code := Report(hinted.error)
		for _, hint := range hinted.hints {
			fmt.Fprintln(display.Stderr, "eggs:", hint)
		}
		return code
	}
	if code, ok := errors.AsType[CodeError](err); ok {
		return code.code
	}
	if usage, ok := err.(helpError); ok {
		fmt.Fprintf(display.Stderr, "eggs: %s\nTry '%s'.\n", UserMessage(usage.error), usage.help)
		return ExitUsage
	}
	fmt.Fprintln(display.Stderr, "eggs:", UserMessage(err))
	return ExitCode(err)
}

func ExitCode(err error) int {
	var partly PartlyError
	switch {
	case IsUsage(err):
		return ExitUsage
	case errors.As(err, &partly):
		return ExitPartly
	}
	switch eggs.KindOf(err) {
	case eggs.NotExist:
		return ExitNotFound
	case eggs.Unavailable, eggs.Timeout, eggs.Indeterminate, eggs.NotLeader:
		return ExitUnreachable
	case eggs.Permission, eggs.WrongCluster, eggs.Version:
		return ExitPermission
	}
	return ExitFailure
}
