package objects

import (
	"errors"
	"fmt"
)

// The causes that an error of a Store may match. One that matches none may be about a single object or its name.
var (
	ErrTryAgain     = errors.New("the store is busy or unreachable: try again later")
	ErrNotPermitted = errors.New("the store does not permit it: check the key's permissions")
	ErrArchived     = errors.New("objects are in an archive class: thaw them with 'rclone backend restore " +
		"DESTINATION/tree -o priority=Bulk -o lifetime=DAYS', as in docs/runbook/restore-object-store.md, " +
		"and repeat the command")
	// ErrHung is the error of a call that was ended because it made no progress.
	ErrHung = fmt.Errorf("it made no progress, and was ended: %w", ErrTryAgain)
	// ErrPassing rarely concerns the name, but unlike ErrTryAgain it may concern one object only.
	ErrPassing = errors.New("the failure may pass")
	ErrBadName = errors.New("the store refuses the name")
	ErrDamaged = errors.New("the content is damaged")
	// ErrUndecryptable is damage of the stored object, and not just of one transfer.
	ErrUndecryptable = fmt.Errorf("%w: it cannot be decrypted", ErrDamaged)
)

// BadName is what the error of a Put or a Move matches if the store has said that it does not take this key.
type BadName string

func (BadName) Error() string { return ErrBadName.Error() }

// MayConcernName reports whether a failed write might succeed under another key.
func MayConcernName(err error) bool {
	return !IsInaccessible(err) && !errors.Is(err, ErrDamaged)
}

// IsInaccessible reports whether a failure says nothing about the objects' content, which may be intact.
func IsInaccessible(err error) bool {
	return errors.Is(err, ErrTryAgain) || errors.Is(err, ErrNotPermitted) || errors.Is(err, ErrArchived)
}

// ProvesLoss reports whether a failed download shows that the object is damaged, or cannot exist.
func ProvesLoss(err error) bool {
	return errors.Is(err, ErrUndecryptable) || errors.Is(err, ErrBadName)
}
