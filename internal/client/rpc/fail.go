package rpc

import (
	"eggsfs/eggs"
)

// Fail adds an operation of the client and its subject to err, which may be nil.
func Fail(op string, inode eggs.InodeID, name string, err error) error {
	if err == nil {
		return nil
	}
	return &eggs.Error{Op: "client." + op, Inode: inode, Name: name, Err: err}
}
