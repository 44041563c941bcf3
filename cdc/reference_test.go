package cdc

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"eggsfs/eggs"
)

// reference is the namespace as a client must see it, in plain maps. Each operation is one function that does all of
// it or nothing. It is written from POSIX and from what doc.go says of refusals, not from the code. A directory is
// live when it has a name.
type reference struct {
	names     map[entryName]uint64
	snapshots map[uint64]entryName // files that only snapshots have, and by which name
	gone      map[uint64]bool      // directories that were removed
	left      map[uint64]bool      // directories that something has left, or was replaced in
	volumes   map[uint64]uint64    // by directory; they never change, so clones share them
	only      uint64               // the volume to which the present operation is confined
}

type entryName struct {
	dir  uint64
	name string
}

// answer is what a client learns. If there are several reasons to refuse a request, the cluster may give any of them.
type answer struct {
	id, replaced uint64
	no           []eggs.Kind // none: it was done
}

// allows reports whether another answer is right where a is.
func (a answer) allows(got answer) bool {
	if a.no == nil || got.no == nil {
		return a.no == nil && got.no == nil && a.id == got.id && a.replaced == got.replaced
	}
	return slices.Contains(a.no, got.no[0])
}

func refuse(no ...eggs.Kind) answer { return answer{no: no} }

func newReference() *reference {
	return &reference{
		names: map[entryName]uint64{}, snapshots: map[uint64]entryName{}, gone: map[uint64]bool{}, left: map[uint64]bool{},
		volumes: map[uint64]uint64{},
	}
}

func (m *reference) clone() *reference {
	return &reference{maps.Clone(m.names), maps.Clone(m.snapshots), maps.Clone(m.gone), maps.Clone(m.left), m.volumes, 0}
}

func isDir(id uint64) bool { return eggs.InodeID(id).IsDir() }

func (m *reference) isVolume(id uint64) bool { return id != 0 && m.volumes[id] == id }

func (m *reference) hides(dir uint64) bool { return m.only != 0 && m.volumes[dir] != m.only }

// above finds what a directory lies in.
func (m *reference) above(dir uint64) (parent uint64, lives bool) {
	for p, target := range m.names {
		if target == dir {
			return p.dir, true
		}
	}
	return 0, dir == root
}

func (m *reference) full(dir uint64) bool {
	for p := range m.names {
		if p.dir == dir {
			return true
		}
	}
	return false
}

// enter says why nothing can be changed in a directory. A removed one is known for a while.
func (m *reference) enter(dirs ...uint64) (no []eggs.Kind) {
	for _, dir := range dirs {
		if _, lives := m.above(dir); !lives || m.hides(dir) {
			no = append(no, eggs.NotExist)
		}
		if m.volumes[dir] != m.volumes[dirs[0]] && m.only == 0 {
			no = append(no, eggs.CrossDir)
		}
		if m.gone[dir] {
			no = append(no, eggs.ReadOnly)
		}
	}
	return no
}

// drop ends a name. A directory is removed then, and a file becomes a snapshot.
func (m *reference) drop(p entryName) (target uint64) {
	if target = m.names[p]; target == 0 {
		return 0
	}
	delete(m.names, p)
	m.left[p.dir] = true
	if isDir(target) {
		m.gone[target] = true
	} else {
		m.snapshots[target] = p
	}
	return target
}

// make gives a new inode a name that is free.
func (m *reference) make(p entryName, id uint64) answer {
	no := m.enter(p.dir)
	if m.names[p] != 0 {
		no = append(no, eggs.Exist)
	}
	if no == nil {
		m.names[p], m.volumes[id] = id, m.volumes[p.dir]
	}
	return answer{id, 0, no}
}

func (m *reference) makeVolume(p entryName, id uint64) answer {
	if m.volumes[p.dir] != 0 {
		return refuse(append(m.enter(p.dir), eggs.Invalid)...)
	}
	a := m.make(p, id)
	if a.no == nil {
		m.volumes[id] = id
	}
	return a
}

// removeVolume is rmdir for the root of a volume.
func (m *reference) removeVolume(p entryName, target uint64) answer {
	if _, lives := m.above(target); !lives || !m.isVolume(target) {
		return refuse(eggs.Invalid, eggs.NotExist, eggs.ReadOnly, eggs.Conflict)
	}
	return m.rmdir(p, target, true)
}

// link gives a new file a name that is free, or another file's.
func (m *reference) link(p entryName, id uint64) answer {
	no := m.enter(p.dir)
	if isDir(m.names[p]) {
		no = append(no, eggs.IsDir)
	}
	if no == nil {
		m.drop(p)
		m.names[p] = id
	}
	return answer{id, 0, no}
}

func (m *reference) unlink(p entryName) answer {
	switch no := m.enter(p.dir); {
	case no != nil:
		return refuse(no...)
	case m.names[p] == 0:
		return refuse(eggs.NotExist)
	case isDir(m.names[p]):
		return refuse(eggs.IsDir)
	}
	return answer{id: m.drop(p)}
}

// rmdir removes the directory target, or with 0 whatever directory is there.
func (m *reference) rmdir(p entryName, target uint64, volume bool) answer {
	there := m.names[p]
	switch no := m.enter(p.dir); {
	case no != nil:
		return refuse(no...)
	case there == 0:
		return refuse(eggs.NotExist)
	case target != 0 && target != there:
		return refuse(eggs.Conflict)
	case !isDir(there):
		return refuse(eggs.NotDir)
	case m.isVolume(there) && !volume:
		return refuse(eggs.Permission)
	case m.full(there):
		return refuse(eggs.NotEmpty)
	}
	return answer{id: m.drop(p)}
}

// rename is rename(2), of target, or with 0 of what is there.
func (m *reference) rename(from, to entryName, target uint64, keep bool) answer {
	no := m.enter(from.dir, to.dir)
	what, there := m.names[from], m.names[to]
	if what == 0 {
		no = append(no, eggs.NotExist)
	}
	target = cmp.Or(target, what)
	if target != what {
		no = append(no, eggs.Conflict)
	}
	for dir := to.dir; dir != 0 && isDir(target); dir, _ = m.above(dir) {
		if dir == target || m.gone[dir] { // what was removed is known for a while, also where it was
			no = append(no, eggs.Loop)
		}
	}
	switch {
	case there == 0 || from == to:
	case keep:
		no = append(no, eggs.Exist)
	case isDir(target) && !isDir(there):
		no = append(no, eggs.NotDir)
	case isDir(target) && m.isVolume(there):
		no = append(no, eggs.Permission)
	case isDir(target) && m.full(there):
		no = append(no, eggs.NotEmpty)
	case !isDir(target) && isDir(there):
		no = append(no, eggs.IsDir)
	}
	if no != nil {
		return refuse(no...)
	}
	if from == to {
		return answer{id: what}
	}
	replaced := m.drop(to)
	delete(m.names, from)
	m.left[from.dir] = true
	m.names[to] = what
	return answer{id: what, replaced: replaced}
}

// resurrect brings a removed directory back.
func (m *reference) resurrect(target uint64, p entryName) answer {
	no := m.enter(p.dir)
	if m.names[p] != 0 {
		no = append(no, eggs.Exist)
	}
	if _, lives := m.above(target); lives {
		no = append(no, eggs.Conflict)
		for at := p.dir; at != 0; at, _ = m.above(at) {
			if at == target {
				no = append(no, eggs.Loop)
			}
		}
	} else if !m.gone[target] {
		no = append(no, eggs.NotExist)
	}
	if m.hides(target) {
		no = append(no, eggs.NotExist)
	} else if m.isVolume(target) || m.volumes[target] != m.volumes[p.dir] {
		no = append(no, eggs.CrossDir)
	}
	if no == nil {
		delete(m.gone, target)
		m.names[p] = target
	}
	return answer{target, 0, no}
}

// undelete gives a snapshot's file a name in the directory that had it.
func (m *reference) undelete(file uint64, from entryName, to string) answer {
	p := entryName{from.dir, to}
	no := m.enter(p.dir)
	if m.snapshots[file] != from {
		no = append(no, eggs.NotExist, eggs.Conflict)
	}
	if m.names[p] != 0 {
		no = append(no, eggs.Exist)
	}
	if no == nil {
		delete(m.snapshots, file)
		m.names[p] = file
	}
	return answer{file, 0, no}
}

// forget is a hard unlink: it ends a snapshot's file.
func (m *reference) forget(file uint64, from entryName) answer {
	if m.snapshots[file] != from {
		return refuse(eggs.NotExist, eggs.Conflict)
	}
	delete(m.snapshots, file)
	return answer{id: file}
}

// collect ends a removed directory, if it has no snapshots.
func (m *reference) collect(dir uint64) answer {
	_, lives := m.above(dir)
	switch {
	case lives:
		return refuse(eggs.Conflict)
	case !m.gone[dir]:
		return refuse(eggs.NotExist)
	case m.left[dir]:
		return refuse(eggs.NotEmpty)
	}
	delete(m.gone, dir)
	return answer{}
}

// dump prints all that there is, with an inode as no says.
func (m *reference) dump(no func(uint64) string) string {
	var lines []string
	for p, target := range m.names {
		lines = append(lines, fmt.Sprintf("%s/%s is %s", no(p.dir), p.name, no(target)))
	}
	for file, p := range m.snapshots {
		lines = append(lines, fmt.Sprintf("%s/%s was %s", no(p.dir), p.name, no(file)))
	}
	for dir := range m.gone {
		lines = append(lines, no(dir)+" was removed")
	}
	slices.Sort(lines)
	return strings.Join(lines, "\n")
}

// seenBy reads from the shards' keys what the reference must be.
func seenBy(now *namespace) *reference {
	m := newReference()
	for dir, d := range now.dirs {
		if d.removed {
			m.gone[dir] = true
		}
		for name, e := range d.edges {
			m.names[entryName{dir, name}] = e.target
		}
		for _, p := range d.snapshots {
			if p.owned {
				m.snapshots[p.target] = entryName{dir, p.name}
			}
		}
	}
	return m
}
