package placer

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"time"

	"eggsfs/eggs"
	"eggsfs/gossip"
	"eggsfs/internal/display"
	"eggsfs/internal/maintenance/clusterfacts"
	"eggsfs/wire"
)

// Limits of retirement.
const (
	retireEvery = time.Second // between checks for silent disks
	retireRetry = 5 * time.Second
	// silentGrace is how long no node may serve a disk before it counts as silent. A node may restart in that time.
	silentGrace   = 10 * time.Second
	retireDefault = time.Hour // how long a disk may be silent, unless the facts say otherwise
	// retireWarmup is how long a new leader of the CDC waits before it decides, as gossip may not have reported all
	// nodes yet. A shorter retire-after shortens it, too.
	retireWarmup = time.Minute
)

// silentDisks has what a decision about silent disks depends on.
type silentDisks struct {
	facts  *wire.Facts
	served map[uint64]bool // disks that a living node serves
	alive  map[uint64]bool // nodes
	now    eggs.Time
	since  eggs.Time // when this node began to lead the coordinator
	// unserved is since when this leader has seen a disk served by no living node.
	unserved map[uint64]eggs.Time
	// readOnly is since when this leader has seen a disk that is served for reading only.
	readOnly map[uint64]eggs.Time
	need     int // disks that a span needs
}

// diskDecision is one decision about a disk, with an event that explains it.
type diskDecision struct {
	disk        *wire.DiskFact
	mask        uint32
	level, text string
	version     uint64 // of the facts
}

// The bits of PutDisk.mask.
const (
	maskDiskDraining = 2
	maskRetired      = 4
	maskSilent       = 16
)

// retireAfter is how long a disk may be silent; negative: no limit.
func retireAfter(f *wire.Facts) time.Duration {
	if f.GetRetireAfterNs() == 0 {
		return retireDefault
	}
	return time.Duration(f.GetRetireAfterNs())
}

// decide returns the next decision about a silent or read-only disk, nil when there is none. blocked says why a disk
// that is due is not retired, or "".
//
// It retires no disk
//
//   - before this leader has watched for retireWarmup;
//   - without a majority of the members in sight: this node may be the one that is cut off;
//   - while a disk of another failure domain was retired less than retire-after ago: repair needs that time;
//   - when fewer disks would be left than a span needs.
func (s *silentDisks) decide() (v *diskDecision, blocked string) {
	after := retireAfter(s.facts)
	if v := s.mark(after); v != nil || after < 0 {
		return v, ""
	}
	if v := s.drainReadOnly(after); v != nil {
		return v, ""
	}
	var due []*wire.DiskFact
	for _, d := range s.facts.GetDisks() {
		if !d.Retired && d.SilentSince != 0 && !s.served[d.Id] && s.now-eggs.Time(d.SilentSince) >= eggs.Time(after) {
			due = append(due, d)
		}
	}
	if len(due) == 0 {
		return nil, ""
	}
	slices.SortFunc(due, func(a, b *wire.DiskFact) int {
		return cmp.Or(cmp.Compare(a.SilentSince, b.SilentSince), cmp.Compare(a.Id, b.Id))
	})
	if s.now-s.since < eggs.Time(min(retireWarmup, after)) {
		return nil, "" // soon
	}
	if seen, all := s.members(); 2*seen <= all {
		return nil, fmt.Sprintf("disk %s is silent, but only %d of %d nodes are in sight",
			display.ShortID(due[0].Id), seen, all)
	}
	if left := s.usable(); left < s.need {
		return nil, fmt.Sprintf("disk %s is silent, but only %d disks are left and a span needs %d: add disks",
			display.ShortID(due[0].Id), left, s.need)
	}
	for _, d := range due {
		if other := s.recentlyRetired(clusterfacts.Domain(s.facts, d.Node), after); other != nil {
			blocked = fmt.Sprintf("disk %s is silent, but disk %s of another failure domain was retired %s ago",
				display.ShortID(d.Id), display.ShortID(other.Id), age(s.now, other.RetiredAt))
			continue
		}
		why := fmt.Sprintf("silent since %s", eggs.Time(d.SilentSince).Std().UTC().Format(time.RFC3339))
		return &diskDecision{
			disk: &wire.DiskFact{Id: d.Id, Retired: true, Why: why}, mask: maskRetired, level: "warn",
			text: fmt.Sprintf("disk %s of node %s is retired permanently: no node has served it for %s; what was "+
				"on it is rebuilt from parity",
				display.ShortID(d.Id), display.ShortID(d.Node), age(s.now, d.SilentSince)),
		}, ""
	}
	return nil, blocked
}

// drainReadOnly returns the decision to drain a disk that has been read-only for a time, if the other disks are enough
// for a span. Such a disk is likely to fail altogether. It is not retired, because a drain can be cancelled.
func (s *silentDisks) drainReadOnly(after time.Duration) *diskDecision {
	for _, d := range s.facts.GetDisks() {
		since, ok := s.readOnly[d.Id]
		if !ok || d.Retired || d.Draining || s.now-since < eggs.Time(after) || s.usable() < s.need {
			continue
		}
		return &diskDecision{
			disk: &wire.DiskFact{Id: d.Id, Draining: true}, mask: maskDiskDraining, level: "warn",
			text: fmt.Sprintf("disk %s of node %s is being drained: it has been read-only for %s",
				display.ShortID(d.Id), display.ShortID(d.Node), age(s.now, int64(since))),
		}
	}
	return nil
}

// observe notes which nodes are alive, and which disks they serve.
func (s *silentDisks) observe(view *gossip.View) {
	readOnly := map[uint64]eggs.Time{}
	for _, nv := range view.Nodes {
		if nv.State != gossip.Alive {
			continue
		}
		s.alive[uint64(nv.ID)] = true
		for _, d := range nv.Disks {
			id := uint64(d.ID)
			if s.served[id] = true; d.ReadOnly {
				readOnly[id] = cmp.Or(s.readOnly[id], s.now)
			}
		}
	}
	clear(s.readOnly)
	maps.Copy(s.readOnly, readOnly)
}

func age(now eggs.Time, since int64) time.Duration {
	return time.Duration(int64(now) - since).Round(time.Second)
}

// mark returns the decision to record that a disk is silent, or no longer is.
func (s *silentDisks) mark(after time.Duration) *diskDecision {
	for _, d := range s.facts.GetDisks() {
		switch {
		case d.Retired:
		case s.served[d.Id] && d.SilentSince != 0:
			return &diskDecision{
				disk: &wire.DiskFact{Id: d.Id}, mask: maskSilent, level: "info",
				text: fmt.Sprintf("disk %s serves again after %s", display.ShortID(d.Id), age(s.now, d.SilentSince)),
			}
		case !s.served[d.Id] && d.SilentSince == 0 && s.longUnserved(d.Id):
			then := "it is not retired by itself"
			if after >= 0 {
				then = "it is retired if that lasts for " + display.Age(after)
			}
			return &diskDecision{
				disk: &wire.DiskFact{Id: d.Id, SilentSince: int64(s.unserved[d.Id])}, mask: maskSilent, level: "warn",
				text: fmt.Sprintf("no living node serves disk %s of node %s; %s",
					display.ShortID(d.Id), display.ShortID(d.Node), then),
			}
		}
	}
	return nil
}

// longUnserved reports whether this leader has seen a disk served by no node for silentGrace.
func (s *silentDisks) longUnserved(disk uint64) bool {
	since, ok := s.unserved[disk]
	return ok && s.now-since >= eggs.Time(silentGrace)
}

// noteUnserved notes which disks no living node serves, and since when.
func (s *silentDisks) noteUnserved() {
	for _, d := range s.facts.GetDisks() {
		_, known := s.unserved[d.Id]
		switch {
		case s.served[d.Id]:
			delete(s.unserved, d.Id)
		case !known:
			s.unserved[d.Id] = s.now
		}
	}
}

// members counts the nodes that belong, and those of them that are alive.
func (s *silentDisks) members() (seen, all int) {
	for _, n := range s.facts.GetNodes() {
		if n.Removed || n.Lost {
			continue
		}
		if all++; s.alive[n.Id] {
			seen++
		}
	}
	return seen, all
}

// usable counts the disks that take new blocks.
func (s *silentDisks) usable() (n int) {
	for _, d := range s.facts.GetDisks() {
		if s.served[d.Id] && s.readOnly[d.Id] == 0 && !d.Retired && !d.Draining && !d.NoWrite {
			n++
		}
	}
	return n
}

// recentlyRetired returns a disk of another domain that was silent and was retired less than after ago.
func (s *silentDisks) recentlyRetired(domain string, after time.Duration) *wire.DiskFact {
	for _, d := range s.facts.GetDisks() {
		if d.Retired && d.SilentSince != 0 && s.now-eggs.Time(d.RetiredAt) < eggs.Time(after) &&
			clusterfacts.Domain(s.facts, d.Node) != domain {
			return d
		}
	}
	return nil
}

// RetireConfig is what RetireDisks needs of its node.
type RetireConfig struct {
	Node    eggs.NodeID
	Client  Client
	Leads   func() bool                                // the coordinator
	Facts   func(context.Context) (*wire.Facts, error) // reads them from the coordinator's leader
	Members func() *gossip.View
	Clock   func() eggs.Time
	Logger  *slog.Logger
	Event   func(level, text string)
}

// Client is the part of *client.Client that RetireDisks uses.
type Client interface {
	Policies(ctx context.Context, dir eggs.InodeID) (eggs.Policies, error)
	CDC(ctx context.Context, r *wire.CdcRequest) (*wire.CdcReply, error)
}

// RetireDisks watches for silent and read-only disks whenever the node leads the coordinator, until ctx ends.
func RetireDisks(ctx context.Context, c RetireConfig) {
	var since eggs.Time // when we began to lead
	unserved, readOnly := map[uint64]eggs.Time{}, map[uint64]eggs.Time{}
	wasBlocked := ""
	pause := retireEvery
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(pause):
		}
		pause = retireEvery
		if !c.Leads() {
			since = 0
			clear(unserved)
			clear(readOnly)
			continue
		}
		if since == 0 {
			since = c.Clock()
		}
		v, blocked, err := c.silent(ctx, since, unserved, readOnly)
		if err == nil && v != nil {
			err = c.recordDecision(ctx, v)
		}
		if err != nil && ctx.Err() == nil {
			c.Logger.Debug("silent disks", "err", err)
			pause = retireRetry
		}
		if blocked != "" && wasBlocked == "" {
			c.Event("warn", blocked)
		}
		wasBlocked = blocked
	}
}

// silent returns the next decision, with the version of the facts from which it was made.
func (c *RetireConfig) silent(ctx context.Context, since eggs.Time, unserved, readOnly map[uint64]eggs.Time) (
	*diskDecision, string, error,
) {
	facts, err := c.Facts(ctx)
	if err != nil {
		return nil, "", err
	}
	s := &silentDisks{
		facts: facts, served: map[uint64]bool{}, alive: map[uint64]bool{uint64(c.Node): true},
		now: c.Clock(), since: since, unserved: unserved, readOnly: readOnly,
	}
	s.observe(c.Members())
	p, err := c.Client.Policies(ctx, eggs.Root)
	if err != nil {
		return nil, "", err
	}
	for _, class := range p.Span {
		s.need = max(s.need, class.Parity.Blocks())
	}
	s.noteUnserved()
	v, blocked := s.decide()
	if v != nil {
		v.version = facts.Version
	}
	return v, blocked, nil
}

// recordDecision records a decision if the facts are still those from which it was made. It fails with Kind Unsupported
// when that changes nothing.
func (c *RetireConfig) recordDecision(ctx context.Context, v *diskDecision) error {
	reply, err := c.Client.CDC(ctx, &wire.CdcRequest{
		IfVersion: v.version,
		Op:        &wire.CdcRequest_PutDisk{PutDisk: &wire.PutDisk{Disk: v.disk, Mask: v.mask}},
	})
	if err != nil {
		return err
	}
	if reply.Version == v.version {
		return eggs.E("node.Retire", eggs.Unsupported, "the coordinator does not record silence")
	}
	c.Event(v.level, v.text)
	return nil
}
