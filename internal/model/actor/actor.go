// Package actor describes who makes a request: the key, host, user, program and job.
//
// The node that receives a request sets the key. All else is the client's claim, so actors are no audit log. Their
// texts come from users, and must be escaped wherever they are shown.
package actor

import (
	"context"
	"strings"

	"eggsfs/wire"
)

// The longest texts of an actor, in bytes. With them a message has at most MaxBytes.
const (
	maxHost    = 40
	maxProgram = 20 // the kernel's names have 15
	maxJob     = 46 // "pod/" and a UUID have 40
)

// MaxBytes bounds an encoded actor, which is stored beside each removed name.
const MaxBytes = 128

// Actor is the comparable form of wire.Actor. Zero fields are not known.
type Actor struct {
	Key     uint64 // the id of a key with a role; 0: the cluster key
	Host    string
	UID     uint32
	HasUID  bool
	Program string
	Job     string // a Slurm job, a pod, a systemd unit or an S3 account
}

// Wire returns the message of an actor. It shortens long texts, and replaces invalid UTF-8.
func (a Actor) Wire() *wire.Actor {
	m := &wire.Actor{
		Key: a.Key, Host: shorten(a.Host, maxHost),
		Program: shorten(a.Program, maxProgram), Job: shorten(a.Job, maxJob),
	}
	if a.HasUID {
		m.Uid = new(a.UID)
	}
	return m
}

// FromWire returns the actor of a message, which may be nil. FromWire(m).Wire() bounds the message of a peer.
func FromWire(m *wire.Actor) Actor {
	if m == nil {
		return Actor{}
	}
	return Actor{Key: m.Key, Host: m.Host, UID: m.GetUid(), HasUID: m.Uid != nil, Program: m.Program, Job: m.Job}
}

func shorten(text string, maxBytes int) string {
	text = strings.ToValidUTF8(text, "?")
	if len(text) <= maxBytes {
		return text
	}
	return strings.ToValidUTF8(text[:maxBytes], "")
}

// ContextKey is the key of a context's actor. A server that cannot wrap the contexts of its requests stores a
// func() Actor under it.
type ContextKey struct{}

// With returns a context whose requests a client makes for an actor, and not for its own process.
func With(ctx context.Context, a Actor) context.Context {
	return context.WithValue(ctx, ContextKey{}, a)
}

// From returns the actor of a context.
func From(ctx context.Context) (Actor, bool) {
	switch a := ctx.Value(ContextKey{}).(type) {
	case Actor:
		return a, true
	case func() Actor:
		return a(), true
	}
	return Actor{}, false
}
