package fspath

import (
	"errors"
	"io/fs"
	"os"
	"path"
	"strings"

	"eggsfs/eggs"
	"eggsfs/internal/display"
)

// SyntaxError is the error for a path that can't be valid, whatever the file system has. It is a usage error.
type SyntaxError struct{ error }

func (e SyntaxError) Unwrap() error { return e.error }

// RelativeError is the cause of the SyntaxError for a relative path.
type RelativeError struct{ Path string }

func (e RelativeError) Error() string {
	return display.Quote(e.Path) + ": paths are absolute in the file system, as /data/x, or relative on a mount"
}

// ErrorAt adds the path of the command line that an error is about.
func ErrorAt(p string, err error) error {
	if _, syntax := errors.AsType[SyntaxError](err); err == nil || syntax {
		return err
	}
	if _, cause := splitPathError(err); cause != nil {
		if e, ok := cause.(*eggs.Error); ok && strings.HasPrefix(e.Name, "/") {
			return e // it is about another path, such as a directory on the way
		}
		err = cause
	}
	return &eggs.Error{Op: "eggs", Name: p, Err: err}
}

// ErrorFromFS is ErrorAt with the path that an error of package eggsfs names. It returns other errors as they are.
func ErrorFromFS(err error) error {
	if name, cause := splitPathError(err); cause != nil {
		return ErrorAt(path.Join("/", name), err)
	}
	return err
}

// splitPathError returns the name and the cause of an error of package eggsfs. The cause is nil for other errors, such
// as those of local files.
func splitPathError(err error) (name string, cause error) {
	switch e := err.(type) {
	case *fs.PathError:
		name, cause = e.Path, e.Err
	case *os.LinkError:
		name, cause = e.New, e.Err
	}
	if eggs.KindOf(cause) == eggs.Other {
		return "", nil
	}
	return name, cause
}

// UnlessGone returns nil for the error of a file or directory that was removed during a walk.
func UnlessGone(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
