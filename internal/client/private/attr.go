package private

import (
	"eggsfs/internal/model/inherit"
)

// Attr is the private part of client.Attr, which embeds it. Like Handle, it must export nothing.
type Attr struct{ h inherit.History }

// NewAttr returns the Attr with a history.
func NewAttr(h inherit.History) Attr { return Attr{h} }

func (a *Attr) history() *inherit.History { return &a.h }

// History points to the history in a *client.Attr.
func History(a interface{ history() *inherit.History }) *inherit.History { return a.history() }
