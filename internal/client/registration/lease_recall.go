package registration

import (
	"errors"
	"slices"
	"sync"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/model/writelease"
	"eggsfs/wire"
)

// maxAnnounceWait is how long the return of a delegation waits for postponed links. A file may be busy for longer, with
// the upload that ends in its link, and a delegate that does not answer a recall is evicted.
const maxAnnounceWait = 5 * time.Second

// ErrRefused is the cause of the error of a request that the holder of another lease has refused.
var ErrRefused = errors.New("another mount is writing the file")

// LeaseHolder is the user of a write lease. Its methods are called in goroutines of their own.
type LeaseHolder interface {
	// Recall makes way for another client's request by Lease.Restrict or Lease.End. The shard learns of that when it
	// returns. After an error the lease has its old rights, and the request fails with the error's kind, unless that
	// says to try again. Calls for one lease do not overlap.
	Recall(l *Lease, q writelease.Request) error
	// Announce links a file for which Lease.Postpone has reported true.
	Announce()
	// Lost follows an eviction.
	Lost()
}

// Restrict stops the use of rights during LeaseHolder.Recall: see writelease.Rights.Yielding.
func (l *Lease) Restrict(q writelease.Request, until int64) {
	l.t.mu.Lock()
	defer l.t.mu.Unlock()
	l.state.Rights = l.state.Rights.Yielding(q, until)
}

// noticeLease acts on what the leader says about a lease. mu is held.
func (t *Table) noticeLease(d *directory, r *wire.WriteRecall) {
	l := d.leases.open[r.Lease]
	switch {
	case l == nil && r.Request != nil:
		d.endUnknownLease(r.Lease)
	case l == nil:
	case r.Request == nil:
		if l.request != nil && !l.request.done && l.sent > 0 {
			l.send()
		}
	default:
		l.recalls = slices.DeleteFunc(l.recalls, func(x *wire.WriteRecall) bool {
			return x.Client == r.Client && x.Waiting == r.Waiting
		})
		l.recalls = append(l.recalls, r)
		d.leases.due = d.leases.due || l.state.Lost
		l.deliver()
	}
	t.update(d)
}

// mayDeliver reports whether a recall is due. One may overtake the grant that it concerns, and must not precede the
// first use of that.
func (l *Lease) mayDeliver() bool {
	unused := l.request != nil && l.request.done
	return len(l.recalls) > 0 && l.holder != nil && !l.state.Lost && l.sent == l.answered && !unused
}

// deliver passes the next recall that is due to the holder. mu is held.
func (l *Lease) deliver() {
	for !l.recalling && l.mayDeliver() {
		r := l.recalls[0]
		l.recalls = l.recalls[1:]
		if r.Update >= l.yieldedIn && l.held.Conflicts(writelease.RequestOf(r.Request)) {
			l.recalling = true
			go l.answer(r) // Close does not wait for it, since the holder may wait for its kernel
		}
	}
}

// answer lets the holder answer a recall, and tells the shard.
func (l *Lease) answer(r *wire.WriteRecall) {
	t, d := l.t, l.d
	err := l.holder.Recall(l, writelease.RequestOf(r.Request))
	if err == nil {
		err = t.cfg.Namespace.Flush(t.ctx, d.id) // the grant names the newest version
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	switch kind := eggs.KindOf(err); {
	case l.state.Lost:
		d.leases.due = true
	case err == nil:
		l.held = l.state.Rights
	case kind == eggs.Timeout || kind == eggs.Unavailable || kind == eggs.Canceled:
		l.state.Rights = l.held
		l.recalling, l.recalls = false, nil // their clients repeat them
		return
	default:
		l.state.Rights = l.held
		d.leases.refusals = append(d.leases.refusals, &wire.WriteRefusal{Recall: r, Kind: uint32(kind)})
	}
	l.recalling = false
	l.yieldedIn = l.answered + 1
	l.send()
	l.deliver()
	t.update(d)
}

// afterAnnounce has the postponed links of a directory made in the background, and then calls done with mu held.
func (t *Table) afterAnnounce(d *directory, done func()) {
	var all sync.WaitGroup
	some := false
	for _, l := range d.leases.open {
		if l.postponed {
			l.postponed, some = false, true
			all.Go(l.holder.Announce)
		}
	}
	if !some {
		done()
		return
	}
	finish := sync.OnceFunc(func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		done()
	})
	limit := time.AfterFunc(maxAnnounceWait, finish)
	go func() {
		all.Wait()
		limit.Stop()
		finish()
	}()
}
