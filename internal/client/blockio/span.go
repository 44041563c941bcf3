package blockio

import (
	"cmp"
	"slices"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/model/erasure"
	"eggsfs/internal/model/placement"
	"eggsfs/wire"
)

// Span is one span of a file, with the certificates to read its blocks. It is immutable.
type Span struct {
	Offset, Size int64 // in the file
	CRC          uint32
	Inline       []byte // the content, if the span has no blocks
	Layout       erasure.Layout
	Certs        []*wire.Certificate // by block
	Class        uint32              // the requested class of disks
	Want         eggs.Parity         // the policy's parity if the span is narrower; otherwise zero
	Damaged      []uint64            // ids of the blocks that the shard has marked as damaged
	Cached       bool                // it comes from a cache, so its blocks may have moved at any time
	Provisional  bool                // its parity may be the default of a small cluster
	Origin       uint64              // the id that its first block had when the span was written

	crcs    []uint32  // of whole blocks
	fetched time.Time // when the shard returned the span
}

// End returns the offset of the first byte after the span.
func (s *Span) End() int64 { return s.Offset + s.Size }

// Spinning reports whether one of a span's data blocks is on a hard disk.
func (c *Client) Spinning(s *Span) bool {
	cluster := c.rpc.Map()
	for _, cert := range s.Certs[:s.Layout.Parity.D] {
		if placement.Spinning(cluster.Disk(diskOf(cert))) {
			return true
		}
	}
	return false
}

// Degraded reports whether one of a span's data blocks is on a disk that is unreachable or avoided.
func (c *Client) Degraded(s *Span) bool {
	cluster := c.rpc.Map()
	return slices.ContainsFunc(s.Certs[:s.Layout.Parity.D], func(cert *wire.Certificate) bool {
		return !cluster.Reachable(diskOf(cert)) || c.avoid.unreadable(diskOf(cert))
	})
}

// ParseSpan validates and converts a span from a shard's reply. The span uses the first n of certs.
func ParseSpan(w *wire.Span, certs []*wire.Certificate) (s *Span, n int, err error) {
	s = &Span{Offset: int64(w.Offset), Size: int64(w.Size), CRC: w.Crc, Class: w.Class, fetched: time.Now()}
	s.Want = eggs.Parity{D: uint8(w.WantD), P: uint8(w.WantP)}
	s.Damaged, s.Provisional = w.Damaged, w.Provisional
	bad := func(text string) (*Span, int, error) {
		return nil, 0, eggs.E("client.GetSpans", eggs.Corrupt, text)
	}
	if len(w.Locations) == 0 {
		if int64(len(w.Inline)) != s.Size || erasure.CRC(w.Inline) != w.Crc || s.Size == 0 {
			return bad("an inline span's checksum is wrong")
		}
		s.Inline = w.Inline
		return s, 0, nil
	}
	loc := w.Locations[0]
	s.Layout = erasure.Layout{
		Size: s.Size, Stripes: uint8(loc.Stripes), CellSize: loc.CellSize,
		Parity: eggs.Parity{D: uint8(loc.D), P: uint8(loc.P)},
	}
	if err := s.Layout.Check(); err != nil {
		return bad(err.Error())
	}
	n = s.Layout.Parity.Blocks()
	if len(loc.Blocks) != n || len(certs) < n {
		return bad("a span with too few blocks or certificates")
	}
	s.Certs, s.Origin = certs[:n:n], cmp.Or(w.Origin, loc.Blocks[0].Id)
	for i, b := range loc.Blocks {
		if s.Certs[i].Block != b.Id || s.Certs[i].Disk != b.Disk {
			return bad("a certificate for another block")
		}
		s.crcs = append(s.crcs, b.Crc)
	}
	for _, other := range w.Locations[1:] { // certificates of further copies follow
		n += len(other.Blocks)
	}
	if len(certs) < n {
		return bad("too few certificates")
	}
	return s, n, nil
}
