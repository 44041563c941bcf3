package raftshard

import (
	"slices"
	"sync"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// maxBad is how many bad blocks a shard remembers. The scrubber finds the others again.
const maxBad = 10_000

// badBlocks has the blocks that readers reported as missing or wrong. It is a hint for repair: only this node has it,
// in memory.
type badBlocks struct {
	mu    sync.Mutex
	known map[wireBlock]bool
	list  []*wire.BadBlock
}

type wireBlock struct{ disk, block uint64 }

func (b *badBlocks) add(blocks []*wire.BadBlock) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, x := range blocks {
		k := wireBlock{x.GetDisk(), x.GetBlock()}
		if b.known[k] || len(b.list) >= maxBad {
			continue
		}
		if b.known == nil {
			b.known = make(map[wireBlock]bool)
		}
		b.known[k] = true
		b.list = append(b.list, x)
	}
}

// Reported returns the number of bad blocks that TakeBad would return.
func (s *Shard) Reported() uint64 {
	s.bad.mu.Lock()
	defer s.bad.mu.Unlock()
	return uint64(len(s.bad.list))
}

// TakeBad returns the bad blocks that were reported to this node, and forgets them.
func (s *Shard) TakeBad() []*wire.BadBlock { return s.bad.take() }

func (b *badBlocks) take() []*wire.BadBlock {
	b.mu.Lock()
	defer b.mu.Unlock()
	list := b.list
	b.list, b.known = nil, nil
	return list
}

// reportBad remembers the bad blocks that a reader found in files of this shard.
func (a *query) reportBad(v *wire.ReportBad) error {
	var here []*wire.BadBlock
	for _, b := range v.GetBlocks() {
		id := eggs.InodeID(b.GetFile())
		if f := readCovered(a.r, id); f.exists() && a.sees(f.Volume) {
			here = append(here, b)
		}
	}
	a.s.bad.add(here)
	return nil
}

// listFiles lists linked files by id, or all covered ones.
func (a *query) listFiles(v *wire.ListFiles) error {
	out, limit := &wire.Files{End: true}, listLimit(v.GetLimit())
	a.r.Scan(key1(tableFile, v.GetAfter()+1), []byte{tableFile + 1}, false, func(k, val []byte) bool {
		if f := (&FileRecord{}); f.UnmarshalVT(val) == nil && f.isStub() { // callers ask for the spans of each file
			return true
		}
		if out.End = len(out.Ids) < limit; out.End {
			out.Ids = append(out.Ids, u64(k[1:]))
		}
		return out.End
	})
	a.answer.Answer = &wire.ShardAnswer_ListFiles{ListFiles: out}
	if !v.GetMaintenance() {
		return nil
	}
	end := []byte{tableTransient + 1}
	if !out.End {
		end = key1(tableTransient, out.Ids[limit-1])
	}
	a.r.Scan(key1(tableTransient, v.GetAfter()+1), end, false, func(k, val []byte) bool {
		if t := (&TransientRecord{}); t.UnmarshalVT(val) == nil && coverageOf(nil, t).exists() {
			out.Ids = append(out.Ids, u64(k[1:]))
		}
		return true
	})
	slices.Sort(out.Ids)
	if len(out.Ids) > limit {
		out.Ids, out.End = out.Ids[:limit], false
	}
	return nil
}
