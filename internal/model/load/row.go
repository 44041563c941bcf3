package load

import (
	"cmp"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/model/actor"
	"eggsfs/wire"
)

// bytesPerOp is how many bytes weigh as much as one operation in a ranking: the kernel's default read-ahead.
const bytesPerOp = 128 << 10

// Weight ranks amounts or rates of load.
func Weight(ops, bytes float64) float64 { return ops + bytes/bytesPerOp }

// Key says whose load a row counts.
type Key struct {
	Actor  actor.Actor  // zero: all actors that have no row
	Volume eggs.InodeID // its root; eggs.Root for what is in no volume; 0: unknown
}

// VolumeOf returns Key.Volume for the volume in an inode's attributes.
func VolumeOf(volume eggs.InodeID) eggs.InodeID { return cmp.Or(volume, eggs.Root) }

// Bytes is file content that programs have transferred.
type Bytes struct{ Read, Written uint64 }

func (b *Bytes) add(more Bytes) {
	b.Read += more.Read
	b.Written += more.Written
}

// row is the load of one key in one interval.
type row struct {
	Key
	Bytes
	ops  uint64        // that have ended
	busy time.Duration // the sum of the times for which operations were in progress
}

func (r row) isEmpty() bool { return r.ops == 0 && r.busy <= 0 && r.Bytes == Bytes{} }

func (r row) weight() float64 { return Weight(float64(r.ops), float64(r.Read+r.Written)) }

// sumOf returns one row without an actor for at least one row. It has a volume if all have the same.
func sumOf(rows []row) row {
	sum := row{Volume: rows[0].Volume}
	for _, r := range rows {
		if r.Volume != sum.Volume {
			sum.Volume = 0
		}
		sum.add(r.Bytes)
		sum.ops += r.ops
		sum.busy += r.busy
	}
	return sum
}

// rowFromWire drops the actor's key and host, which are those of the connection.
func rowFromWire(m *wire.LoadRow) row {
	who := actor.FromWire(m.Actor)
	who.Key, who.Host = 0, ""
	return row{Key{who, eggs.InodeID(m.Volume)}, Bytes{m.ReadBytes, m.WrittenBytes}, m.Ops, time.Duration(m.BusyNs)}
}

func rowsToWire(rows ...row) []*wire.LoadRow {
	all := make([]*wire.LoadRow, len(rows))
	for i, r := range rows {
		all[i] = &wire.LoadRow{
			Volume: uint64(r.Volume), Ops: r.ops, ReadBytes: r.Read, WrittenBytes: r.Written,
			BusyNs: uint64(max(r.busy, 0)),
		}
		if r.Actor != (actor.Actor{}) {
			all[i].Actor = r.Actor.Wire()
		}
	}
	return all
}
