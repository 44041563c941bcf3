// Package history describes the versions of a name as users see them, for the command line and for mounts. It sends no
// requests and checks no permissions.
package history

import (
	"cmp"
	"iter"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/model/actor"
)

// The states of a version. The help of "eggs snapshots" defines them.
const (
	Current    = "current"
	Replaced   = "replaced"
	Deleted    = "deleted"
	Unfinished = "unfinished"
	Elsewhere  = "elsewhere"
)

// Item is one version. Mounts send it as JSON to commands of other releases, so fields can only be added.
type Item struct {
	Name      []byte // need not be UTF-8
	State     string
	Target    eggs.InodeID
	Size      int64 `json:",omitzero"`
	From      eggs.Time
	To        eggs.Time       `json:",omitzero"` // 0: it is current
	KeptUntil eggs.Time       `json:",omitzero"`
	KeptLast  bool            `json:",omitzero"` // for longer, as one of the newest versions
	Lock      eggs.ObjectLock `json:",omitzero"`
	Actor     *actor.Actor    `json:",omitzero"`
	MovedAway bool            `json:",omitzero"` // a directory that was removed only later, so not by Actor

	// Only mounts set these.
	KeyName      string `json:",omitzero"` // of Actor
	Announcement bool   `json:",omitzero"` // the empty first version of a changeable file
}

// LastInstant returns the latest time at which an old version had its name.
func (i Item) LastInstant() eggs.Time { return i.To - 1 }

// Of yields the items for the versions of one name, oldest first. It omits the current one unless that is asked for.
func Of(versions []client.Version, current bool) iter.Seq2[Item, client.Version] {
	return func(yield func(Item, client.Version) bool) {
		since := eggs.Time(0) // of a version that goes on after unfinished ones
		for i, v := range versions {
			if client.Continues(versions, i) {
				since = cmp.Or(since, v.From)
				continue
			}
			item := itemOf(v, versions[i+1:])
			if !v.Unfinished() {
				item.From, since = cmp.Or(since, v.From), 0
			}
			omitted := v.To == 0 && !current
			collected := v.Shared && v.Attr == nil
			if !omitted && !collected && !yield(item, v) {
				return
			}
		}
	}
}

func itemOf(v client.Version, later []client.Version) Item {
	item := Item{
		Name: []byte(v.Name), State: Deleted, Target: v.Target, From: v.From, To: v.To,
		KeptUntil: v.Until, KeptLast: v.Last, Lock: v.ObjectLock,
	}
	if v.Attr != nil {
		item.Size = v.Attr.Size
		item.MovedAway = v.Removed() && v.Attr.LastTime != v.From
	}
	if v.Actor != nil {
		item.Actor = new(actor.FromWire(v.Actor))
	}
	switch {
	case v.To == 0:
		item.State = Current
	case v.Unfinished():
		item.State = Unfinished
	case !v.Owned && !v.Shared && !v.Removed():
		item.State = Elsewhere
	case len(later) > 0 && later[0].From == v.To:
		item.State = Replaced
	}
	return item
}
