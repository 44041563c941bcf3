// Package bigtree writes the metadata of millions of files in bulk, for tests of scale.
//
// Package loader adds trees to a stopped cluster, and Shard makes a single large shard. The blocks of the files are
// never written. The records pass all checks, and look older than any snapshot. Tests add links, moved files and
// deleted trees through a client.
package bigtree

import (
	"cmp"
	"fmt"
	"slices"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// created is the time of all that is generated: September 2020.
const created = 1_600_000_000e9

// Tree describes the directories d0, d1 … below an empty one, with files in the last level.
type Tree struct {
	Top, Volume eggs.InodeID
	Fanouts     []int // subdirectories on each level
	Files       int   // in each directory of the last level
}

// Of returns a tree of about so many files, 50 in a directory.
func Of(top, volume eggs.InodeID, files int) Tree {
	const perDir, fanout = 50, 20
	t, dirs := Tree{Top: top, Volume: volume, Files: perDir}, files/perDir
	for ; dirs > fanout && dirs%fanout == 0; dirs /= fanout {
		t.Fanouts = append(t.Fanouts, fanout)
	}
	t.Fanouts = append([]int{dirs}, t.Fanouts...)
	return t
}

// Name returns the name of a directory's file i.
func Name(i int) string { return fmt.Sprintf("file%08d", i) }

// span is the content of a file.
type span struct {
	size   uint64
	parity eggs.Parity
}

// dir is a planned directory. It has either files or subdirectories.
type dir struct {
	id, parent, volume          uint64 // parent is 0 for a top
	first, children, files      int    // first is the index of its first subdirectory
	allFiles, allDirs, allBytes uint64
}

// Plan is all that is generated.
type Plan struct {
	spans []span             // the files of a directory take them in turn
	disks [][]*wire.DiskFact // the files of a shard take these lists in turn, and a disk for each block

	dirs    []dir // by id
	byShard [eggs.Shards][]*dir
}

// build plans the directories, with ids from the coordinator's state.
func (p *Plan) build(trees []Tree, state *wire.CdcState) {
	trees = slices.SortedFunc(slices.Values(trees), func(a, b Tree) int { return cmp.Compare(a.Top, b.Top) })
	for _, t := range trees {
		p.dirs = append(p.dirs, dir{id: uint64(t.Top), volume: uint64(t.Volume)})
	}
	for i, t := range trees {
		p.expand(i, t.Fanouts, t.Files, state)
	}
	for i := range p.dirs {
		shard := eggs.ShardOf(p.dirs[i].id)
		p.byShard[shard] = append(p.byShard[shard], &p.dirs[i])
	}
}

func (p *Plan) expand(at int, fanouts []int, files int, state *wire.CdcState) {
	d := p.dirs[at]
	if len(fanouts) == 0 {
		d.files, d.allFiles = files, uint64(files)
	} else {
		d.first, d.children = len(p.dirs), fanouts[0]
	}
	for i := range d.files {
		d.allBytes += p.spans[i%len(p.spans)].size
	}
	for range d.children {
		id := eggs.MakeInodeID(eggs.KindDirectory, state.NextDirectory)
		p.dirs = append(p.dirs, dir{id: uint64(id), parent: d.id, volume: d.volume})
		state.NextDirectory++
		state.Directories++
	}
	for i := range d.children {
		p.expand(d.first+i, fanouts[1:], files, state)
		c := p.dirs[d.first+i]
		d.allFiles, d.allDirs, d.allBytes = d.allFiles+c.allFiles, d.allDirs+c.allDirs+1, d.allBytes+c.allBytes
	}
	p.dirs[at] = d
}
