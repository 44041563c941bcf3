package datadir

import (
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Dir is a locked data directory with its identity. It is safe for concurrent use.
type Dir struct {
	path string
	lock *os.File

	mu       sync.Mutex // held during an update, its write included
	identity atomic.Pointer[Identity]
}

// Path returns the absolute path of the directory.
func (d *Dir) Path() string { return d.path }

// Close releases the directory for other processes.
func (d *Dir) Close() { d.lock.Close() }

// Identity returns the identity as of the last finished update, without waiting for the disk. It is read-only.
func (d *Dir) Identity() *Identity { return d.identity.Load() }

// Update calls change with a copy of the identity, writes that to node.json if change returns true, and then makes it
// the identity. A change that was not written, or whose write failed, is written with the next one. Updates run one at
// a time.
func (d *Dir) Update(change func(*Identity) (save bool)) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	id := d.Identity().clone()
	defer d.identity.Store(id)
	if !change(id) {
		return nil
	}
	return id.Save(d.path)
}

// AdvanceEpoch raises the epoch in node.json above its present value and above least, and returns it. The epoch is the
// time in ns, unless the clock is behind. Identity has it, and so gossip announces it, only after it is durable.
func (d *Dir) AdvanceEpoch(least int64) (int64, error) {
	const jitter = 1 << 20 // ns; makes the epochs of two copies differ whatever their clocks say
	d.mu.Lock()
	defer d.mu.Unlock()
	id := d.Identity().clone()
	id.Epoch = max(id.Epoch, least, time.Now().UnixNano()) + 1 + rand.Int64N(jitter)
	if err := id.Save(d.path); err != nil {
		return 0, err
	}
	d.identity.Store(id)
	return id.Epoch, nil
}

// clone returns a copy that shares only the lineage, the damage and the check, which are never modified.
func (id *Identity) clone() *Identity {
	c := *id
	c.Disks, c.Absent = slices.Clone(id.Disks), slices.Clone(id.Absent)
	c.Peers, c.Groups, c.Hosted = slices.Clone(id.Peers), slices.Clone(id.Groups), maps.Clone(id.Hosted)
	c.FromFile = slices.Clone(id.FromFile)
	if id.Backup != nil {
		c.Backup = new(*id.Backup)
	}
	return &c
}
