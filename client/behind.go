package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/lease"
	"eggsfs/internal/rpc"
	"eggsfs/wire"
)

// With Config.WriteBehind a change of names or attributes returns before it is sent, if this client has an exclusive
// lease of the directory: nobody else is told anything of it before the leader has got all changes (package lease).
//
// Changes leave in rounds (see behind.rounds). Whatever is not done behind, questions included, first waits for what is
// behind in the same directories.

// Limits of what is behind.
const (
	// behindMost and behindBytes bound a crash's loss, and memory: some kilobytes each, and the contents of small
	// files.
	behindMost  = 4096
	behindBytes = 64 << 20
)

// behind are the changes that returned and have not landed yet.
type behind struct {
	c *Client

	mu      sync.Mutex
	all     map[*late]struct{}
	last    map[lease.Touch]*late // the latest change of a name, or of an inode's attributes
	next    []*late               // the round that gathers
	running bool
	beating bool
	bytes   int
	overdue map[eggs.GroupID]int // changes that their group has not taken in time
	landed  chan struct{}        // closed when a change lands, then another one
	wanted  chan struct{}        // holds a token when somebody waits for a change
	lost    map[eggs.InodeID]error
	asked   map[eggs.InodeID]time.Time // when an exclusive lease was asked for last; zero: the directory is new

	answered, failed atomic.Uint64
}

// late is a change that is behind.
type late struct {
	what  string
	dir   eggs.InodeID // in which it is, or the directory itself
	file  eggs.InodeID // whose attributes it is about, or which it makes; 0: none
	w     *writer      // that makes the file; nil: none
	set   *lateAttr    // the attributes that it changes, if it does nothing else
	own   *ownChange
	run   func(context.Context, *late) error
	name  string       // that leads to "to" when it is done
	to    eggs.InodeID // 0: the name does not lead to gone
	gone  eggs.InodeID
	after []*late // earlier changes of the same
	bytes int
	since time.Time
	sent  bool // under behind.mu

	done    chan struct{}
	overdue chan struct{} // closed when its group has not taken it in time

	told atomic.Bool // own is part of a request
}

func newBehind(c *Client) *behind {
	return &behind{
		c: c, all: map[*late]struct{}{}, last: map[lease.Touch]*late{}, overdue: map[eggs.GroupID]int{},
		landed: make(chan struct{}), wanted: make(chan struct{}, 1),
		lost: map[eggs.InodeID]error{}, asked: map[eggs.InodeID]time.Time{},
	}
}

// addNew notes a directory that this client has made, and will probably fill.
func (b *behind) addNew(dir eggs.InodeID) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.remember(dir, time.Time{})
}

// remember notes when an exclusive lease was asked for. mu is held.
func (b *behind) remember(dir eggs.InodeID, t time.Time) {
	if len(b.asked) >= behindMost {
		clear(b.asked) // each costs another question at most
	}
	b.asked[dir] = t
}

// isNew reports, once, whether this client has made a directory.
func (b *behind) isNew(dir eggs.InodeID) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	t, is := b.asked[dir]
	if !is || !t.IsZero() {
		return false
	}
	b.remember(dir, time.Now())
	return true
}

// mayAsk reports whether an exclusive lease may be asked for. Where others are at work it is refused.
func (b *behind) mayAsk(dir eggs.InodeID) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if time.Since(b.asked[dir]) < lease.CommonTime {
		return false
	}
	b.remember(dir, time.Now())
	return true
}

// admit waits until there is room for another change. It reports false when there will be none soon, or when the group
// of its directory does not take changes. Then the caller waits for the change itself.
func (b *behind) admit(ctx context.Context, g eggs.GroupID) (ok bool, err error) {
	ctx, cancel := b.c.limit(ctx)
	defer cancel()
	for {
		b.mu.Lock()
		full := len(b.all) >= behindMost || b.bytes >= behindBytes && len(b.all) > 0
		overdue := 0
		for _, n := range b.overdue {
			overdue += n
		}
		stuck := b.overdue[g] > 0 || full && overdue == len(b.all)
		landed := b.landed
		b.mu.Unlock()
		if stuck || !full {
			return !stuck, nil
		}
		select {
		case <-landed:
		case <-ctx.Done():
			return false, rpc.TimeoutError(ctx, false, nil)
		case <-b.c.ctx.Done():
			return false, rpc.TimeoutError(b.c.ctx, false, nil)
		}
	}
}

// landing waits until some change lands. It reports false if none of the group is behind, or when ctx ends before.
func (b *behind) landing(ctx context.Context, g eggs.GroupID) bool {
	b.mu.Lock()
	any := false
	for l := range b.all {
		any = any || l.dir.Shard().Group() == g
	}
	landed := b.landed
	b.mu.Unlock()
	if !any {
		return false
	}
	select {
	case <-landed:
		return true
	case <-ctx.Done():
		return false
	}
}

// add puts a change behind. touched is what it changes. mu is held.
func (b *behind) add(l *late, touched ...lease.Touch) {
	b.answered.Add(1)
	l.since, l.done, l.overdue = time.Now(), make(chan struct{}), make(chan struct{})
	follow := func(t lease.Touch) {
		if e := b.last[t]; e != nil {
			l.after = append(l.after, e)
		}
	}
	for _, t := range touched {
		follow(t)
		b.last[t] = l
		if t.Name != "" { // the directory's times are set after all that changes them
			follow(lease.Touch{Inode: t.Inode})
		}
	}
	if l.file.IsDir() { // whose times are set last
		for e := range b.all {
			if e.dir == l.file {
				l.after = append(l.after, e)
			}
		}
	}
	b.all[l] = struct{}{}
	b.bytes += l.bytes
	b.next = append(b.next, l)
	if !b.running {
		b.running = b.c.spawn(b.rounds)
	}
	if !b.beating {
		b.beating = b.c.spawn(b.beat)
	}
}

// Pending returns how many changes have returned and have not landed yet.
func (c *Client) Pending() int {
	if c.behind == nil {
		return 0
	}
	c.behind.mu.Lock()
	defer c.behind.mu.Unlock()
	return len(c.behind.all)
}

// about lists the changes behind in some directories and of some files; nil: all.
func (b *behind) about(ids []uint64) []*late {
	return b.those(func(l *late) bool {
		return ids == nil || slices.Contains(ids, uint64(l.dir)) || l.file != 0 && slices.Contains(ids, uint64(l.file))
	})
}

// recalled lists the changes behind that a recall wants: in some directories, or, for a new leader, all in its group.
func (b *behind) recalled(r *wire.Recall) []*late {
	if len(r.Inodes) > 0 {
		return b.about(r.Inodes)
	}
	in := eggs.ShardID(r.Group)
	return b.those(func(l *late) bool { return l.dir.Shard() == in || l.file != 0 && l.file.Shard() == in })
}

// hasUnsent reports whether changes that a recall is about have not landed yet.
func (c *Client) hasUnsent(r *wire.Recall) bool {
	return c.behind != nil && len(c.behind.recalled(r)) > 0
}

// sendAll sends the changes that a recall is about, and waits for them.
func (c *Client) sendAll(r *wire.Recall) {
	if c.behind != nil {
		c.behind.flush(c.behind.recalled(r))
	}
}

func (b *behind) those(wanted func(*late) bool) (list []*late) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for l := range b.all {
		if wanted(l) {
			list = append(list, l)
		}
	}
	return list
}

// flush sends changes now, and waits for them.
func (b *behind) flush(list []*late) {
	if len(list) == 0 {
		return
	}
	wanted := make(map[*late]bool, len(list))
	for _, l := range list {
		wanted[l] = true
	}
	var now, later []*late
	b.mu.Lock()
	for _, l := range b.next {
		if wanted[l] {
			now = append(now, l)
		} else {
			later = append(later, l)
		}
	}
	b.next = later
	b.mu.Unlock()
	b.send(now)
	for _, l := range list {
		<-l.done
	}
}

// settle waits for what is behind in some directories and of some files, before something else is done with them.
func (c *Client) settle(ctx context.Context, ids []uint64) error {
	if c.behind == nil || len(ids) == 0 {
		return nil
	}
	return c.behind.wait(ctx, c.behind.about(ids))
}

// settleAll is settle for something that may concern any directory. It does not wait for groups that take nothing: they
// recall this client's leases before they do such a thing.
func (c *Client) settleAll(ctx context.Context) error {
	if c.behind == nil {
		return nil
	}
	return c.behind.waitUnless(ctx, c.behind.about(nil), func(l *late) <-chan struct{} { return l.overdue })
}

// wait returns when changes have landed. It fails when that takes longer than a call may.
func (b *behind) wait(ctx context.Context, list []*late) error {
	return b.waitUnless(ctx, list, func(*late) <-chan struct{} { return nil })
}

// waitUnless is wait without the changes whose channel is closed.
func (b *behind) waitUnless(ctx context.Context, list []*late, not func(*late) <-chan struct{}) error {
	if len(list) == 0 {
		return nil
	}
	ctx, cancel := b.c.limit(ctx)
	defer cancel()
	select {
	case b.wanted <- struct{}{}:
	default:
	}
	for _, l := range list {
		select {
		case <-l.done:
		case <-not(l):
		case <-ctx.Done():
			return rpc.TimeoutError(ctx, false, errors.New("earlier changes wait for the cluster"))
		}
	}
	return nil
}

// Syncer is an API that can wait for changes that have returned already. *Client is one.
type Syncer interface {
	Sync(ctx context.Context) error
}

var _ Syncer = (*Client)(nil)

// Sync returns when all changes have landed that returned before. With Config.WriteBehind they may not have. It fails
// with Kind IO, once, if one of them was lost.
func (c *Client) Sync(ctx context.Context) error {
	b := c.behind
	if b == nil {
		return nil
	}
	if err := b.wait(ctx, b.about(nil)); err != nil {
		return fail("Sync", 0, "", fmt.Errorf("%w: %s", err, describeChanges(b.about(nil))))
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	for id, err := range b.lost {
		n := len(b.lost)
		clear(b.lost)
		return fail("Sync", id, "", &eggs.Error{
			Kind: eggs.IO,
			Err:  fmt.Errorf("%d files or directories have lost a change that had been answered: %w", n, err),
		})
	}
	return nil
}

// describeChanges lists changes for an error message, oldest first.
func describeChanges(list []*late) string {
	const most = 20 // changes: the message stays within a line of syslog
	slices.SortFunc(list, func(a, b *late) int { return a.since.Compare(b.since) })
	var names []string
	for _, l := range list[:min(len(list), most)] {
		names = append(names, fmt.Sprintf("%s in directory %v", l.what, l.dir))
	}
	if len(list) > most {
		names = append(names, fmt.Sprintf("and %d more", len(list)-most))
	}
	return strings.Join(names, ", ")
}

// takeLost returns, once, that an earlier change in a directory was lost.
func (b *behind) takeLost(dir eggs.InodeID) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	err := b.lost[dir]
	if err == nil {
		return nil
	}
	delete(b.lost, dir)
	return &eggs.Error{Kind: eggs.IO, Err: fmt.Errorf("an earlier change in this directory was lost: %w", err)}
}

// end sends what is behind before the client closes, and tells what it could not send.
func (b *behind) end() error {
	err := b.c.Sync(context.Background())
	if left := len(b.about(nil)); left > 0 {
		err = fail("Close", 0, "", &eggs.Error{
			Kind: eggs.IO, Err: fmt.Errorf("%d changes that had been answered are lost: %w", left, err),
		})
	}
	if err != nil {
		b.c.log.Error("changes that had been answered are lost", "err", err)
	}
	return err
}
