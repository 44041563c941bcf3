package gossip

import (
	"encoding/binary"
	"fmt"
	"time"

	"github.com/hashicorp/memberlist"

	"eggsfs/eggs"
)

// delegate is what memberlist calls. Announcements come with memberlist's lock
// held, so nothing here calls memberlist.
type delegate struct{ g *Gossip }

var (
	_ memberlist.Delegate      = delegate{}
	_ memberlist.EventDelegate = delegate{}
	_ memberlist.AliveDelegate = delegate{}
	_ memberlist.PingDelegate  = delegate{}
)

// NodeMeta is what this node announces.
func (d delegate) NodeMeta(int) []byte {
	d.g.mu.Lock()
	defer d.g.mu.Unlock()
	return d.g.meta
}

// chunk is one chunk of a node's record, to be broadcast.
type chunk struct {
	name string
	b    []byte
}

// Invalidates is not used: memberlist goes by the name.
func (c *chunk) Invalidates(memberlist.Broadcast) bool { return false }

// Name makes a later broadcast of the same chunk replace this one.
func (c *chunk) Name() string { return c.name }

// Message returns the bytes.
func (c *chunk) Message() []byte { return c.b }

// Finished needs to do nothing.
func (c *chunk) Finished() {}

func (g *Gossip) broadcast(id eggs.NodeID, n uint32, b []byte) {
	g.queue.QueueBroadcast(&chunk{name: fmt.Sprintf("%s/%d", id, n), b: b})
}

// NotifyMsg takes a beacon or a broadcast, and passes a new broadcast on.
func (d delegate) NotifyMsg(b []byte) {
	if sign, ok := decodeBeacon(b); ok {
		d.g.receiveBeacon(sign)
		return
	}
	if left, ok := decodeDeparture(b); ok {
		d.g.departed(left)
		return
	}
	r, err := decodeRecord(b)
	if err != nil {
		return
	}
	d.g.mu.Lock()
	isNew := d.g.received(&r)
	d.g.mu.Unlock()
	if isNew {
		d.g.broadcast(r.node, r.chunk, append([]byte(nil), b...))
	}
}

// GetBroadcasts returns what is to be sent with the next packet.
func (d delegate) GetBroadcasts(overhead, limit int) [][]byte {
	return d.g.queue.GetBroadcasts(overhead, limit)
}

// LocalState returns the records of all living members.
func (d delegate) LocalState(bool) []byte {
	d.g.mu.Lock()
	defer d.g.mu.Unlock()
	var b []byte
	for id, m := range d.g.members {
		if m.version == 0 || m.view.State != Alive {
			continue
		}
		r := record{
			node: id, version: m.version, clock: m.view.Clock, disks: m.view.Disks, chunks: 1,
		}
		b = appendText(b, 1, r.encode())
	}
	return b
}

// MergeRemoteState takes the records that a peer has.
func (d delegate) MergeRemoteState(b []byte, _ bool) {
	records, err := decodeState(b)
	if err != nil {
		d.g.cfg.Logger.Warn("a member's state cannot be read", "error", err)
	}
	d.g.mu.Lock()
	defer d.g.mu.Unlock()
	for i := range records {
		d.g.received(&records[i])
	}
}

// NotifyAlive refuses announcements of another cluster, or under another's name or address.
func (d delegate) NotifyAlive(n *memberlist.Node) error {
	m, err := decodeMeta(n.Meta)
	switch {
	case err != nil:
		return err
	case m.cluster != d.g.cfg.Cluster:
		return fmt.Errorf("it belongs to cluster %s, this node to %s", m.cluster, d.g.cfg.Cluster)
	case m.info.ID.String() != n.Name:
		return fmt.Errorf("it calls itself %s", m.info.ID)
	case !n.Addr.Equal(fakeIP(nodePrefix, uint64(m.info.ID))) || n.Port != fakePort:
		return fmt.Errorf("its address %s is not made from its id", n.Address())
	}
	if m.info.ID == d.g.cfg.Node && m.info.Start != d.g.start && d.g.cfg.SameID != nil {
		d.g.cfg.SameID(m.info)
	}
	return nil
}

// NotifyJoin takes a member that is new or back.
func (d delegate) NotifyJoin(n *memberlist.Node) { d.NotifyUpdate(n) }

// NotifyUpdate takes what a member says of itself now.
func (d delegate) NotifyUpdate(n *memberlist.Node) {
	m, err := decodeMeta(n.Meta)
	if err != nil {
		return // NotifyAlive let it pass, so it cannot be
	}
	d.g.mu.Lock()
	defer d.g.mu.Unlock()
	d.g.announced(m)
}

// NotifyLeave takes a member's death or departure.
func (d delegate) NotifyLeave(n *memberlist.Node) {
	if id, err := eggs.ParseNodeID(n.Name); err == nil {
		d.g.mu.Lock()
		defer d.g.mu.Unlock()
		d.g.gone(id)
	}
}

// AckPayload sends with the answer to a probe this node's clock, the version of its record, so that a node that missed
// a broadcast finds out, and its start and epoch.
func (d delegate) AckPayload() []byte {
	b := binary.LittleEndian.AppendUint64(make([]byte, 0, 32), uint64(d.g.cfg.Clock()))
	b = binary.LittleEndian.AppendUint64(b, d.g.version.Load())
	b = binary.LittleEndian.AppendUint64(b, uint64(d.g.start))
	return binary.LittleEndian.AppendUint64(b, uint64(d.g.epoch.Load()))
}

// NotifyPingComplete takes the clock of a member that answered a probe. The clock was read about half way through rtt.
func (d delegate) NotifyPingComplete(n *memberlist.Node, rtt time.Duration, payload []byte) {
	id, err := eggs.ParseNodeID(n.Name)
	if err != nil || len(payload) < 16 {
		return
	}
	d.g.bridge.tcp.answered(id)
	theirs := eggs.Time(binary.LittleEndian.Uint64(payload))
	offset := time.Duration(theirs-d.g.cfg.Clock()) + rtt/2
	version := binary.LittleEndian.Uint64(payload[8:])
	d.g.mu.Lock()
	defer d.g.mu.Unlock()
	d.g.lateProbes = 0
	d.g.measured(id, offset)
	if len(payload) >= 32 {
		start, epoch := binary.LittleEndian.Uint64(payload[16:]), binary.LittleEndian.Uint64(payload[24:])
		d.g.advanced(id, int64(start), int64(epoch))
	}
	if d.g.missed(id, version) {
		d.g.exchange(n.Address())
	}
}
