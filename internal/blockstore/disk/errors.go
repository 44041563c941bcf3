package disk

import (
	"errors"
	"fmt"
	"io/fs"
	"os"

	"golang.org/x/sys/unix"

	"eggsfs/eggs"
)

// faulty returns the error that a test wants for an operation.
func (f *Dir) faulty(op, name string) error {
	if f.fault == nil {
		return nil
	}
	return f.fault(op, name)
}

// wrap turns an error of the operating system into an *eggs.Error.
func wrap(op, name string, err error) error {
	kind := eggs.IO
	switch {
	case errors.Is(err, unix.ENOSPC), errors.Is(err, unix.EDQUOT):
		kind = eggs.NoSpace
	case errors.Is(err, fs.ErrNotExist):
		kind = eggs.NotExist
	case errors.Is(err, unix.EMFILE), errors.Is(err, unix.ENFILE), errors.Is(err, unix.ENOMEM):
		kind = eggs.Busy
	}
	if path, ok := errors.AsType[*fs.PathError](err); ok { // its path is in name already
		err = path.Err
	}
	return &eggs.Error{Op: op, Name: name, Kind: kind, Err: err}
}

// explainDenial replaces an error that is due to the owner of a disk's files, which is no fault of the drive.
func explainDenial(path string, err error) error {
	if !errors.Is(err, unix.EACCES) {
		return err
	}
	return &eggs.Error{Op: "disk.Open", Name: path, Kind: eggs.Permission, Err: fmt.Errorf(
		"the node's user must own it; run 'chown -R %d:%d %s', and restart the node", os.Geteuid(), os.Getegid(), path)}
}

// IsShortage reports whether err only says that space, memory or descriptors are short, which is no fault of the disk.
func IsShortage(err error) bool {
	kind := eggs.KindOf(err)
	return kind == eggs.NoSpace || kind == eggs.Busy
}
