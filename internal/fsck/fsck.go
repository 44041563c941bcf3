package fsck

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/wire"
)

// Config says what to check and what to do about it.
type Config struct {
	Client *client.Client
	Repair bool // repair what is safe to repair
	Trees  bool // check the metadata only, not the disks

	// Progress gets the share of the work that is done, 0 to 1. Calls do not overlap.
	Progress func(done float64)
}

// maxExamples is how many cases of one fault are listed. They show where to look; Count says how bad it is.
const maxExamples = 20

// Fault is all cases of one fault.
type Fault struct {
	Invariant uint32   `json:"invariant"` // its number in docs/reliability.md
	What      string   `json:"what"`
	Count     int      `json:"count"`
	Repaired  int      `json:"repaired"`
	Examples  []string `json:"examples"`
	Advice    string   `json:"advice,omitempty"`

	about []uint64 // the inode of each example, 0: none
}

// Report is what a check found.
type Report struct {
	Directories uint64   `json:"directories"`
	Files       uint64   `json:"files"`
	Blocks      uint64   `json:"blocks"`
	Disks       int      `json:"disks"` // that were checked
	Faults      []*Fault `json:"faults"`
	Notes       []string `json:"notes"`     // no faults: the nodes are repairing it, or are down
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
	report *Report
	facts  *wire.Facts

	miscounted []uint64 // directories with a wrong count of their own entries
}

// Run checks the cluster once. Faults are in the report; an error means that the check could not be finished.
func Run(ctx context.Context, cfg Config) (*Report, error) {
	began := time.Now()
	k := &check{c: cfg.Client, cfg: cfg, report: &Report{
		Faults: []*Fault{}, Notes: []string{}, Unchecked: []string{},
	}}
	err := k.run(ctx)
	slices.SortStableFunc(k.report.Faults, func(a, b *Fault) int { return cmp.Compare(a.Invariant, b.Invariant) })
	k.report.Seconds = time.Since(began).Seconds()
	return k.report, err
}

func (k *check) run(ctx context.Context) error {
	snapshot, err := k.c.Snapshot(ctx)
	if err != nil {
		return err
	}
	defer snapshot.Close()
	a, err := k.c.QueryCDC(ctx, &wire.CdcQuery{Query: &wire.CdcQuery_GetFacts{GetFacts: &wire.GetFacts{}}})
	if err != nil {
		return err
	}
	k.facts = a.GetFacts()
	t := &tree{}
	if err := k.coordinator(ctx, snapshot, t, true); err != nil {
		return err
	}
	if err := k.shards(ctx, snapshot, t); err != nil {
		return err
	}
	if err := k.tree(ctx, t); err != nil {
		return err
	}
	if err := k.replicas(ctx); err != nil {
		return err
	}
	k.recountAll(ctx)
	return k.name(ctx, snapshot)
}

// ownFaults reports the faults that a group has found in itself.
func (k *check) ownFaults(where string, faults []*wire.Fault) {
	for _, f := range faults {
		if f.Dir != 0 {
			k.report.fault(f.Invariant, miscount, "--repair counts them again").add(f.Dir, "%s: %s", where, f.Text)
			k.miscounted = append(k.miscounted, f.Dir)
			continue
		}
		k.report.fault(f.Invariant, "a broken rule of one group", "").add(0, "%s: %s", where, f.Text)
	}
}

func (k *check) coordinator(ctx context.Context, snapshot *client.Snapshot, t *tree, own bool) error {
	return snapshot.Survey(ctx, &wire.SurveyGroup{Group: uint32(eggs.CDCGroup)}, func(s *wire.Survey) error {
		if own {
			k.ownFaults("coordinator", s.Faults)
		}
		t.takeParents(s)
		return nil
	})
}

// shardSurvey is what one shard says about itself.
type shardSurvey struct {
	tree   tree
	faults []*wire.Fault
	files  uint64
	blocks shardBlocks
	err    error
}

// ahead is how many shards are read before it is their turn. More would only cost memory.
const ahead = 4

// shards reads all shards, some at a time, and compares each with the disks. It takes them in order, as disks list
// their blocks by shard.
func (k *check) shards(ctx context.Context, snapshot *client.Snapshot, t *tree) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	parts := uint32(partFaults | partTree)
	var disks *disks
	if !k.cfg.Trees {
		parts |= partBlocks
		disks = k.openDisks()
	}
	coming := make(chan chan *shardSurvey, ahead)
	go func() {
		defer close(coming)
		for s := range eggs.Shards {
			answer := make(chan *shardSurvey, 1)
			select {
			case coming <- answer:
			case <-ctx.Done():
				return
			}
			go func() { answer <- readShard(ctx, snapshot, eggs.ShardID(s), parts) }()
		}
	}()
	shard := eggs.ShardID(0)
	for answer := range coming {
		p := <-answer
		if p.err != nil {
			return p.err
		}
		k.ownFaults(fmt.Sprintf("shard %d", shard), p.faults)
		k.report.Files += p.files
		t.add(&p.tree)
		if disks != nil {
			if err := disks.compare(ctx, shard, &p.blocks); err != nil {
				return err
			}
		}
		k.progress((float64(shard) + 1) / eggs.Shards * 0.98) // ShardID(255)+1 is 0
		shard++
	}
	if err := ctx.Err(); err != nil {
		return &eggs.Error{Op: "fsck.Run", Kind: eggs.Canceled, Err: err}
	}
	if disks != nil {
		disks.finish(ctx)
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

func readShard(ctx context.Context, snapshot *client.Snapshot, s eggs.ShardID, parts uint32) *shardSurvey {
	p := &shardSurvey{}
	p.err = snapshot.Survey(ctx, &wire.SurveyGroup{Group: uint32(s), Parts: parts}, func(w *wire.Survey) error {
		for _, f := range w.Faults {
			if f.Invariant == unjudged {
				p.blocks.unjudged = f.Text
			} else {
				p.faults = append(p.faults, f)
			}
		}
		p.files += w.Files
		p.tree.take(w)
		p.blocks.take(w)
		return nil
	})
	return p
}
