package blockd

import (
	"cmp"
	"errors"
	"math"
	"slices"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// maxListed is how many blocks one answer lists: 2,000 of 26 bytes fit a frame.
const maxListed = 2000

// listing is what a connection keeps of a directory while it is being listed,
// so that a large one is not read for each answer again.
type listing struct {
	disk  eggs.DiskID
	shard int // -1 when there is none
	keys  []uint64
}

// listKey orders blocks by shard and then counter, which is how they lie in
// directories; idAt is its inverse.
func listKey(id eggs.BlockID) uint64 { return uint64(id.Shard())<<56 | uint64(id)>>8 }

func idAt(key uint64) eggs.BlockID { return eggs.BlockID(key<<8 | key>>56) }

// list answers with blocks whose key is greater than that of after. No certificate is asked
// for, so it is only for peers that have proved by TLS that they have the cluster's key.
func (c *conn) list(req *wire.ListBlocks) error {
	if !c.secure {
		return c.fail(&eggs.Error{
			Op: "blockd.List", Name: "disk " + eggs.DiskID(req.Disk).String(), Kind: eggs.Permission,
			Err: errors.New("blocks are listed over TLS only"),
		}, 0)
	}
	s, err := c.begin(req.Disk, false)
	if err != nil {
		return c.fail(err, 0)
	}
	defer c.end(s)
	if len(req.Labeled) > 0 {
		return c.listLabels(s, req.Labeled)
	}
	limit := int(req.Limit)
	if limit == 0 || limit > maxListed {
		limit = maxListed
	}
	after := listKey(eggs.BlockID(req.After))
	if req.After == 0 || c.listed.disk != s.id {
		c.listed = listing{disk: s.id, shard: -1}
	}
	// Segments first: with more than limit blocks they tell how far files need to be listed.
	small, err := s.segments.List(eggs.BlockID(req.After), limit+1)
	if err != nil {
		return c.fail(s.noteError(err), 0)
	}
	last := uint64(math.MaxUint64)
	if len(small) > limit {
		last = listKey(small[limit].Block)
	}
	files, err := c.listFiles(s, after, last, limit+1)
	if err != nil {
		return c.fail(s.noteError(err), 0)
	}
	var all []*wire.BlockInfo
	for _, b := range small {
		all = append(all, &wire.BlockInfo{Id: uint64(b.Block), Size: b.Size, Written: int64(b.Written)})
	}
	all = append(all, files...)
	slices.SortStableFunc(all, func(a, b *wire.BlockInfo) int {
		return cmp.Compare(listKey(eggs.BlockID(a.Id)), listKey(eggs.BlockID(b.Id)))
	})
	all = slices.CompactFunc(all, func(a, b *wire.BlockInfo) bool { return a.Id == b.Id })
	return c.reply(&wire.BlockReply{Blocks: all[:min(limit, len(all))], End: len(all) <= limit})
}

// listFiles returns the first limit block files with keys above after, up to last.
func (c *conn) listFiles(s *service, after, last uint64, limit int) (blocks []*wire.BlockInfo, err error) {
	for shard := int(after >> 56); shard <= int(last>>56); shard++ {
		c.progress()
		if err := c.listed.read(s, shard); err != nil {
			return nil, err
		}
		at, found := slices.BinarySearch(c.listed.keys, after)
		if found {
			at++
		}
		for _, k := range c.listed.keys[at:] {
			if k > last {
				return blocks, nil
			}
			info, err := s.diskDir.Stat(nameOf(idAt(k)))
			if errors.Is(err, eggs.NotExist) {
				continue // erased meanwhile
			}
			if err != nil {
				return nil, err
			}
			blocks = append(blocks, &wire.BlockInfo{
				Id: uint64(idAt(k)), Size: sizeOf(info.Size), Written: int64(info.Written),
			})
			if len(blocks) == limit {
				return blocks, nil
			}
		}
	}
	return blocks, nil
}

// read fills the listing with a shard's blocks, if it does not hold them yet.
func (l *listing) read(s *service, shard int) error {
	if l.shard == shard {
		return nil
	}
	l.shard, l.keys = shard, l.keys[:0]
	names, err := s.diskDir.Names(dirOf(eggs.ShardID(shard)))
	if errors.Is(err, eggs.NotExist) {
		return nil
	}
	if err != nil {
		l.shard = -1
		return err
	}
	for _, n := range names {
		if id, ok := idOf(n); ok && id.Shard() == eggs.ShardID(shard) {
			l.keys = append(l.keys, listKey(id))
		}
	}
	slices.Sort(l.keys)
	return nil
}
