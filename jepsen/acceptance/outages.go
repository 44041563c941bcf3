package acceptance

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/internal/display"
)

const (
	pollInterval = 500 * time.Millisecond
	// statusLimit covers two rounds of queries to silent nodes, and an election.
	statusLimit = 8 * time.Second
	// wholeCluster is the subject of an outage in which some shards can't work.
	wholeCluster = "cluster"
)

// outage is a time in which a node, a disk or the cluster did not work.
type outage struct {
	Subject string    `json:"subject"`
	What    string    `json:"what"`
	Begin   time.Time `json:"begin"`
	End     time.Time `json:"end,omitzero"`
	// Restarted is when the new process started, if the subject is a node that did not survive.
	Restarted int64 `json:"restarted,omitempty"`
	// Unseen says that only the restart was noticed, so the outage lies somewhere between Begin and End.
	Unseen bool `json:"unseen,omitempty"`
}

// baseline is what changes when a node restarts, or a disk finds a bad block.
type baseline struct {
	Started map[string]int64     `json:"started"` // by the subject of a node
	Disks   map[string]diskCount `json:"disks"`   // by id
}

type diskCount struct {
	Opened int64  `json:"opened"`
	Bad    uint64 `json:"bad,omitempty"` // since then
}

func nodeSubject(id uint64) string { return "node " + display.ShortID(id) }

// faultsIn describes what does not work according to a status, by subject.
func faultsIn(st *client.ClusterStatus) map[string]string {
	faults := map[string]string{}
	views, dead := 0, map[uint64]int{}
	for _, n := range st.Nodes {
		views += min(len(n.Members), 1)
		for _, m := range n.Members {
			if m.State == "dead" {
				dead[m.Id]++
			}
		}
	}
	for _, n := range st.Nodes {
		if name := nodeSubject(n.Id); 2*dead[n.Id] > views {
			faults[name] = fmt.Sprintf("%s at %s is cut off from the other nodes", name, n.Address)
		}
	}
	for _, p := range st.Problems {
		switch p.Code {
		case "node-down", "node-unreachable":
			faults["node "+p.Subject] = p.What
		case "disk-failed", "disk-missing", "disk-hangs", "disk-read-only":
			faults["disk "+p.Subject] = p.What
		case "no-majority", "replicas-lost":
			faults[wholeCluster] = p.What
		}
	}
	return faults
}

// isGivenUp reports whether the operator has retired, replaced or removed the subject of an outage.
func isGivenUp(st *client.ClusterStatus, subject string) bool {
	facts := st.NewestFacts()
	for _, d := range facts.GetDisks() {
		if subject == "disk "+eggs.DiskID(d.Id).String() {
			return d.Retired || d.Replaced
		}
	}
	for _, n := range facts.GetNodes() {
		if subject == nodeSubject(n.Id) {
			return n.Removed || n.Lost
		}
	}
	return false
}

// watcher follows a cluster's status. It prints outages and damaged disks as they appear, and adds them to the ledger.
type watcher struct {
	client *client.Client
	ledger *ledger
	say    func(format string, a ...any)

	mu      sync.Mutex
	polled  time.Time // when the last finished poll began
	status  *client.ClusterStatus
	open    map[string]*outage
	last    baseline
	accused map[diskDamage]bool
}

func newWatcher(c *client.Client, l *ledger, h header, say func(string, ...any)) *watcher {
	w := &watcher{
		client: c, ledger: l, say: say, polled: h.Started, open: map[string]*outage{}, accused: map[diskDamage]bool{},
		last: baseline{Started: map[string]int64{}, Disks: map[string]diskCount{}},
	}
	maps.Copy(w.last.Started, h.Before.Started)
	maps.Copy(w.last.Disks, h.Before.Disks)
	return w
}

// resumeWatcher returns a watcher that continues a ledger. Outages that it finds, or finds ended, are dated by the last
// record and the present, so they may have been shorter.
func resumeWatcher(c *client.Client, l *ledger, run *contents, say func(string, ...any)) *watcher {
	w := newWatcher(c, l, run.header, say)
	for _, f := range run.files {
		w.polled = f.Time
	}
	for _, o := range run.outages {
		if o.End.IsZero() {
			w.open[o.Subject] = &o
		}
		if o.Restarted != 0 {
			w.last.Started[o.Subject] = o.Restarted
		}
	}
	for _, d := range run.damage {
		w.accused[d] = true
	}
	return w
}

func baselineOf(st *client.ClusterStatus) baseline {
	b := baseline{Started: map[string]int64{}, Disks: map[string]diskCount{}}
	for _, n := range st.Nodes {
		b.Started[nodeSubject(n.Id)] = n.Started
		for _, d := range n.Disks {
			if d.Error == "" {
				b.Disks[eggs.DiskID(d.Id).String()] = diskCount{d.Opened, d.BadBlocks}
			}
		}
	}
	return b
}

// run polls until ctx ends.
func (w *watcher) run(ctx context.Context) {
	for ok := true; ok; ok = backoff.Sleep(ctx, pollInterval) {
		began := time.Now()
		limited, cancel := context.WithTimeout(ctx, statusLimit)
		st, _ := w.client.ClusterStatus(limited) // nil if no node answers
		cancel()
		if ctx.Err() == nil {
			w.observe(began, st)
		}
	}
}

// observe compares a status with the one before.
func (w *watcher) observe(began time.Time, st *client.ClusterStatus) {
	w.mu.Lock()
	defer w.mu.Unlock()
	faults, now := map[string]string{wholeCluster: "no node answers"}, baseline{}
	if st != nil {
		faults, now, w.status = faultsIn(st), baselineOf(st), st
		w.findDamage(st, now)
		maps.DeleteFunc(w.last.Started, func(name string, _ int64) bool { return isGivenUp(st, name) })
		for _, n := range st.Nodes { // a busy node may be unready too, so that only prolongs an outage
			if name := nodeSubject(n.Id); !n.Ready && w.open[name] != nil {
				faults[name] = w.open[name].What
			}
		}
	}
	for name := range w.last.Started { // a node that has just started may not list the others yet
		if _, answers := now.Started[name]; !answers && faults[name] == "" {
			faults[name] = name + " does not answer"
		}
	}
	for _, subject := range slices.Sorted(maps.Keys(faults)) {
		w.begin(subject, faults[subject], began)
	}
	for _, name := range slices.Sorted(maps.Keys(now.Started)) {
		if before, known := w.last.Started[name]; known && before != now.Started[name] {
			unseen := w.open[name] == nil
			o := w.begin(name, name+" has restarted", w.polled)
			o.Restarted, o.Unseen = now.Started[name], unseen
		}
	}
	for _, subject := range slices.Sorted(maps.Keys(w.open)) {
		if o := w.open[subject]; st != nil && faults[subject] == "" {
			how := "is back"
			if isGivenUp(st, subject) {
				how = "was given up"
				o.What += "; it " + how
			}
			o.End = time.Now()
			delete(w.open, subject)
			w.ledger.add(record{Outage: o})
			w.say("%s %s after %s", subject, how, o.End.Sub(o.Begin).Round(100*time.Millisecond))
		}
	}
	maps.Copy(w.last.Started, now.Started)
	maps.Copy(w.last.Disks, now.Disks)
	w.polled = began
}

// begin returns the subject's outage, which may be new.
func (w *watcher) begin(subject, what string, at time.Time) *outage {
	if w.open[subject] == nil {
		w.open[subject] = &outage{Subject: subject, What: what, Begin: at}
		w.ledger.add(record{Outage: w.open[subject]})
		w.say("outage: %s", what)
	}
	return w.open[subject]
}

// findDamage records what the nodes themselves have found wrong with their storage.
func (w *watcher) findDamage(st *client.ClusterStatus, now baseline) {
	for _, n := range st.Nodes {
		for _, d := range n.Disks {
			id := eggs.DiskID(d.Id).String()
			before, count := w.last.Disks[id], now.Disks[id]
			if count.Opened != before.Opened {
				before.Bad = 0
			}
			if count.Bad > before.Bad || d.LostBlocks {
				w.accuseLocked(w.diskNameLocked(d.Id), "its node has found blocks missing or corrupt")
			}
		}
	}
	for _, p := range st.Problems {
		if p.Code == "state-damaged" {
			w.accuseLocked("the data directory of node "+p.Subject, p.What)
		}
	}
}

// accuse records damage on a disk.
func (w *watcher) accuse(disk, what string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.accuseLocked(disk, what)
}

func (w *watcher) accuseLocked(disk, what string) {
	if d := (diskDamage{disk, what}); !w.accused[d] {
		w.accused[d] = true
		w.ledger.add(record{Damage: &d})
		w.say("DAMAGE on %s: %s", disk, what)
	}
}

// diskName returns a disk's id and, as far as they are known, its path and node.
func (w *watcher) diskName(id uint64) string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.diskNameLocked(id)
}

func (w *watcher) diskNameLocked(id uint64) string {
	name := "disk " + eggs.DiskID(id).String()
	if w.status == nil {
		return name
	}
	for _, n := range w.status.Nodes {
		for _, d := range n.Disks {
			if d.Id == id {
				return fmt.Sprintf("%s (%s at %s)", name, strings.TrimSpace(d.Path+" "+d.Drive), n.Address)
			}
		}
	}
	return name
}

// lastStatus returns the last status that a node has given, or nil.
func (w *watcher) lastStatus() *client.ClusterStatus {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.status
}

// down describes the present outages.
func (w *watcher) down() (all []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, subject := range slices.Sorted(maps.Keys(w.open)) {
		all = append(all, w.open[subject].What)
	}
	return all
}

// await waits for a poll that begins after the call, and whose outages satisfy a condition. It reports whether there
// was one before ctx ended.
func (w *watcher) await(ctx context.Context, holds func(open map[string]*outage) bool) bool {
	for called := time.Now(); backoff.Sleep(ctx, pollInterval/5); {
		w.mu.Lock()
		ok := w.polled.After(called) && holds(w.open)
		w.mu.Unlock()
		if ok {
			return true
		}
	}
	return false
}

func noOutage(open map[string]*outage) bool { return len(open) == 0 }
