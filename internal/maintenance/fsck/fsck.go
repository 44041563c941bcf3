package fsck

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/internal/client/cut"
	"eggsfs/internal/maintenance/repair"
	"eggsfs/internal/model/safety"
	"eggsfs/internal/spill"
	"eggsfs/wire"
)

// Config says what to check and what to do about it.
type Config struct {
	Client *client.Client
	Repair bool // repair what is safe to repair
	Trees  bool // check the metadata only, not the disks

	// Temp is where the lists of a large cluster are sorted.
	Temp spill.Config

	// Checkpoint names a file in which the progress is saved after each shard; "": none. If the file is there, the
	// check continues from it. It is removed when the check has ended with a report.
	Checkpoint string

	// Progress gets the share of the work that is done, 0 to 1. Calls do not overlap.
	Progress func(done float64)
}

// maxExamples is how many cases of one fault are listed. They show where to look; Count says how bad it is.
const maxExamples = 20

// Fault is all cases of one fault.
type Fault struct {
	Invariant uint32   `json:"invariant"` // its number in docs/internals/invariants.md
	What      string   `json:"what"`
	Count     int      `json:"count"`
	Repaired  int      `json:"repaired"`
	Examples  []string `json:"examples"`
	Advice    string   `json:"advice,omitempty"`

	about []uint64 // the inode of each example, 0: none

	// Of replicas that differ.
	outvoted []eggs.NodeID // they differ from the majority of some group
	tied     bool          // some group has no such majority
}

// Report is what a check found.
type Report struct {
	Directories uint64   `json:"directories"`
	Files       uint64   `json:"files"`
	Anchors     uint64   `json:"anchors,omitempty"` // files with hard links, including deleted ones
	Blocks      uint64   `json:"blocks"`
	Disks       int      `json:"disks"` // that were checked
	Faults      []*Fault `json:"faults"`
	Notes       []string `json:"notes"`     // no faults: the nodes are repairing it
	Unchecked   []string `json:"unchecked"` // what could not be checked, in words
	Seconds     float64  `json:"seconds"`
}

// Found counts the cases of all faults.
func (r *Report) Found() (n int) {
	for _, f := range r.Faults {
		n += f.Count
	}
	return n
}

// Repaired counts the cases that were repaired.
func (r *Report) Repaired() (n int) {
	for _, f := range r.Faults {
		n += f.Repaired
	}
	return n
}

// fault returns the entry of one kind of fault, a new one if there is none.
func (r *Report) fault(invariant uint32, what, advice string) *Fault {
	for _, f := range r.Faults {
		if f.Invariant == invariant && f.What == what {
			return f
		}
	}
	f := &Fault{Invariant: invariant, What: what, Advice: advice, Examples: []string{}}
	r.Faults = append(r.Faults, f)
	return f
}

func (f *Fault) add(about uint64, format string, a ...any) {
	if f.Count++; len(f.Examples) < maxExamples {
		f.Examples, f.about = append(f.Examples, fmt.Sprintf(format, a...)), append(f.about, about)
	}
}

// check is one run.
type check struct {
	c      *client.Client
	cfg    Config
	began  time.Time
	temp   *spill.Dir
	report *Report
	state  *state

	unconfirmed bool // the cluster was restored, and nobody has confirmed that

	snapshot *cut.Cut // nil while there is none
	tree     *tree    // what was read of it; nil if some shards were read from another one
}

// Run checks the cluster once. Faults are in the report; an error means that the check could not be finished.
func Run(ctx context.Context, cfg Config) (*Report, error) {
	k := newCheck(ctx, cfg)
	err := k.run(ctx)
	k.dropSnapshot()
	k.withholdRepairAdvice()
	slices.SortStableFunc(k.report.Faults, func(a, b *Fault) int { return cmp.Compare(a.Invariant, b.Invariant) })
	k.report.Seconds = time.Since(k.began).Seconds()
	return k.report, err
}

// afterRestore replaces the advice to repair, since every repair also erases leaked blocks.
const afterRestore = "repair nothing until the restore is confirmed: a newer backup may need the leaked blocks " +
	"(docs/runbook/restore.md)"

func (k *check) withholdRepairAdvice() {
	for _, f := range k.report.Faults {
		if k.unconfirmed && strings.HasPrefix(f.Advice, "--repair") {
			f.Advice = afterRestore
		}
	}
}

func newCheck(ctx context.Context, cfg Config) *check {
	k := &check{c: cfg.Client, cfg: cfg, began: time.Now(), temp: spill.New(ctx, cfg.Temp), report: &Report{
		Faults: []*Fault{}, Notes: []string{}, Unchecked: []string{},
	}}
	k.state = &state{Repair: cfg.Repair, Trees: cfg.Trees, Began: k.began, Report: k.report}
	return k
}

func (k *check) run(ctx context.Context) (err error) {
	if err := k.resume(); err != nil {
		return err
	}
	if k.snapshot, err = cut.Take(ctx, k.c); err != nil {
		return err
	}
	if err := k.withSnapshot(ctx, func() error { return k.shards(ctx) }); err != nil {
		return err
	}
	if err := k.checkTree(ctx); err != nil {
		return err
	}
	if err := k.replicas(ctx); err != nil {
		return err
	}
	k.recountAll(ctx)
	if err := k.withSnapshot(ctx, func() error { return k.name(ctx, k.snapshot) }); err != nil {
		return err
	}
	if err := k.temp.Err(); err != nil {
		return err
	}
	return k.removeCheckpoint()
}

// maxPatience is how long a check waits for a node: enough for a reboot.
const maxPatience = 10 * time.Minute

// persist calls f again while it fails with an error that again accepts. It waits for as long as the check has run, up
// to maxPatience: a short check ends soon, and a long one does not lose its work. A finished shard renews the wait.
func (k *check) persist(ctx context.Context, again func(error) bool, f func() error) error {
	var end time.Time
	for shard, pause := -1, 10*time.Millisecond; ; pause = min(2*pause, 5*time.Second) {
		err := f()
		if err == nil || !again(err) || ctx.Err() != nil {
			return err
		}
		if shard != k.state.Next {
			shard, end = k.state.Next, time.Now().Add(min(time.Since(k.began), maxPatience))
		} else if !time.Now().Before(end) {
			return err
		}
		if !backoff.Sleep(ctx, min(pause, time.Until(end))) {
			return err
		}
	}
}

// withSnapshot calls read with k.snapshot set, and again with a new snapshot if the nodes lose that one.
func (k *check) withSnapshot(ctx context.Context, read func() error) error {
	return k.persist(ctx, cut.Transient, func() (err error) {
		if k.snapshot == nil {
			if k.snapshot, err = cut.Take(ctx, k.c); err != nil {
				return err
			}
		}
		if err = read(); err != nil {
			k.dropSnapshot()
		}
		return err
	})
}

func (k *check) dropSnapshot() {
	if k.snapshot != nil {
		k.snapshot.Close()
	}
	if k.tree != nil {
		k.tree.close()
	}
	k.snapshot, k.tree = nil, nil
}

// ownFaults reports the faults that a group has found in itself.
func (k *check) ownFaults(where string, faults []*wire.Fault) {
	for _, f := range faults {
		if f.Dir != 0 {
			k.report.fault(f.Invariant, miscount, "--repair counts them again").add(f.Dir, "%s: %s", where, f.Text)
			k.state.Miscounted = append(k.state.Miscounted, f.Dir)
			continue
		}
		k.report.fault(f.Invariant, "a broken rule of one group", "").add(anchorIn(f.Text), "%s: %s", where, f.Text)
	}
}

// shardSurvey is what one shard says about itself.
type shardSurvey struct {
	tree   *tree
	faults []*wire.Fault
	blocks *shardBlocks
	err    error
}

func (p *shardSurvey) close() {
	p.tree.close()
	p.blocks.close()
}

// shards checks the shards that are left: each by itself, and against the disks. That needs no common moment, so each
// call may have another snapshot.
func (k *check) shards(ctx context.Context) error {
	parts := uint32(partFaults)
	if k.state.Next == 0 {
		parts, k.tree = parts|partTree, newTree(k.temp)
	}
	facts, err := k.facts(ctx)
	if err != nil {
		return err
	}
	k.unconfirmed = safety.RestoreUnconfirmed(facts)
	var disks *disks
	if !k.cfg.Trees {
		parts, disks = parts|partBlocks, k.openDisks(facts, k.c.Routes())
	}
	err = k.eachShard(ctx, k.snapshot, k.state.Next, parts, func(s eggs.ShardID, p *shardSurvey) error {
		if k.tree != nil {
			k.tree.add(p.tree)
		}
		if disks != nil {
			if err := disks.compare(ctx, s, p.blocks); err != nil {
				return err
			}
		}
		k.ownFaults(fmt.Sprintf("shard %d", s), p.faults)
		k.state.Next++
		if err := k.saveCheckpoint(); err != nil {
			return err
		}
		k.progress(float64(k.state.Next) / eggs.Shards * 0.98)
		return nil
	})
	if err == nil && disks != nil {
		disks.finish(ctx)
	}
	return err
}

func (k *check) facts(ctx context.Context) (*wire.Facts, error) {
	a, err := k.c.QueryCDC(ctx, &wire.CdcQuery{Query: &wire.CdcQuery_GetFacts{GetFacts: &wire.GetFacts{}}})
	return a.GetFacts(), err
}

// ahead is how many shards are read before it is their turn. More would only cost memory and temporary space.
const ahead = 4

// eachShard reads the shards from one on, some at a time, and passes them to f in order, as disks list their blocks.
func (k *check) eachShard(
	ctx context.Context, snapshot *cut.Cut, from int, parts uint32, f func(eggs.ShardID, *shardSurvey) error,
) error {
	ctx, cancel := context.WithCancel(ctx)
	var coming []chan *shardSurvey
	defer func() {
		cancel()
		for _, answer := range coming {
			(<-answer).close()
		}
	}()
	crowded := repair.NewPlacement(k.c.Routes()).Crowded
	for s := from; s < eggs.Shards; s++ {
		for len(coming) <= ahead && s+len(coming) < eggs.Shards {
			q, answer := &wire.SurveyGroup{Group: uint32(s + len(coming)), Parts: parts}, make(chan *shardSurvey, 1)
			coming = append(coming, answer)
			go func() {
				p := newShardSurvey(k.temp, crowded)
				err := snapshot.Retry(ctx, eggs.GroupID(q.Group), func() error {
					p.close()
					if p = newShardSurvey(k.temp, crowded); k.temp.Err() != nil {
						return k.temp.Err()
					}
					return snapshot.Survey(ctx, q, p.take)
				})
				p.err = err
				answer <- p
			}()
		}
		p := <-coming[0]
		coming = coming[1:]
		err := cmp.Or(k.temp.Err(), p.err)
		if err == nil {
			err = f(eggs.ShardID(s), p)
		}
		if p.close(); err != nil {
			return err
		}
	}
	return nil
}

func (k *check) progress(done float64) {
	if k.cfg.Progress != nil {
		k.cfg.Progress(done)
	}
}

// The parts of a survey, as wire.SurveyGroup has them.
const (
	partFaults = 1
	partTree   = 2
	partBlocks = 4
)

// unjudged is the invariant of the fault by which a shard says that it may have more blocks than it lists. It is
// raftshard.Unjudged.
const unjudged = 24

func newShardSurvey(temp *spill.Dir, crowded func([]eggs.DiskID, uint32) bool) *shardSurvey {
	return &shardSurvey{
		tree: newTree(temp), blocks: &shardBlocks{blocks: temp.Sorter(), spans: temp.Sorter(), crowded: crowded},
	}
}

func (p *shardSurvey) take(w *wire.Survey) error {
	for _, f := range w.Faults {
		if f.Invariant == unjudged {
			p.blocks.unjudged = f.Text
		} else {
			p.faults = append(p.faults, f)
		}
	}
	p.tree.take(w)
	p.blocks.take(w)
	return p.tree.temp.Err()
}
