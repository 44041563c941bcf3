package raftshard

import (
	"fmt"

	"eggsfs/eggs"
	"eggsfs/internal/raft/statestore"
	"eggsfs/wire"
)

// usage is how much there is of current names, like wire.Usage.
type usage struct{ files, dirs, bytes uint64 }

func (u usage) plus(v usage) usage {
	return usage{u.files + v.files, u.dirs + v.dirs, u.bytes + v.bytes}
}

func (u usage) minus(v usage) usage {
	return usage{u.files - v.files, u.dirs - v.dirs, u.bytes - v.bytes}
}

// names returns what a quota of files counts.
func (u usage) names() uint64 { return u.files + u.dirs }

func (u usage) wire(stamp int64) *wire.Usage {
	return &wire.Usage{Files: u.files, Directories: u.dirs, Bytes: u.bytes, Stamp: stamp}
}

func usageOf(w *wire.Usage) usage { return usage{w.GetFiles(), w.GetDirectories(), w.GetBytes()} }

func (s *SubtreeRecord) usage() usage { return usage{s.Files, s.Directories, s.Bytes} }

// total returns what is in a directory and below it, as far as the directory knows.
func total(d *DirectoryRecord) usage {
	return usage{
		files: d.Entries - d.Directories + d.BelowFiles,
		dirs:  d.Directories + d.BelowDirectories, bytes: d.Bytes + d.BelowBytes,
	}
}

// below changes what a directory knows of what its subdirectories have.
func (d *DirectoryRecord) below(more, less usage) {
	u := usage{d.BelowFiles, d.BelowDirectories, d.BelowBytes}.plus(more).minus(less)
	d.BelowFiles, d.BelowDirectories, d.BelowBytes = u.files, u.dirs, u.bytes
}

// subtree returns what a directory knows of a subdirectory, or nil.
func subtree(r statestore.Reader, dir eggs.InodeID, child uint64) *SubtreeRecord {
	s, _ := load[SubtreeRecord](r, key2(tableSubtree, dir, child))
	return s
}

// addEdgeUsage counts a current edge that begins. A subdirectory's record begins with its edge. It has one already
// when the subdirectory gets another name in the same directory, as the old name ends after that.
func (a *apply) addEdgeUsage(p *dirEntry, e *EdgeRecord) {
	if !eggs.InodeID(e.Target).IsDir() {
		p.rec.Bytes += e.Size
		return
	}
	p.rec.Directories++
	s := subtree(a.tx, p.dir, e.Target)
	if s == nil {
		s = &SubtreeRecord{}
	}
	s.Names++
	a.tx.Set(key2(tableSubtree, p.dir, e.Target), encode(s))
}

// removeEdgeUsage counts a current edge that ends. A subdirectory's record ends with its last edge, so that a late
// report changes nothing.
func (a *apply) removeEdgeUsage(p *dirEntry, e *EdgeRecord) {
	if !eggs.InodeID(e.Target).IsDir() {
		p.rec.Bytes -= e.Size
		return
	}
	p.rec.Directories--
	s := subtree(a.tx, p.dir, e.Target)
	if s == nil {
		return // Check reports it, RecountUsage repairs it
	}
	if s.Names--; s.Names > 0 {
		a.tx.Set(key2(tableSubtree, p.dir, e.Target), encode(s))
		return
	}
	a.tx.Delete(key2(tableSubtree, p.dir, e.Target))
	p.rec.below(usage{}, s.usage())
}

// updateSubtree updates what a directory knows of a subdirectory, unless it has a report as new as this.
func (a *apply) updateSubtree(dir eggs.InodeID, d *DirectoryRecord, child uint64, u *wire.Usage) {
	if u.GetStamp() == 0 {
		return // a file, or a directory that never had anything
	}
	s := subtree(a.tx, dir, child)
	if s == nil || u.Stamp <= s.Stamp {
		return
	}
	d.below(usageOf(u), s.usage())
	s.Stamp, s.Files, s.Directories, s.Bytes = u.Stamp, u.Files, u.Directories, u.Bytes
	a.tx.Set(key2(tableSubtree, dir, child), encode(s))
	a.dirs.touch(a.tx, dir)
}

// noteChange marks a directory to be reported if this entry changed its total or its parent. One that was made in
// this entry is empty, as its parent assumes. The root and removed directories have no parent to report to. An anchor
// reports to its links.
func (a *apply) noteChange(s *slot[DirectoryRecord]) {
	hasLinks := s.rec != nil && s.rec.stubs() > 0 && a.placesLinks()
	switch d := s.rec; {
	case !s.dirty || d == nil:
	case d.Owner == 0 && !hasLinks:
		d.Changed = 0
	case s.stored && (d.Owner != s.was.owner || total(d) != s.was.total):
		d.Changed = int64(max(a.state.time, a.first))
	}
}

// weight returns the usage that an edge adds to a directory: itself, and what is below it.
func weight(target eggs.InodeID, below usage) usage {
	if target.IsDir() {
		return below.plus(usage{dirs: 1})
	}
	return usage{files: 1, bytes: below.bytes}
}

// edgeWeight returns the weight of a current edge to a file or to an empty directory, and nothing for nil.
func edgeWeight(e *EdgeRecord) usage {
	if e == nil {
		return usage{}
	}
	return weight(eggs.InodeID(e.Target), usage{bytes: e.Size})
}

// checkQuota fails if a change would take a directory over its own quota. A change that adds nothing is always
// allowed, also in a directory that is over its quota.
func (p *dirEntry) checkQuota(enters, leaves usage) error {
	d := p.rec
	if err := p.checkVolumeQuota(enters, leaves); err != nil || d.MaxBytes == 0 && d.MaxFiles == 0 {
		return err
	}
	u := total(d).plus(enters).minus(leaves)
	switch {
	case d.MaxBytes != 0 && enters.bytes > leaves.bytes && u.bytes > d.MaxBytes:
		return p.fail(eggs.Quota, fmt.Sprintf("there would be %d bytes; %d are allowed", u.bytes, d.MaxBytes))
	case d.MaxFiles != 0 && enters.names() > leaves.names() && u.names() > d.MaxFiles:
		return p.fail(eggs.Quota, fmt.Sprintf("there would be %d files; %d are allowed", u.names(), d.MaxFiles))
	}
	return nil
}

// reportUsage notes the usage of a subdirectory. It is no error if the directory is gone or the child has moved: the
// move marked the child as changed, so it is reported again.
func (a *apply) reportUsage(v *wire.ReportUsage) (*wire.Result, error) {
	id, d, err := a.dir(v.Dir)
	if err != nil {
		if eggs.KindOf(err) == eggs.NotExist {
			err = nil
		}
		return nil, err
	}
	a.updateSubtree(id, d, v.Child, v.Usage)
	return nil, nil
}

// usageReported removes a directory from the list of those to be reported, if it has not changed since its report.
func (a *apply) usageReported(v *wire.UsageReported) (*wire.Result, error) {
	id, d, err := a.dir(v.Dir)
	switch {
	case eggs.KindOf(err) == eggs.NotExist:
		return nil, nil
	case err != nil:
		return nil, err
	case d.Changed != 0 && d.Changed == v.Stamp:
		d.Changed = 0
		a.dirs.touch(a.tx, id)
	}
	return nil, nil
}

// recountUsage recounts a directory from its edges and from what its subdirectories reported, and marks it to be
// reported. It reads every edge, so it is for repairs only.
func (a *apply) recountUsage(v *wire.RecountUsage) (*wire.Result, error) {
	id, d, err := a.dir(v.Dir)
	if err != nil {
		return nil, err
	}
	var own, below usage
	names := map[uint64]uint32{} // of each subdirectory
	edges := key1(tableEdge, id)
	a.tx.Scan(edges, after(edges), false, func(_, v []byte) bool {
		var e EdgeRecord
		if e.UnmarshalVT(v) == nil {
			own = own.plus(edgeWeight(&e))
			if eggs.InodeID(e.Target).IsDir() {
				names[e.Target]++
			}
		}
		return true
	})
	known := map[uint64]*SubtreeRecord{}
	records := key1(tableSubtree, id)
	a.tx.Scan(records, after(records), false, func(k, v []byte) bool {
		s := &SubtreeRecord{}
		if s.UnmarshalVT(v) != nil {
			s = &SubtreeRecord{}
		}
		known[u64(k[9:])] = s
		return true
	})
	for child := range known {
		if names[child] == 0 {
			a.tx.Delete(key2(tableSubtree, id, child))
		}
	}
	for child, n := range names {
		s := known[child]
		if s == nil {
			s = &SubtreeRecord{}
		}
		s.Names = n
		below = below.plus(s.usage())
		a.tx.Set(key2(tableSubtree, id, child), encode(s))
	}
	d.Entries, d.Directories, d.Bytes = own.names(), own.dirs, own.bytes
	d.BelowFiles, d.BelowDirectories, d.BelowBytes = below.files, below.dirs, below.bytes
	a.recountRetained(id, d)
	if d.Owner != 0 {
		d.Changed = int64(a.now)
	}
	s := a.dirs.slot(a.tx, id)
	s.dirty = true
	_, s.was.unreported = a.tx.Get(key1(tableUnreported, id)) // whatever the record said
	_, s.was.nearLimit = a.tx.Get(key1(tableNearLimit, id))
	return nil, nil
}
