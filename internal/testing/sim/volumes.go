package sim

import (
	"cmp"
	"fmt"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/raftshard"
	"eggsfs/wire"
)

// volumeModel describes the volumes of a run. One seed in three has two, which last until everything is removed.
// World.mu guards its maps.
type volumeModel struct {
	roots    []eggs.InodeID
	dirs     map[eggs.InodeID][]eggs.InodeID // by volume, 0 for none: made by dirsClient, for all to work in
	confined map[uint64]eggs.InodeID         // by the name of a client
}

func newVolumeModel() volumeModel {
	return volumeModel{dirs: map[eggs.InodeID][]eggs.InodeID{0: {eggs.Root}}, confined: map[uint64]eggs.InodeID{}}
}

// volumePrefix begins the name of each volume, and no other.
const volumePrefix = "volume "

func (c *actor) setUpVolumes() {
	if !c.w.seed.one(3, 'V') {
		return
	}
	for _, name := range []string{volumePrefix + "a", volumePrefix + "b"} {
		a, err := c.MakeVolume(c.w.ctx, eggs.Root, name, client.CreateOptions{}, nil)
		c.checkError("make volume", err)
		c.w.volumes.roots = append(c.w.volumes.roots, a.ID)
		c.w.volumes.dirs[a.ID] = []eggs.InodeID{a.ID}
	}
}

// settleIn makes the client work in volume number n, if the run has one. Its key may be confined to it.
func (c *actor) settleIn(n int, confined bool) {
	if n >= len(c.w.volumes.roots) {
		return
	}
	if c.home = c.w.volumes.roots[n]; confined {
		c.w.mu.Lock()
		defer c.w.mu.Unlock()
		c.w.volumes.confined[c.id] = c.home
	}
}

// strayDir is anyDir, but sometimes in any volume or outside. Only a copy by an unconfined client may succeed there.
func (c *actor) strayDir() eggs.InodeID {
	if len(c.w.volumes.roots) == 0 || c.to(5) > 0 {
		return c.anyDir()
	}
	return c.dirOf(pick(c.stream, append([]eggs.InodeID{0}, c.w.volumes.roots...)))
}

// strayPlace is newPlace in a strayDir.
func (c *actor) strayPlace() place { return c.placeIn(c.strayDir()) }

// makeOrRemoveVolume does that to a further volume of the client's own, which stays empty.
func (c *actor) makeOrRemoveVolume() {
	if c.w.confinedTo(c.id) != 0 {
		return
	}
	name, token := fmt.Sprint(volumePrefix, c.id), c.token()
	_, err := c.MakeVolume(c.w.ctx, eggs.Root, name, client.CreateOptions{UID: uint32(token)}, nil)
	if c.noteCreate(token, err); eggs.KindOf(err) == eggs.Exist {
		err = c.RemoveVolume(c.w.ctx, eggs.Root, name)
	}
	c.checkError("make or remove volume", err)
}

func (w *World) confinedTo(client uint64) eggs.InodeID {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.volumes.confined[client]
}

// confine returns a request as a node passes it on. At times a volume has exceeded all its limits, so that a request
// and its repetition may differ in that.
func (w *World) confine(l message) wire.Message {
	volume := w.confinedTo(l.from)
	if volume == 0 {
		return l.body
	}
	w.confined.Add(1)
	full := w.faultsOn() && w.seed.one(10, 'Q', uint64(volume), uint64(w.now()/(100*time.Millisecond)))
	c := &wire.Confinement{Volume: uint64(volume), OverBytes: full, OverFiles: full, OverStored: full}
	switch m := l.body.(type) { // the sender keeps the original
	case *wire.ShardRequest:
		body, _ := m.MarshalVT()
		r := record[wire.ShardRequest](body)
		r.Confinement = c
		return r
	case *wire.ShardQuery:
		body, _ := m.MarshalVT()
		q := record[wire.ShardQuery](body)
		q.Confinement = c
		return q
	case *wire.CdcRequest:
		body, _ := m.MarshalVT()
		r := record[wire.CdcRequest](body)
		r.Confinement = c
		return r
	}
	return l.body
}

// checkVolumes checks that an entry has not changed the volume of an inode (58) and, if it is confined, no inode of
// another volume (60). It must be called before the store commits the entry.
func (r *replica) checkVolumes(request *wire.ShardRequest) {
	only := request.GetConfinement().GetVolume()
	if steps := request.GetSteps(); len(steps) == 1 {
		only = steps[0].Confinement.GetVolume()
	}
	for _, was := range r.store.undo {
		now, _ := r.store.Get(was.key)
		before, holder := volumeIn(was.key, was.value)
		after, _ := volumeIn(was.key, now)
		if volume := cmp.Or(before, after); was.value != nil && now != nil && before != after && was.key[0] != 't' {
			r.g.w.fault(58, "entry %d of group %v moves %s to another volume", r.applied, r.g.id, printKey(was.key))
		} else if isInode(was.key) && only != 0 && volume != only && !holder {
			r.g.w.fault(60, "entry %d of group %v changes %s of volume %x: %v", r.applied, r.g.id, printKey(was.key),
				volume, request)
		}
	}
}

func isInode(key []byte) bool { return key[0] == 'd' || key[0] == 'f' || key[0] == 't' }

// volumeIn returns the volume of a record, if that is an inode, and whether other files share its spans.
func volumeIn(key, value []byte) (volume uint64, holder bool) {
	var f *raftshard.FileRecord
	switch key[0] {
	case 'd':
		return record[raftshard.DirectoryRecord](value).Volume, false
	case 'f':
		f = record[raftshard.FileRecord](value)
	case 't':
		f = record[raftshard.TransientRecord](value).File
	}
	return f.GetVolume(), f.GetReferences() > 0
}
