package private

import (
	"context"

	"eggsfs/eggs"
	"eggsfs/internal/model/inherit"
	"eggsfs/wire"
)

// Attr is the private part of client.Attr, which embeds it. Like Handle, it must export nothing.
type Attr struct{ h inherit.History }

// NewAttr returns the Attr with a history.
func NewAttr(h inherit.History) Attr { return Attr{h} }

func (a *Attr) history() *inherit.History { return &a.h }

// History points to the history in a *client.Attr.
func History(a interface{ history() *inherit.History }) *inherit.History { return a.history() }

type ifCurrentKey struct{}

// WithIfCurrent returns a context with which changes of attributes have the condition wire.IfCurrent.
func WithIfCurrent(ctx context.Context, formerSuccessor eggs.InodeID) context.Context {
	return context.WithValue(ctx, ifCurrentKey{}, &wire.IfCurrent{FormerSuccessor: uint64(formerSuccessor)})
}

// IfCurrent returns the condition of a context, or nil.
func IfCurrent(ctx context.Context) *wire.IfCurrent {
	condition, _ := ctx.Value(ifCurrentKey{}).(*wire.IfCurrent)
	return condition
}
