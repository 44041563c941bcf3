package cli

import (
	"errors"
	"fmt"
	"strings"
	"syscall"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/fspath"
	"eggsfs/eggs"
	"eggsfs/internal/client/rpc"
	"eggsfs/internal/display"
)

// PathKinds are the kinds of errors that are about a path. A user reads them in a few words. Errors about the cluster
// are printed with every object and cause.
var PathKinds = map[eggs.Kind]bool{
	eggs.NotExist: true, eggs.Exist: true, eggs.NotDir: true, eggs.IsDir: true, eggs.NotEmpty: true,
	eggs.NameTooLong: true, eggs.Invalid: true, eggs.ReadOnly: true, eggs.CrossDir: true, eggs.Loop: true,
	eggs.Conflict: true, eggs.Quota: true, eggs.Permission: true, eggs.NoSpace: true,
}

// IsUsage reports whether an error is a mistake on the command line.
func IsUsage(err error) bool {
	return errors.As(err, new(UsageError)) || errors.As(err, new(fspath.SyntaxError))
}

// ErrorAt adds the path of the command line that an error is about. A usage error stays as it is.
func ErrorAt(p string, err error) error {
	if IsUsage(err) {
		return err
	}
	return fspath.ErrorAt(p, err)
}

// AllOf joins the errors of n things. It returns a PartlyError if some of them succeeded.
func AllOf(n int, failed []error) error {
	err := errors.Join(failed...)
	if len(failed) > 0 && len(failed) < n {
		return PartlyError{err}
	}
	return err
}

// plainError is an error whose text says all that a user has to know.
type plainError struct {
	text  string
	cause error
}

func (e plainError) Error() string { return e.text }
func (e plainError) Unwrap() error { return e.cause }

// Plain returns an error with the given text and the kind of its cause.
func Plain(text string, cause error) error { return plainError{text, cause} }

// NoAnswer is the error for a cluster of which no node is ready. It names the cause at each address.
func NoAnswer(cluster string, err error) error {
	if each, ok := errors.AsType[*rpc.NotReadyError](err); ok {
		return plainError{each.Error() + "\nAre all nodes running? --cluster names other addresses.", err}
	}
	const format = "no node answers at %s (%v): is it running there? --cluster names others"
	return plainError{fmt.Sprintf(format, cluster, display.RootCause(err)), err}
}

// isNodeMissing reports whether connecting has failed because a node does not run, and not because one is slow.
func isNodeMissing(err error) bool {
	if each, ok := errors.AsType[*rpc.NotReadyError](err); ok {
		return each.IsNodeMissing()
	}
	return errors.Is(err, syscall.ECONNREFUSED)
}

// WithAdvice replaces the details of an error by what to do about it.
func WithAdvice(err error, advice string) error {
	return &eggs.Error{Op: "eggs", Name: PathOf(err), Kind: eggs.KindOf(err), Err: errors.New(advice)}
}

// PathOf returns the first path that an error names.
func PathOf(err error) string {
	for ; err != nil; err = errors.Unwrap(err) {
		if e, ok := err.(*eggs.Error); ok && strings.HasPrefix(e.Name, "/") {
			return e.Name
		}
	}
	return ""
}

// UserMessage is the text of an error for a user: the path, what is wrong with it and, if known, why or what to do.
func UserMessage(err error) string {
	if partly, ok := err.(PartlyError); ok {
		err = partly.error
	}
	if many, ok := err.(interface{ Unwrap() []error }); ok {
		var lines []string
		for _, e := range many.Unwrap() {
			lines = append(lines, UserMessage(e))
		}
		return strings.Join(lines, "\n")
	}
	kind, p := eggs.KindOf(err), PathOf(err)
	if errors.Is(err, client.ErrSnapshotRemoved) && p != "" {
		return Quoted(p) + ": " + client.ErrSnapshotRemoved.Error()
	}
	if _, ok := err.(*eggs.Error); !ok || !PathKinds[kind] || p == "" && kind != eggs.NoSpace {
		return display.ErrorText(err)
	}
	why := CauseText(err, kind)
	switch {
	case p == "":
		return strings.TrimSuffix(kind.String()+": "+why, ": ")
	case why == "":
		return Quoted(p) + ": " + kind.String()
	case kind == eggs.Conflict || kind == eggs.Loop: // the kind's own words add nothing
		return Quoted(p) + ": " + why
	}
	return Quoted(p) + ": " + kind.String() + ": " + why
}

// CauseText returns what an error of some kind says beyond its operations and objects, or "".
func CauseText(err error, kind eggs.Kind) (why string) {
	for e := errors.Unwrap(err); e != nil && why == ""; e = errors.Unwrap(e) {
		switch e.(type) {
		case *eggs.Error, eggs.Kind:
		default:
			why = strings.TrimPrefix(display.ErrorText(e), kind.String()+": ") // a node's text may repeat the kind
		}
	}
	return why
}
