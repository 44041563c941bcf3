package fuse

import (
	"sync"
	"sync/atomic"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/model/load"
)

// meterOf returns the meter in which a mount counts its requests for "eggs top".
func meterOf(c client.API) *load.Meter {
	if live, ok := c.(interface{ TakeMeter() *load.Meter }); ok {
		return live.TakeMeter()
	}
	return load.NewMeter() // such a client sends no reports
}

// loadKey says for whom a request counts. Writeback names no user, and counts for the handle's opener.
func (f *fileSystem) loadKey(in *gofuse.InHeader, o order) load.Key {
	anonymous := in.Pid == 0 || o.writesBack != 0
	if s := o.scopes[0]; anonymous && s.kind == handleOf {
		if opener := f.handles.get(s.id).opener; opener != nil {
			return *opener
		}
	}
	return load.Key{Actor: f.actors.Of(in.Pid, in.Uid), Volume: f.volumes.of(f.inode(in.NodeId))}
}

// inheritVolume gives a reply's node the volume of the request's directory. An unpublished file's attributes have none.
func (f *fileSystem) inheritVolume(r *request, out *gofuse.EntryOut) {
	if out.NodeId != 0 {
		f.volumes.note(f.inode(out.NodeId), r.load.Volume)
	}
}

// setOpener records for whom a handle was opened. It ignores an unknown handle.
func (t *handles) setOpener(fh uint64, opener load.Key) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if h, ok := t.open[fh]; ok {
		h.opener = &opener
		t.open[fh] = h
	}
}

// nodeVolumes knows the volumes of the kernel's nodes, as in load.Key.
type nodeVolumes struct {
	root atomic.Uint64 // that of the mount's root, once the kernel has its attributes

	mu     sync.RWMutex
	others map[eggs.InodeID]eggs.InodeID // only nodes in other volumes, until the kernel forgets them
}

// noteRoot records the volume in the attributes of the mount's root.
func (v *nodeVolumes) noteRoot(volume eggs.InodeID) { v.root.Store(uint64(load.VolumeOf(volume))) }

// note records the volume of a node that the kernel has looked up. It ignores 0.
func (v *nodeVolumes) note(id, volume eggs.InodeID) {
	if volume == 0 || uint64(volume) == v.root.Load() {
		return
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.others == nil {
		v.others = map[eggs.InodeID]eggs.InodeID{}
	}
	v.others[id] = volume
}

// forget drops a node. In the rare case that the kernel keeps some of its lookups, the next one records it again.
func (v *nodeVolumes) forget(id eggs.InodeID) {
	v.mu.Lock()
	defer v.mu.Unlock()
	delete(v.others, id)
}

func (v *nodeVolumes) of(id eggs.InodeID) eggs.InodeID {
	v.mu.RLock()
	defer v.mu.RUnlock()
	if volume, ok := v.others[id]; ok {
		return volume
	}
	return eggs.InodeID(v.root.Load())
}
