package fstest

import (
	"context"
	"maps"
	"slices"
	"sort"
	"sync"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/wire"
)

// Version is a snapshot edge of a name.
type Version struct {
	Target eggs.InodeID // 0: the name did not exist
	Time   eggs.Time
	Owned  bool // false: the file has another name now
}

type edge struct {
	name   string
	cursor uint64
	target eggs.InodeID
	time   eggs.Time
}

type inode struct {
	attr     client.Attr
	data     []byte
	entries  []*edge // of a directory, sorted by cursor, then name
	past     map[string][]Version
	reserved map[string]*reservation
}

type store struct {
	mu     sync.Mutex
	inodes map[eggs.InodeID]*inode
	next   uint64
	last   eggs.Time
	frozen bool // a snapshot, which refuses changes
}

// Memory is one user of a file system in memory. Its methods are those of client.API.
type Memory struct{ s *store }

var _ client.API = (*Memory)(nil)

// NewMemory returns an empty file system whose root has mode 0755 and belongs to uid 0.
func NewMemory() *Memory {
	s := &store{inodes: map[eggs.InodeID]*inode{}, next: 1}
	now := s.now()
	s.inodes[eggs.Root] = &inode{
		attr:     client.Attr{ID: eggs.Root, Mode: 0o755, Mtime: now, Atime: now, Ctime: now},
		past:     map[string][]Version{},
		reserved: map[string]*reservation{},
	}
	return &Memory{s: s}
}

// Client returns another user of the same tree.
func (m *Memory) Client() *Memory { return &Memory{s: m.s} }

// Versions returns what a name pointed to earlier, oldest first.
func (m *Memory) Versions(dir eggs.InodeID, name string) []Version {
	m.s.mu.Lock()
	defer m.s.mu.Unlock()
	if n := m.s.inodes[dir]; n != nil {
		return append([]Version(nil), n.past[name]...)
	}
	return nil
}

func (s *store) now() eggs.Time {
	t := eggs.TimeOf(time.Now())
	if t <= s.last {
		t = s.last + 1
	}
	s.last = t
	return t
}

func (s *store) id(kind eggs.InodeKind) eggs.InodeID {
	s.next++
	return eggs.MakeInodeID(kind, s.next)
}

// reads are the operations that a snapshot allows.
var reads = []string{"Lookup", "Stat", "StatMany", "ReadDir", "Policies", "StatFS", "Open"}

// begin takes the lock, unless it fails.
func (m *Memory) begin(ctx context.Context, op string, id eggs.InodeID, name string) error {
	switch {
	case ctx.Err() != nil:
		return fail(op, id, name, eggs.Canceled)
	case m.s.frozen && !slices.Contains(reads, op):
		return fail(op, id, name, eggs.ReadOnly)
	}
	m.s.mu.Lock()
	return nil
}

func fail(op string, id eggs.InodeID, name string, k eggs.Kind) error {
	return &eggs.Error{Op: "fstest." + op, Inode: id, Name: name, Kind: k}
}

// live returns a directory, unless it was removed.
func (s *store) live(op string, id eggs.InodeID) (*inode, error) {
	n := s.inodes[id]
	switch {
	case n == nil:
		return nil, fail(op, id, "", eggs.NotExist)
	case !id.IsDir():
		return nil, fail(op, id, "", eggs.NotDir)
	case n.attr.Removed:
		return nil, fail(op, id, "", eggs.NotExist)
	}
	return n, nil
}

// parent is live for an operation on names, which it validates first.
func (s *store) parent(op string, dir eggs.InodeID, names ...string) (*inode, error) {
	for _, name := range names {
		if err := eggs.CheckName(name); err != nil {
			return nil, err
		}
	}
	return s.live(op, dir)
}

func (n *inode) search(cursor uint64, name string) (int, bool) {
	i := sort.Search(len(n.entries), func(i int) bool {
		e := n.entries[i]
		return e.cursor > cursor || e.cursor == cursor && e.name >= name
	})
	return i, i < len(n.entries) && n.entries[i].name == name && n.entries[i].cursor == cursor
}

func (n *inode) find(name string) *edge {
	if i, ok := n.search(eggs.NameHash(name), name); ok {
		return n.entries[i]
	}
	return nil
}

// set makes name point to target. Its old target becomes a version.
func (n *inode) set(name string, target eggs.InodeID, now eggs.Time) {
	c := eggs.NameHash(name)
	i, ok := n.search(c, name)
	e := &edge{name, c, target, now}
	if ok {
		old := n.entries[i]
		n.past[name] = append(n.past[name], Version{old.target, old.time, true})
		n.entries[i] = e
	} else {
		n.entries = append(n.entries, nil)
		copy(n.entries[i+1:], n.entries[i:])
		n.entries[i] = e
	}
	n.attr.Mtime, n.attr.Ctime = now, now
}

// drop removes a name. owned says whether the version still owns the file.
func (n *inode) drop(name string, owned bool, now eggs.Time) {
	i, ok := n.search(eggs.NameHash(name), name)
	if !ok {
		return
	}
	old := n.entries[i]
	n.past[name] = append(n.past[name], Version{old.target, old.time, owned}, Version{0, now, false})
	n.entries = append(n.entries[:i], n.entries[i+1:]...)
	n.attr.Mtime, n.attr.Ctime = now, now
}

func (n *inode) copyAttr() client.Attr {
	a := n.attr
	a.Xattrs = maps.Clone(a.Xattrs)
	return a
}

// Policies returns the defaults, which Memory ignores.
func (m *Memory) Policies(ctx context.Context, dir eggs.InodeID) (eggs.Policies, error) {
	if err := m.begin(ctx, "Policies", dir, ""); err != nil {
		return eggs.Policies{}, err
	}
	defer m.s.mu.Unlock()
	_, err := m.s.live("Policies", dir)
	return eggs.DefaultPolicies(3, 6), err
}

// Quotas returns no quotas.
func (m *Memory) Quotas(ctx context.Context, dir eggs.InodeID) ([]client.Quota, error) {
	if err := m.begin(ctx, "Quotas", dir, ""); err != nil {
		return nil, err
	}
	defer m.s.mu.Unlock()
	_, err := m.s.live("Quotas", dir)
	return nil, err
}

// SetPolicy stores the tags, so that Stat shows them.
func (m *Memory) SetPolicy(ctx context.Context, dir eggs.InodeID, p *wire.Policies, clear uint32) error {
	if err := m.begin(ctx, "SetPolicy", dir, ""); err != nil {
		return err
	}
	defer m.s.mu.Unlock()
	d, err := m.s.live("SetPolicy", dir)
	if err != nil {
		return err
	}
	own := d.attr.Policies
	if own == nil {
		own = &wire.Policies{}
	}
	set := &wire.Policies{
		Snapshot: own.Snapshot, Span: own.Span, Stripe: own.Stripe, Inline: own.Inline, Files: own.Files,
	}
	if p.GetSnapshot() != nil || clear&1 != 0 {
		set.Snapshot = p.GetSnapshot()
	}
	if p.GetSpan() != nil || clear&2 != 0 {
		set.Span = p.GetSpan()
	}
	if p.GetStripe() != nil || clear&4 != 0 {
		set.Stripe = p.GetStripe()
	}
	if p.GetInline() != nil || clear&8 != 0 {
		set.Inline = p.GetInline()
	}
	if p.GetFiles() != nil || clear&16 != 0 {
		set.Files = p.GetFiles()
	}
	d.attr.Policies, d.attr.Ctime = set, m.s.now()
	return nil
}

// StatFS reports constant numbers: a Memory does not count its bytes.
func (m *Memory) StatFS(ctx context.Context) (client.StatFS, error) {
	if err := m.begin(ctx, "StatFS", 0, ""); err != nil {
		return client.StatFS{}, err
	}
	defer m.s.mu.Unlock()
	return client.StatFS{Capacity: 3 << 40, Free: 3 << 39, Expansion: 1.5}, nil
}

// Close does nothing, since other users still share the tree.
func (m *Memory) Close() error { return nil }
