package backlog

import (
	"context"

	"eggsfs/eggs"
)

// Level is a kind of call that reports losses. A report counts for later calls of its own and of lower levels only.
type Level uint8

// The levels.
const (
	Flush   Level = iota // its caller may be unable to pass the error on
	Fsync                // of any program
	Command              // "eggs sync"
)

// Caller is the user of a mount for whom a client changes or syncs something.
type Caller struct {
	UID       uint32
	CoWriters []uint32 // the other users whose writes a change contains

	// For a sync.
	Level      Level        // at least Fsync is assumed
	File       eggs.InodeID // a version whose loss fails the sync, whoever wrote it; may be 0
	WholeMount bool         // root is told of the losses of all users
}

// Users returns the users who are told if the caller's change is lost.
func (c Caller) Users() []uint32 { return append([]uint32{c.UID}, c.CoWriters...) }

type callerKey struct{}

// WithCaller returns a context for the calls of a user.
func WithCaller(ctx context.Context, c Caller) context.Context {
	return context.WithValue(ctx, callerKey{}, c)
}

// CallerOf returns the caller of a context. The default is root, so a program that names none is told of every loss.
func CallerOf(ctx context.Context) Caller {
	if c, ok := ctx.Value(callerKey{}).(Caller); ok {
		return c
	}
	return Caller{WholeMount: true}
}
