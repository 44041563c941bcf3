package raftshard

import (
	"context"
	"encoding/binary"
	"fmt"
	"sort"

	"eggsfs/eggs"
	"eggsfs/internal/raft/statestore"
	"eggsfs/internal/spill"
	"eggsfs/wire"
)

// maxFaults bounds what one check reports: the first ones tell what is broken.
const maxFaults = 1000

// Check is CheckWith for a small shard: it sorts in memory.
func Check(r statestore.Reader, shard eggs.ShardID) []*wire.Fault {
	faults, _ := CheckWith(context.Background(), r, shard, nil) // only the context and temporary files can fail
	return faults
}

// CheckWith checks the shard's invariants in one view of the state, in memory that does not grow with the shard. It
// merges the tables that are sorted by directory, and then those that are sorted by file. What refers to another order
// is sorted in temp, or compared by digests. Those steps only name suspects: a second scan, which an intact shard does
// not need, describes their faults.
func CheckWith(ctx context.Context, r statestore.Reader, shard eggs.ShardID, temp *spill.Dir) ([]*wire.Fault, error) {
	c := &checker{
		ctx: ctx, r: r, shard: shard, temp: temp, state: readState(r),
		nodes: map[uint64]eggs.NodeID{}, unassessed: unassessed(r),
		targets: temp.Sorter(), uncertified: temp.Sorter(), suspects: map[eggs.InodeID]*fileNames{},
	}
	defer c.targets.Close()
	c.sharing = newSharingChecker(c)
	defer c.sharing.references.Close()
	c.links = newLinkChecker(c)
	defer c.links.stubs.Close()
	defer c.uncertified.Close()
	c.stored = newStoredChecker(c)
	defer c.stored.spilled.Close()
	c.blocks, c.shapes = newBlockChecker(c), newShapeChecker(c)
	defer c.blocks.runs.Close()
	c.epochsRecord()
	c.directories()
	c.directoryIndexes()
	c.sharing.collect()
	c.files()
	c.owners()
	c.links.finish()
	c.unreportedLinks()
	c.places()
	c.retainedSums()
	c.stored.finish()
	c.blocks.finish()
	c.shapes.finish()
	c.uncertifiedIndex()
	c.sessionRecords()
	c.registrations()
	c.savedRecords()
	c.counts()
	if err := interrupted(ctx, temp); err != nil {
		return nil, err
	}
	sort.Slice(c.faults, func(i, j int) bool {
		a, b := c.faults[i], c.faults[j]
		return a.Invariant < b.Invariant || a.Invariant == b.Invariant && a.Text < b.Text
	})
	return c.faults, nil
}

// interrupted returns an error if a cursor or a sort may have ended early. What they showed is void then.
func interrupted(ctx context.Context, temp *spill.Dir) error {
	if err := ctx.Err(); err != nil {
		return &eggs.Error{Op: "raftshard.Check", Kind: eggs.Canceled, Err: err}
	}
	return temp.Err()
}

type checker struct {
	ctx     context.Context
	r       statestore.Reader
	shard   eggs.ShardID
	temp    *spill.Dir
	state   state
	epochs  *EpochsRecord
	faults  []*wire.Fault
	shapes  *shapeChecker
	sharing *sharingChecker
	links   *linkChecker
	stored  *storedChecker

	targets     *spill.Sorter               // edges that own files of this shard: file, size, flags, their volume
	suspects    map[eggs.InodeID]*fileNames // files that disagree with those edges; at most maxFaults
	uncertified *spill.Sorter               // lowest block, file, offset
	blocks      *blockChecker
	nodes       map[uint64]eggs.NodeID // by disk, as far as they were read
	unassessed  []byte                 // the key of the first span that may be classified wrongly
	retained    uint64                 // the sum of retainedPart.digest of all directories

	nDirs, nFiles, nTransient, nEdges, nSnapshots, nSpans, nBlocks, nReserved, nUnreported, nNarrow, nAnchors uint64

	nUnforgotten uint64
}

func (c *checker) fault(invariant uint32, format string, args ...any) {
	if len(c.faults) < maxFaults {
		c.faults = append(c.faults, &wire.Fault{
			Invariant: invariant, Text: fmt.Sprintf(format, args...),
		})
	}
}

func (c *checker) table(table byte) tableCursor { return openTable(c.ctx, c.r, table) }

func (c *checker) scan(table byte, f func(k, v []byte)) {
	for t := c.table(table); t.Key != nil; t.Next() {
		f(t.Key, t.Value)
	}
}

// read decodes a value; what cannot be read is a fault of its own.
func (c *checker) read(k, v []byte, m message) bool {
	if err := m.UnmarshalVT(v); err != nil {
		c.fault(0, "the value of key %x cannot be read", k)
		return false
	}
	return true
}

// sessionRecords checks the leases and reservations of sessions.
func (c *checker) sessionRecords() {
	live := func(session uint64) bool { return sessions.Live(c.r, session, 0) }
	c.scan(tableLease, func(k, v []byte) {
		if !live(u64(k[1:])) {
			c.fault(34, "ids are leased to session %x, which ended", k[1:9])
		}
		if len(v) == 0 || len(v)%2 != 0 {
			c.fault(0, "the value of key %x has %d bytes", k, len(v))
		}
		for ; len(v) >= 2; v = v[2:] {
			c.leased(eggs.MakeInodeID(eggs.KindFile, u64(k[9:])*leasePage+uint64(binary.BigEndian.Uint16(v))))
		}
	})
	c.scan(tableReserved, func(k, v []byte) {
		r := &ReservationRecord{}
		if !c.read(k, v, r) {
			return
		}
		c.nReserved++
		dir, hash, name := splitNameKey(k)
		if _, ok := c.r.Get(reservedByKey(r.Session, dir, hash, string(name))); !ok ||
			!live(r.Session) {
			c.fault(34, "%v %q: reserved by a session that ended", dir, name)
		}
	})
	c.scan(tableReservedBy, func(k, _ []byte) {
		if _, ok := c.r.Get(append([]byte{tableReserved}, k[9:]...)); !ok {
			c.fault(34, "session %x has a reservation that is not there", k[1:9])
		}
	})
}

// leased checks an id that is leased and not used.
func (c *checker) leased(id eggs.InodeID) {
	if c.hasFile(id) {
		c.fault(14, "id %v is leased and used", id)
	}
	if id.Number() > c.state.file || id.Shard() != c.shard {
		c.fault(14, "id %v is leased and was never handed out", id)
	}
}

// counts checks the state's counters.
func (c *checker) counts() {
	for _, n := range []struct {
		what       string
		have, want uint64
	}{
		{"directories", c.state.directories, c.nDirs},
		{"files", c.state.files, c.nFiles},
		{"transient files", c.state.transient, c.nTransient},
		{"edges", c.state.edges, c.nEdges},
		{"past edges", c.state.snapshots, c.nSnapshots},
		{"spans", c.state.spans, c.nSpans},
		{"blocks", c.state.blocks, c.nBlocks},
		{"reserved names", c.state.reserved, c.nReserved},
		{"directories to be reported", c.state.unreported, c.nUnreported},
		{"directories to be forgotten", c.state.unforgotten, c.nUnforgotten},
		{"narrow spans", c.state.narrow, c.nNarrow},
		{"anchors", c.state.anchors, c.nAnchors},
	} {
		if n.have != n.want {
			c.fault(0, "%d %s are counted; there are %d", n.have, n.what, n.want)
		}
	}
}
