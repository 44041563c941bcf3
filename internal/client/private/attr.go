package private

import (
	"eggsfs/eggs"
	"eggsfs/internal/model/fileattr"
	"eggsfs/internal/model/inherit"
)

// Attr is the private part of client.Attr, which embeds it. Like Handle, it must export nothing.
type Attr struct {
	h      inherit.History
	anchor eggs.InodeID
	open   eggs.InodeID
	part   fileattr.PartialVersion
	log    bool
}

// NewAttr returns the Attr with a history.
func NewAttr(h inherit.History) Attr { return Attr{h: h} }

func (a *Attr) history() *inherit.History { return &a.h }

// History points to the history in a *client.Attr.
func History(a interface{ history() *inherit.History }) *inherit.History { return a.history() }

func (a *Attr) hiddenAnchor() *eggs.InodeID { return &a.anchor }

// HiddenAnchor points to the anchor that the view of a snapshot has removed from a *client.Attr.
func HiddenAnchor(a interface{ hiddenAnchor() *eggs.InodeID }) *eggs.InodeID { return a.hiddenAnchor() }

func (a *Attr) firstOfOpen() *eggs.InodeID { return &a.open }

// FirstOfOpen points to the value of fileattr.Open in a *client.Attr, which is 0 if the version has no such attribute.
func FirstOfOpen(a interface{ firstOfOpen() *eggs.InodeID }) *eggs.InodeID { return a.firstOfOpen() }

type hasPartial interface {
	partial() *fileattr.PartialVersion
}

func (a *Attr) partial() *fileattr.PartialVersion { return &a.part }

// Partial points to the value of fileattr.Partial in a *client.Attr.
func Partial(a hasPartial) *fileattr.PartialVersion { return a.partial() }

func (a *Attr) isLog() *bool { return &a.log }

// IsLog points to whether a *client.Attr has the attribute fileattr.Log.
func IsLog(a interface{ isLog() *bool }) *bool { return a.isLog() }
