// Package errkind classifies errors by their eggs.Kind.
package errkind

import "eggsfs/eggs"

// IgnoreNotExist returns nil for Kind NotExist, and any other error as it is.
func IgnoreNotExist(err error) error {
	if eggs.KindOf(err) == eggs.NotExist {
		return nil
	}
	return err
}

// IsLoss reports whether the error of a read may concern only that file.
func IsLoss(err error) bool {
	kind := eggs.KindOf(err)
	return kind == eggs.IO || kind == eggs.Corrupt || kind == eggs.NotExist
}
