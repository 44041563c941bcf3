package raftshard

import (
	"slices"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// dirTimeOf returns the directory that a verb changes, and its field for the time that write-behind has reported. The
// field is nil if the verb has none.
func dirTimeOf(v *wire.Verb) (dir uint64, reported *int64) {
	switch {
	case v.GetLinkFile() != nil:
		return v.GetLinkFile().Dir, &v.GetLinkFile().DirTime
	case v.GetUnlink() != nil:
		return v.GetUnlink().Dir, &v.GetUnlink().DirTime
	case v.GetRename() != nil:
		return v.GetRename().Dir, &v.GetRename().DirTime
	case eggs.InodeID(v.GetSetAttr().GetId()).IsDir():
		return v.GetSetAttr().Id, &v.GetSetAttr().Ctime
	}
	return 0, nil
}

// withoutObservedTimes returns the request without the reported times of directories that other clients may have read
// since its holder lost its lease. Those clients notice a change only if it advances the times.
func (c *leaseChange) withoutObservedTimes(r *wire.ShardRequest) *wire.ShardRequest {
	observed := func(v *wire.Verb) bool {
		dir, reported := dirTimeOf(v)
		return reported != nil && *reported != 0 && !c.table.Unobserved(c.holder, dir)
	}
	if !slices.ContainsFunc(r.Verbs, observed) {
		return r
	}
	clone := &wire.ShardRequest{}
	if clone.UnmarshalVT(encode(r)) != nil {
		panic("raftshard: a request does not decode its own encoding")
	}
	for _, v := range clone.Verbs {
		if _, reported := dirTimeOf(v); observed(v) {
			*reported = 0
		}
	}
	return clone
}
