package sim

import (
	"eggsfs/cdc"
	"eggsfs/eggs"
	"eggsfs/internal/model/auth"
	"eggsfs/raftshard"
	"eggsfs/wire"
)

// inspect checks what must hold at every instant.
func (w *World) inspect() {
	owners := map[uint64]uint64{}
	for _, g := range w.all() {
		if g.agree(); w.over() {
			return
		}
		r := g.now()
		if g.id == eggs.CDCGroup {
			w.report(g.id, cdc.Check(r))
			continue
		}
		w.report(g.id, raftshard.Check(r, eggs.ShardID(g.id)))
		w.checkBlocks(r, eggs.ShardID(g.id))
		w.checkMemory(g.id, r)
		each(r, 'd', func(k, v []byte) { owners[u64(k[1:])] = record[raftshard.DirectoryRecord](v).Owner })
	}
	w.inspectLinks()
	for dir := range owners {
		at := dir
		for range len(owners) {
			if at = owners[at]; at == dir {
				w.fault(9, "directory %x lies in itself", dir)
				return
			}
		}
	}
}

func (w *World) report(g eggs.GroupID, faults []*wire.Fault) {
	for _, f := range faults {
		w.fault(int(f.Invariant), "group %v: %s", g, f.Text)
	}
}

// checkBlocks checks that certified blocks are on their disks (21), and that disks have no other blocks (24) than
// those whose erase the shard has recorded as deferred.
func (w *World) checkBlocks(r keys, shard eggs.ShardID) {
	known := leasedBlocks(r, shard)
	eachDeferredErase(r, func(b eggs.BlockID) { known[b] = true })
	w.eachSpan(r, func(s storedSpan) {
		lost := 0
		for _, l := range s.locations {
			for _, b := range l.Blocks {
				id, disk := eggs.BlockID(b.Id), eggs.DiskID(b.Disk)
				known[id] = true
				switch {
				case w.retired(disk):
					lost++
				case s.state == wire.SpanState_CLEAN &&
					!w.disk(disk).has(auth.BlockCert{Block: id, Size: l.Stripes * l.CellSize, CRC: b.Crc}):
					w.fault(21, "block %v of file %v is certified, and disk %v does not have it", id, s.file, disk)
				}
			}
			if lost > int(l.P) && s.state == wire.SpanState_CLEAN && l.P > 0 {
				w.fault(26, "file %v has lost %d blocks of a span with %d to spare", s.file, lost, l.P)
			}
		}
	})
	if len(known) == 0 {
		return
	}
	for _, d := range w.disks {
		if w.retired(d.id) {
			continue
		}
		d.mu.Lock()
		for id := range d.blocks {
			if id.Shard() == shard && !known[id] {
				w.fault(24, "disk %v has block %v, which is in no span", d.id, id)
			}
		}
		d.mu.Unlock()
	}
}

// purgeEvery is how often a shard forgets the answers to steps of finished transactions.
const purgeEvery = 128

// checkMemory checks that no answer is kept that nobody can ask for (34).
func (w *World) checkMemory(g eggs.GroupID, r keys) {
	if state, ok := r.Get([]byte{'M'}); ok {
		oldest := u64(state[24:]) / purgeEvery * purgeEvery
		each(r, 'x', func(k, _ []byte) {
			if t := u64(k[1:]); t < oldest {
				w.fault(34, "group %v remembers a step of transaction %d; all below %d have ended", g, t, oldest)
			}
		})
	}
	w.checkSessions(g, r, 'S')
}

func (w *World) checkSessions(g eggs.GroupID, r keys, prefix byte) {
	lowest := map[uint64]uint64{}
	each(r, prefix, func(k, v []byte) {
		if k[1] == 's' {
			lowest[u64(k[2:])] = u64(v[16:])
		}
	})
	each(r, prefix, func(k, _ []byte) {
		if k[1] != 'a' {
			return
		}
		session, sequence := u64(k[2:]), u64(k[10:])
		if l, ok := lowest[session]; !ok || sequence < l {
			w.fault(34, "group %v remembers answer %d of session %x, which wants %d and later", g, sequence, session, l)
		}
	})
}
