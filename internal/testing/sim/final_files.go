package sim

import (
	"fmt"
	"slices"
	"strings"

	"eggsfs/eggs"
	"eggsfs/internal/maintenance/clusterfacts"
	"eggsfs/raftshard"
)

// storedFile is a file as the shards have it.
type storedFile struct {
	id    eggs.InodeID
	size  uint64
	at    []place
	spans []writtenSpan
}

// checkFinalFiles compares the files of filesClient with what the shards have.
func (w *World) checkFinalFiles() {
	all := map[uint64]*storedFile{} // by token
	byID := map[uint64]*storedFile{}
	for _, g := range w.all() {
		if g.id == eggs.CDCGroup {
			continue
		}
		r := g.now()
		each(r, 'd', func(k, v []byte) { w.checkMayExist(u64(k[1:]), record[raftshard.DirectoryRecord](v).Uid) })
		each(r, 'f', func(k, v []byte) {
			rec, id := record[raftshard.FileRecord](v), u64(k[1:])
			if rec.Nameless || rec.Stub != nil { // a frozen stub has the token of a version
				return
			}
			w.checkMayExist(id, rec.Uid)
			f := &storedFile{id: eggs.InodeID(id), size: rec.Size, spans: storedSpans(r, id, rec.Size)}
			if other := all[uint64(rec.Uid)]; other != nil && rec.Uid != 0 {
				w.fault(34, "files %v and %v are of one request", other.id, f.id)
			}
			all[uint64(rec.Uid)], byID[id] = f, f
		})
		w.eachSpan(r, func(s storedSpan) {
			if _, linked := r.Get(fileKey('f', uint64(s.file))); linked {
				w.checkPlacement(s)
			}
		})
	}
	for _, g := range w.all() {
		if g.id == eggs.CDCGroup {
			continue
		}
		r := g.now()
		each(r, 'e', func(k, v []byte) {
			if f := byID[record[raftshard.EdgeRecord](v).Target]; f != nil {
				f.at = append(f.at, place{eggs.InodeID(u64(k[1:])), string(k[17:])})
			}
		})
	}
	for _, f := range w.files {
		w.checkFinalFile(f, all[f.token])
	}
}

// checkMayExist fails for an inode whose creation was refused, or whose writer died before it had a name (27, 39).
func (w *World) checkMayExist(id uint64, token uint32) {
	if token != 0 && !w.mayExist[uint64(token)] {
		w.fault(39, "%v is there, and whoever would have made it was refused or has died", eggs.InodeID(id))
	}
}

// checkPlacement checks where the blocks of a span are, after migration had time: none on a disk that is leaving (43),
// no more in a failure domain than necessary (19), and as many as the policy wants (48).
func (w *World) checkPlacement(s storedSpan) {
	var disks []eggs.DiskID
	leaving := clusterfacts.LeavingDisks(w.nodes[0].facts())
	for _, b := range s.blocks() {
		disk := eggs.DiskID(b.Disk)
		if disks = append(disks, disk); leaving[disk] != clusterfacts.Stays {
			w.fault(43, "file %v has a block on disk %v still, which is %v", s.file, disk, leaving[disk])
		}
	}
	if want := (eggs.Parity{D: uint8(s.rec.WantD), P: uint8(s.rec.WantP)}); want.D > 0 && w.canPlace(want.Blocks()) {
		w.fault(48, "file %v has a span of %d blocks still, whose policy wants %v", s.file, len(disks), want)
	}
	if w.crowded(disks, w.nodes[0].clusterMap(), nil) {
		w.fault(19, "file %v is on disks %v still, though there are other failure domains", s.file, disks)
	}
}

// checkFinalFile checks that an acknowledged file is there (31) as it was written (18), and that nothing is collected
// that the policy keeps (40), or that programs on mounts may still read.
func (w *World) checkFinalFile(f *file, is *storedFile) {
	sure := len(f.at) == 1 && !f.absent
	kept := w.keepsAll && len(f.at) == 0
	if f.changed && w.clockLeaps { // its time may be over
		kept = false
	} else if f.changed && !f.restored {
		kept = true
	}
	switch {
	case is == nil && (sure || kept && !w.seed.hasSnapshots()): // those runs purge
		w.fault(31, "file %d, last at %v, is gone", f.token, f)
		return
	case is == nil:
		return
	case len(is.at) > 1:
		w.fault(6, "file %d has the names %v", f.token, is.at)
	case len(is.at) == 1 && !slices.Contains(f.at, is.at[0]), len(is.at) == 0 && !f.absent:
		w.fault(31, "file %d should be %v, and is at %v", f.token, f, is.at)
	}
	if len(is.spans) != len(f.spans) {
		w.fault(18, "file %d has %d spans, not %d", f.token, len(is.spans), len(f.spans))
		return
	}
	for i, s := range is.spans {
		if s.size != f.spans[i].size || s.crc != f.spans[i].crc {
			w.fault(18, "file %d: span %d has other bytes than were written", f.token, i)
		}
	}
}

func (f *file) String() string {
	var where []string
	for _, p := range f.at {
		where = append(where, fmt.Sprintf("%v %q", p.dir, p.name))
	}
	if f.absent {
		where = append(where, "nowhere")
	}
	return strings.Join(where, " or ")
}
