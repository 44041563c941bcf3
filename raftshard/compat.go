package raftshard

import "eggsfs/wire"

// dropVolumeFields clears what replicas of protocol 14 ignore in a request. A leader of that protocol logs fields that
// it does not know, and all replicas must apply its entries alike.
func dropVolumeFields(r *wire.ShardRequest) {
	r.Confinement = nil
	for _, v := range r.Verbs {
		switch x := v.GetVerb().(type) {
		case *wire.Verb_CreateDirectory:
			x.CreateDirectory.Volume, x.CreateDirectory.Xattrs = 0, nil
		case *wire.Verb_LockDirectory:
			x.LockDirectory.Volume = 0
		case *wire.Verb_BeginLink:
			x.BeginLink.Volume = 0
		case *wire.Verb_MakeStub:
			x.MakeStub.Volume = 0
		}
	}
}

// firstDir returns FileRecord.FirstDir for a file that gets its first name in dir. Entries of protocol 16 store none.
func (a *apply) firstDir(dir uint64) uint64 {
	if a.entry.Version < wire.MirrorsVersion {
		return 0
	}
	return dir
}
