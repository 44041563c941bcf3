package raftshard

import (
	"encoding/binary"
	"math/bits"

	"eggsfs/eggs"
	"eggsfs/internal/spill"
	"eggsfs/wire"
)

// maxBuckets bounds the digests of the index of disks: 512 KiB, and 1,700 blocks a bucket in a shard of 112 million.
const maxBuckets = 1 << 16

// blockChecker checks that no block id is used twice, and that the index of disks is exact.
type blockChecker struct {
	*checker

	// runs has the first and the last key of each sequence of consecutive block ids, except the open one. The blocks of
	// a span are one sequence until one of them is replaced.
	runs        *spill.Sorter
	first, last uint64
	open        bool
	shared      map[uint64]bool         // block ids that are used twice; at most maxFaults
	users       map[uint64]eggs.InodeID // the last file that was seen to have each of them; 0: a lease

	// Each block of a span adds the hash of its disk and file to a bucket, and the index subtracts it. A bucket in
	// which they differ is 0 with a probability of about 2^-63.
	buckets []uint64
}

func newBlockChecker(c *checker) *blockChecker {
	n := 1 << bits.Len64(min(c.state.blocks/16, maxBuckets-1)) // a wrong count costs only time
	return &blockChecker{
		checker: c, runs: c.temp.Sorter(), buckets: make([]uint64, n),
		shared: map[uint64]bool{}, users: map[uint64]eggs.InodeID{},
	}
}

// mix is the finalizer of SplitMix64.
func mix(x uint64) uint64 {
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

// bucket returns the bucket of a file's blocks on a disk, and their hash. That is odd, so no multiple of it is 0.
func (c *blockChecker) bucket(disk, file uint64) (sum *uint64, hash uint64) {
	hash = mix(mix(disk) + file)
	return &c.buckets[mix(hash)&uint64(len(c.buckets)-1)], hash | 1
}

// add notes a block of a span.
func (c *blockChecker) add(file eggs.InodeID, b *wire.Block) {
	sum, hash := c.bucket(b.Disk, uint64(file))
	*sum += hash
	c.use(b.Id)
}

// use notes a block id. Its key has the shard in the top byte, so that ids that follow each other differ by 1.
func (c *blockChecker) use(id uint64) {
	key := bits.RotateLeft64(id, -8)
	if !c.open || key != c.last+1 || key == 0 {
		c.endRun()
		c.first, c.open = key, true
	}
	c.last = key
}

func (c *blockChecker) endRun() {
	if c.open {
		c.runs.Add(spill.Record{c.first, c.last})
	}
	c.open = false
}

// finish runs after all spans were added.
func (c *blockChecker) finish() {
	c.eachLeased(func(k []byte) { c.fault(0, "the value of key %x cannot be read", k) },
		func(_ []byte, id uint64) { c.use(id) })
	c.endRun()
	c.findShared()
	if differ := c.subtractIndex(); differ || len(c.shared) > 0 {
		suspects := c.temp.Sorter()
		defer suspects.Close()
		c.rescan(suspects)
		c.diskIndex(suspects.Sorted())
	}
	c.leases()
}

// eachLeased calls f for each block in a free slot of a block lease.
func (c *blockChecker) eachLeased(unreadable func(k []byte), f func(k []byte, id uint64)) {
	c.scan(tableBlockLease, func(k, v []byte) {
		l := decodeBlockLease(v)
		if l == nil || l.id(c.shard) != u64(k[1:]) {
			unreadable(k)
			return
		}
		for slot := range l.freeSlots() {
			for _, b := range l.blocks(c.shard, slot) {
				f(k, b.Id)
			}
		}
	})
}

// findShared finds the ids in which runs overlap.
func (c *blockChecker) findShared() {
	var end uint64 // the highest key of the runs before
	for r, first := c.runs.Sorted(), true; r.Valid; r.Next() {
		if from, to := r.Record[0], min(r.Record[1], end); !first && from <= to {
			for i := uint64(0); i <= to-from && len(c.shared) < maxFaults; i++ {
				c.shared[bits.RotateLeft64(from+i, 8)] = true
			}
		}
		end, first = max(end, r.Record[1]), false
	}
}

// subtractIndex subtracts the index of disks from the buckets, and reports whether it differs from the spans. It clears
// all but maxFaults buckets, since each of those has a fault.
func (c *blockChecker) subtractIndex() (differ bool) {
	c.scan(tableDisk, func(k, v []byte) {
		count := indexedBlocks(v)
		if count == 0 {
			count = 1 << 40 // no file has as many
		}
		sum, hash := c.bucket(u64(k[1:]), u64(k[9:]))
		*sum -= count * hash
	})
	n := 0
	for i, sum := range c.buckets {
		if sum != 0 {
			if n++; n > maxFaults {
				c.buckets[i] = 0
			}
		}
	}
	return n > 0
}

// indexedBlocks decodes a value of the index of disks. It returns 0 for an invalid one.
func indexedBlocks(v []byte) uint64 {
	if len(v) != 4 {
		return 0
	}
	return uint64(binary.BigEndian.Uint32(v))
}

// rescan reads the spans again. It reports shared blocks, and adds disk and file to suspects for each block in a bucket
// that differs.
func (c *blockChecker) rescan(suspects *spill.Sorter) {
	c.scan(tableSpan, func(k, v []byte) {
		id, rec := eggs.InodeID(u64(k[1:])), &SpanRecord{}
		if rec.UnmarshalVT(v) != nil {
			return
		}
		s, ok := decodeSpan(rec)
		if !ok {
			return
		}
		exists := false
		for _, b := range s.blocks() {
			sum, _ := c.bucket(b.Disk, uint64(id))
			if *sum == 0 && !c.shared[b.Id] {
				continue
			}
			if exists = exists || c.hasFile(id); !exists {
				return // its blocks were not added
			}
			if *sum != 0 {
				suspects.Add(spill.Record{b.Disk, uint64(id)})
			}
			if other, ok := c.see(b.Id, id); ok {
				c.fault(20, "block %x is in a span of %v and of %v", b.Id, other, id)
			}
		}
	})
}

// see notes the user of a block, and returns the one before if there is one.
func (c *blockChecker) see(block uint64, user eggs.InodeID) (other eggs.InodeID, ok bool) {
	if other, ok = c.users[block]; c.shared[block] {
		c.users[block] = user
	}
	return other, ok
}

// diskIndex compares the index of disks with the sorted blocks, in the buckets that differ.
func (c *blockChecker) diskIndex(blocks *spill.Reader) {
	count := func(at spill.Record) (n uint64) {
		for ; blocks.Valid && blocks.Record == at; blocks.Next() {
			n++
		}
		return n
	}
	unindexed := func() {
		at := blocks.Record
		c.fault(23, "disk %016x file %016x: %d blocks are not indexed", at[0], at[1], count(at))
	}
	c.scan(tableDisk, func(k, v []byte) {
		disk, file := u64(k[1:]), u64(k[9:])
		if sum, _ := c.bucket(disk, file); *sum == 0 {
			return
		}
		for blocks.Valid && blocks.Record[0] < disk || blocks.At(disk) && blocks.Record[1] < file {
			unindexed()
		}
		if n := count(spill.Record{disk, file}); n == 0 || n != indexedBlocks(v) {
			c.fault(23, "disk %016x file %016x: %x blocks are indexed; there are %d", disk, file, v, n)
		}
	})
	for blocks.Valid {
		unindexed()
	}
}

// leases checks the free slots of block leases against the spans and each other.
func (c *blockChecker) leases() {
	next := uint64(eggs.MakeBlockID(c.shard, c.state.block))
	c.eachLeased(func([]byte) {}, func(k []byte, id uint64) {
		if file, ok := c.see(id, 0); ok {
			c.fault(20, "block %x is free in lease %x, and in a span of %v or another lease", id, k[1:], file)
		} else if id >= next {
			c.fault(20, "lease %x: block %x was never handed out", k[1:], id)
		}
	})
}
