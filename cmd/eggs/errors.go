package main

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

// pathKinds are the kinds of errors that are about a path. A user reads them in a few words. Errors about the cluster
// are printed with every object and cause.
var pathKinds = map[eggs.Kind]bool{
	eggs.NotExist: true, eggs.Exist: true, eggs.NotDir: true, eggs.IsDir: true, eggs.NotEmpty: true,
	eggs.NameTooLong: true, eggs.Invalid: true, eggs.ReadOnly: true, eggs.CrossDir: true, eggs.Loop: true,
	eggs.Conflict: true, eggs.Quota: true, eggs.Permission: true, eggs.NoSpace: true,
}

// isUsage reports whether an error is a mistake on the command line.
func isUsage(err error) bool {
	return errors.As(err, new(usageError)) || errors.As(err, new(fspath.SyntaxError))
}

// errorAt adds the path of the command line that an error is about. A usage error stays as it is.
func errorAt(p string, err error) error {
	if isUsage(err) {
		return err
	}
	return fspath.ErrorAt(p, err)
}

// allOf joins the errors of n things. It returns a partlyError if some of them succeeded.
func allOf(n int, failed []error) error {
	err := errors.Join(failed...)
	if len(failed) > 0 && len(failed) < n {
		return partlyError{err}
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

// noAnswer is the error for a cluster of which no node is ready. It names the cause at each address.
func noAnswer(cluster string, err error) error {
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

// withAdvice replaces the details of an error by what to do about it.
func withAdvice(err error, advice string) error {
	return &eggs.Error{Op: "eggs", Name: pathOf(err), Kind: eggs.KindOf(err), Err: errors.New(advice)}
}

// pathOf returns the first path that an error names.
func pathOf(err error) string {
	for ; err != nil; err = errors.Unwrap(err) {
		if e, ok := err.(*eggs.Error); ok && strings.HasPrefix(e.Name, "/") {
			return e.Name
		}
	}
	return ""
}

// userMessage is the text of an error for a user: the path, what is wrong with it and, if known, why or what to do.
func userMessage(err error) string {
	if partly, ok := err.(partlyError); ok {
		err = partly.error
	}
	if many, ok := err.(interface{ Unwrap() []error }); ok {
		var lines []string
		for _, e := range many.Unwrap() {
			lines = append(lines, userMessage(e))
		}
		return strings.Join(lines, "\n")
	}
	kind, p := eggs.KindOf(err), pathOf(err)
	if errors.Is(err, client.ErrSnapshotRemoved) && p != "" {
		return quoted(p) + ": " + client.ErrSnapshotRemoved.Error()
	}
	if _, ok := err.(*eggs.Error); !ok || !pathKinds[kind] || p == "" && kind != eggs.NoSpace {
		return display.ErrorText(err)
	}
	why := causeText(err, kind)
	switch {
	case p == "":
		return strings.TrimSuffix(kind.String()+": "+why, ": ")
	case why == "":
		return quoted(p) + ": " + kind.String()
	case kind == eggs.Conflict || kind == eggs.Loop: // the kind's own words add nothing
		return quoted(p) + ": " + why
	}
	return quoted(p) + ": " + kind.String() + ": " + why
}

// causeText returns what an error of some kind says beyond its operations and objects, or "".
func causeText(err error, kind eggs.Kind) (why string) {
	for e := errors.Unwrap(err); e != nil && why == ""; e = errors.Unwrap(e) {
		switch e.(type) {
		case *eggs.Error, eggs.Kind:
		default:
			why = strings.TrimPrefix(display.ErrorText(e), kind.String()+": ") // a node's text may repeat the kind
		}
	}
	return why
}
