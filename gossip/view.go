package gossip

import (
	"maps"
	"slices"
	"sort"
	"time"

	"eggsfs/eggs"
)

// NodeInfo is what a node says of itself.
type NodeInfo struct {
	ID      eggs.NodeID
	Addr    string    // HOST:PORT that others dial
	HTTP    string    // address of its status page, "" for none
	Domain  string    // failure domain
	Roles   uint32    // bits: 1 meta, 2 block, 4 upkeep
	Version string    // of its software
	Short   bool      // of space for log and state, in its data directory
	Low     bool      // that space is below the warning level, and no disk shares it
	Full    bool      // a replica did not fit into its data directory lately
	Start   int64     // identifies its process
	Epoch   int64     // of its data directory, see package node
	Clock   eggs.Time // its clock when it said so
	Disks   []DiskInfo
}

// DiskInfo is what a node says of one of its disks.
type DiskInfo struct {
	ID       eggs.DiskID
	Class    uint8
	Capacity uint64 // bytes
	Free     uint64 // bytes, less the reserve
	Writable bool
	Load     uint32 // requests under way
	ReadOnly bool   // it has failed, and can only be read
	Hung     bool   // it is not writable because it hangs
	Seeks    bool   // see wire.DiskStatus
	Headroom uint64 // see wire.DiskStatus
	Volume   uint64 // equal for disks that share the space of a file system; 0: unknown, or it has no space
}

// State is whether a member answers.
type State uint8

// The states of a member.
const (
	Alive State = iota
	Dead        // it stopped answering
	Left        // it announced that it leaves
)

// String returns the state as text.
func (s State) String() string {
	return [...]string{"alive", "dead", "left"}[min(s, Left)]
}

// NodeView is what is known here of one member.
type NodeView struct {
	NodeInfo
	State State
	Since eggs.Time // of the state, by this node's clock

	// Offset is how far the member's clock is ahead of this node's, as of
	// the last probe; it is good to some milliseconds. Measured says whether there was one.
	Offset   time.Duration
	Measured bool
}

// View is all known members at one moment, this node included, sorted by id. It does not change.
type View struct {
	Nodes []NodeView
}

// Node finds a member by its id.
func (v *View) Node(id eggs.NodeID) (*NodeView, bool) {
	i := sort.Search(len(v.Nodes), func(i int) bool { return v.Nodes[i].ID >= id })
	if i == len(v.Nodes) || v.Nodes[i].ID != id {
		return nil, false
	}
	return &v.Nodes[i], true
}

// member is what is kept of a node. Gossip.mu guards it.
type member struct {
	view     NodeView
	contact  contact
	departed int64              // NodeInfo.Start in the last departure, or 0
	version  uint64             // of the disks
	partial  map[uint32]*record // by number: the chunks of a newer version that is not complete yet
	pending  uint64             // that version
	behind   time.Time          // since when a later version is known to exist, or zero
}

// maxMembers bounds what is remembered: the member that has been dead longest is evicted for a new one.
// More than a thousand living nodes would need other timings anyway.
const maxMembers = 4096

// View returns the members as they are known now.
func (g *Gossip) View() *View {
	if v := g.view.Load(); v != nil {
		return v
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if v := g.view.Load(); v != nil {
		return v
	}
	v := &View{Nodes: make([]NodeView, 0, len(g.members))}
	for _, id := range slices.Sorted(maps.Keys(g.members)) {
		v.Nodes = append(v.Nodes, g.members[id].view)
	}
	g.view.Store(v)
	return v
}

// Changed returns a channel that is closed when the view changes after this call.
func (g *Gossip) Changed() <-chan struct{} {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.changed
}

// publish notes that the view has changed. View makes the new one, since an exchange changes many members. g.mu is
// held.
func (g *Gossip) publish() {
	g.view.Store(nil)
	close(g.changed)
	g.changed = make(chan struct{})
}

// announced takes a member's announcement. g.mu is held.
func (g *Gossip) announced(mt meta) {
	m := g.members[mt.info.ID]
	if m == nil {
		g.forget()
		m = &member{view: NodeView{State: Dead}}
		g.members[mt.info.ID] = m
	}
	if m.view.State != Alive {
		m.view.State, m.view.Since = Alive, g.now()
		g.alive.Add(1)
	}
	m.contact.overruled = false
	if mt.info.Start == m.view.Start { // a probe may have brought a later one
		mt.info.Epoch = max(mt.info.Epoch, m.view.Epoch)
	}
	disks, clock := m.view.Disks, m.view.Clock
	m.view.NodeInfo = mt.info
	m.view.Disks, m.view.Clock = disks, clock
	g.transport.learn(mt.info.ID, mt.info.Addr)
	g.publish()
}

// forget evicts a member so that one more fits. g.mu is held.
func (g *Gossip) forget() {
	if len(g.members) < maxMembers {
		return
	}
	var oldest *member
	for _, m := range g.members {
		if m.view.State != Alive && (oldest == nil || m.view.Since < oldest.view.Since) {
			oldest = m
		}
	}
	if oldest != nil {
		delete(g.members, oldest.view.ID)
		g.transport.unlearn(oldest.view.ID)
	}
}

// gone notes that a member has left, or is dead unless its beacons show otherwise. g.mu is held.
func (g *Gossip) gone(id eggs.NodeID) {
	m := g.members[id]
	if m == nil || id == g.cfg.Node {
		return
	}
	left := m.departed != 0 && m.departed == m.view.Start
	m.contact.overruled = !left && m.view.State == Alive && g.overrules(&m.contact)
	if m.contact.overruled {
		g.poke(g.beaconsDue)
		return
	}
	if m.view.State == Alive {
		g.alive.Add(-1)
	}
	m.view.State = Dead
	if left {
		m.view.State = Left
	}
	m.view.Since, m.view.Measured = g.now(), false
	g.publish()
}

// received takes a record and reports whether it was new. g.mu is held.
func (g *Gossip) received(r *record) bool {
	m := g.members[r.node]
	switch {
	case m == nil:
		return false
	case r.node == g.cfg.Node:
		if r.version > m.version || r.version == m.version && r.clock != m.view.Clock {
			m.version = r.version // it was made before a restart; the next one has to be higher
			g.repeat = repeats
			g.poke(g.push)
		}
		return false
	case r.version <= m.version:
		return false
	case r.chunks > 1:
		return m.collect(r) && (len(m.partial) < int(r.chunks) || g.complete(m, r))
	}
	g.accept(m, r, r.disks)
	return true
}

// collect keeps a chunk and reports whether it was new.
func (m *member) collect(r *record) bool {
	if r.version < m.pending || len(m.partial) > maxChunks {
		return false
	}
	if r.version > m.pending || m.partial == nil {
		m.pending, m.partial = r.version, map[uint32]*record{}
	}
	if m.partial[r.chunk] != nil {
		return false
	}
	m.partial[r.chunk] = r
	return true
}

// complete puts the chunks of a record together. It returns true: the last chunk was new.
func (g *Gossip) complete(m *member, r *record) bool {
	var disks []DiskInfo
	for i := range r.chunks {
		c := m.partial[i]
		if c == nil || c.chunks != r.chunks || len(disks)+len(c.disks) > maxDisks {
			return true // the chunks do not belong together; push/pull brings the whole record
		}
		disks = append(disks, c.disks...)
	}
	g.accept(m, r, disks)
	return true
}

func (g *Gossip) accept(m *member, r *record, disks []DiskInfo) {
	m.version, m.partial, m.pending = r.version, nil, 0
	m.view.Disks, m.view.Clock = disks, r.clock
	g.publish()
}

// missedAfter is how long broadcasts have to bring a record before it is fetched.
const missedAfter = 500 * time.Millisecond

// missed takes the version of its record that a member says it has, and reports
// whether broadcasts should have brought that version by now. g.mu is held.
func (g *Gossip) missed(id eggs.NodeID, version uint64) bool {
	m := g.members[id]
	switch {
	case m == nil:
	case version <= m.version:
		m.behind = time.Time{}
	case m.behind.IsZero():
		m.behind = time.Now()
	default:
		return time.Since(m.behind) > missedAfter
	}
	return false
}

// advanced takes the epoch that a member's process has named in the answer to a probe. g.mu is held.
func (g *Gossip) advanced(id eggs.NodeID, start, epoch int64) {
	if m := g.members[id]; m != nil && m.view.Start == start && m.view.Epoch < epoch {
		m.view.Epoch = epoch
		g.publish()
	}
}

// offsetChange is by how much a clock's offset must have moved to be a change of the view.
const offsetChange = 100 * time.Millisecond

// measured takes a member's clock. g.mu is held.
func (g *Gossip) measured(id eggs.NodeID, offset time.Duration) {
	m := g.members[id]
	if m == nil || m.view.Measured && (offset-m.view.Offset).Abs() < offsetChange {
		return
	}
	m.view.Offset, m.view.Measured = offset, true
	g.publish()
}
