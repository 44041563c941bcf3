package usage

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/internal/metrics"
	"eggsfs/internal/progress"
	"eggsfs/wire"
)

// Limits of the accounting of volumes.
const (
	accountingInterval = 10 * time.Second
	// shardTimeout is how long a shard may be silent. With parallelQueries it keeps a round shorter than the
	// interval, however many shards are down.
	shardTimeout    = 2 * time.Second
	parallelQueries = 64
	// maxInStatus bounds the volumes in a node's status.
	maxInStatus = 20
)

// Shards is the part of client.Operator that an Accountant uses.
type Shards interface {
	Shard(ctx context.Context, shard eggs.ShardID, verbs ...*wire.Verb) (*wire.ShardReply, error)
	Query(ctx context.Context, q *wire.ShardQuery) (*wire.ShardAnswer, error)
}

// AccountantConfig says what an Accountant works with.
type AccountantConfig struct {
	Client  Shards
	Volumes func() []uint64 // the ids of the roots, in increasing order
	// Indexes returns, for each shard for which it is known, the index of the last entry that changed the shard. A
	// shard is not queried while that stays the same.
	Indexes func(context.Context) map[eggs.ShardID]uint64
	Logger  *slog.Logger // default: discard
}

// Accountant adds up what each volume stores in all shards, and records the total in the volume's root. It also keeps
// the usage and limits of all volumes, for monitoring. Its state is only a cache.
type Accountant struct {
	cfg  AccountantConfig
	last atomic.Pointer[accounts]

	mu     sync.Mutex // held during a round
	shards [eggs.Shards]shardAccount
	totals map[uint64]uint64 // by volume: the sum of shards[].stored
	paths  map[uint64]volumePath
}

// shardAccount is the last answer of a shard.
type shardAccount struct {
	stored  *wire.StoredBytes    // nil until the shard has answered
	ids     []uint64             // the roots that it was asked about
	roots   []*wire.VolumeStatus // those that exist
	index   uint64               // the answer includes this entry, if indexed
	indexed bool
	silent  bool // it did not answer in the last round
}

// accounts is the result of a round. It is immutable.
type accounts struct {
	all     []*wire.VolumeStatus
	summary *wire.VolumeList
}

// NewAccountant returns an accountant; Run starts it.
func NewAccountant(cfg AccountantConfig) *Accountant {
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	return &Accountant{cfg: cfg, totals: map[uint64]uint64{}}
}

// Volumes returns all volumes as of the last round, the fullest first. The result is read-only. a may be nil.
func (a *Accountant) Volumes() []*wire.VolumeStatus { return a.accounts().all }

// Summary returns the counts and the first of Volumes, or nil if there are none. It is read-only. a may be nil.
func (a *Accountant) Summary() *wire.VolumeList { return a.accounts().summary }

func (a *Accountant) accounts() *accounts {
	if a == nil {
		return &accounts{}
	}
	return cmp.Or(a.last.Load(), &accounts{})
}

// Run does a round at once, and then periodically until ctx ends.
func (a *Accountant) Run(ctx context.Context) {
	round := func(ctx context.Context) {
		if err := a.Round(ctx); err != nil && ctx.Err() == nil {
			a.cfg.Logger.Debug("the stored bytes of volumes are incomplete", "err", err)
		}
	}
	round(ctx)
	backoff.Every(ctx, accountingInterval, round)
}

// Round updates the totals once. Without volumes it sends no request. The error is that of a shard that did not answer.
func (a *Accountant) Round(ctx context.Context) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	volumes := a.cfg.Volumes()
	if len(volumes) == 0 {
		a.last.Store(nil)
		return nil
	}
	err := a.readShards(ctx, volumes)
	err = cmp.Or(err, a.reportTotals(ctx))
	err = cmp.Or(err, a.updatePaths(ctx))
	a.publish()
	return err
}

// readShards queries the shards that have changed. One that does not answer keeps its last answer.
func (a *Accountant) readShards(ctx context.Context, volumes []uint64) error {
	var ids [eggs.Shards][]uint64
	for _, id := range volumes {
		s := eggs.InodeID(id).Shard()
		ids[s] = append(ids[s], id)
	}
	indexes := a.cfg.Indexes(ctx) // before the queries, whose answers are then at least as new
	var totals sync.Mutex
	var group errgroup.Group
	group.SetLimit(parallelQueries)
	for i := range a.shards {
		shard, have := eggs.ShardID(i), &a.shards[i]
		index, indexed := indexes[shard]
		if indexed && have.indexed && index == have.index && slices.Equal(ids[i], have.ids) {
			have.silent = false
			continue
		}
		group.Go(func() error {
			next, err := a.readShard(ctx, shard, ids[i])
			if err != nil {
				have.silent = true
				have.roots = slices.DeleteFunc(have.roots, func(v *wire.VolumeStatus) bool {
					return !slices.Contains(ids[i], v.Id)
				})
				return err
			}
			next.index, next.indexed = index, indexed
			totals.Lock()
			defer totals.Unlock()
			a.replaceStored(have.stored, next.stored)
			*have = next
			return nil
		})
	}
	return group.Wait()
}

// readShard asks a shard what volumes store in it, and about the roots that it has.
func (a *Accountant) readShard(ctx context.Context, shard eggs.ShardID, ids []uint64) (shardAccount, error) {
	ctx, cancel := progress.WithTimeout(ctx, shardTimeout)
	defer cancel()
	answer, err := a.cfg.Client.Query(ctx, &wire.ShardQuery{
		Shard: uint32(shard), Query: &wire.ShardQuery_ListStored{ListStored: &wire.ListStored{}},
	})
	s := shardAccount{stored: cmp.Or(answer.GetListStored(), &wire.StoredBytes{}), ids: ids}
	if err == nil && len(ids) > 0 {
		answer, err = a.cfg.Client.Query(ctx, &wire.ShardQuery{
			Shard: uint32(shard), Query: &wire.ShardQuery_StatVolumes{StatVolumes: &wire.StatVolumes{Ids: ids}},
		})
		s.roots = answer.GetStatVolumes().GetVolumes()
	}
	return s, err
}

// replaceStored replaces one shard's part of the totals.
func (a *Accountant) replaceStored(was, is *wire.StoredBytes) {
	for i, id := range is.Volumes {
		a.totals[id] += is.Bytes[i]
	}
	for i, id := range was.GetVolumes() {
		if a.totals[id] -= was.Bytes[i]; a.totals[id] == 0 {
			delete(a.totals, id)
		}
	}
}

// reportTotals records the totals that differ from those in the roots. Until every shard has answered once, a total may
// be too low, and must not replace a higher one that an earlier accountant has recorded.
func (a *Accountant) reportTotals(ctx context.Context) error {
	complete := !slices.ContainsFunc(a.shards[:], func(s shardAccount) bool { return s.stored == nil })
	var group errgroup.Group
	group.SetLimit(parallelQueries)
	for i := range a.shards {
		var due []*wire.VolumeStatus
		for _, v := range a.shards[i].roots {
			if total := a.totals[v.Id]; total > v.Stored || total < v.Stored && complete {
				due = append(due, v)
			}
		}
		if len(due) > 0 && !a.shards[i].silent {
			group.Go(func() error { return a.report(ctx, eggs.ShardID(i), due) })
		}
	}
	return group.Wait()
}

// report records the totals of some roots of one shard.
func (a *Accountant) report(ctx context.Context, shard eggs.ShardID, roots []*wire.VolumeStatus) error {
	ctx, cancel := progress.WithTimeout(ctx, shardTimeout)
	defer cancel()
	for part := range slices.Chunk(roots, batch) {
		verbs := make([]*wire.Verb, len(part))
		for i, v := range part {
			report := &wire.ReportStored{Volume: v.Id, Bytes: a.totals[v.Id]}
			verbs[i] = &wire.Verb{Verb: &wire.Verb_ReportStored{ReportStored: report}}
		}
		if _, err := a.cfg.Client.Shard(ctx, shard, verbs...); err != nil {
			return err
		}
		progress.Mark(ctx)
		for _, v := range part {
			v.Stored = a.totals[v.Id]
		}
	}
	return nil
}

// publish makes the result of a round visible, and forgets the paths of removed volumes.
func (a *Accountant) publish() {
	var all []*wire.VolumeStatus
	exists, summary := map[uint64]bool{}, &wire.VolumeList{}
	for i := range a.shards {
		for _, v := range a.shards[i].roots {
			exists[v.Id] = true
			all = append(all, &wire.VolumeStatus{
				Id: v.Id, Owner: v.Owner, Path: a.paths[v.Id].text, Bytes: v.Bytes, Files: v.Files, Stored: v.Stored,
				MaxBytes: v.MaxBytes, MaxFiles: v.MaxFiles, MaxStored: v.MaxStored,
			})
			if fill(v) >= metrics.VolumeNearLimit {
				summary.NearLimit++
			}
		}
	}
	maps.DeleteFunc(a.paths, func(id uint64, _ volumePath) bool { return !exists[id] })
	if len(all) == 0 {
		a.last.Store(nil)
		return
	}
	slices.SortFunc(all, func(x, y *wire.VolumeStatus) int {
		return cmp.Or(cmp.Compare(fill(y), fill(x)), cmp.Compare(y.Stored, x.Stored), cmp.Compare(x.Id, y.Id))
	})
	summary.Count, summary.Volumes = uint32(len(all)), all[:min(len(all), maxInStatus)]
	a.last.Store(&accounts{all, summary})
}

// fill returns the largest fraction of a limit that a volume uses. It is 0 without limits.
func fill(v *wire.VolumeStatus) float64 {
	of := func(used, limit uint64) float64 {
		if limit == 0 {
			return 0
		}
		return float64(used) / float64(limit)
	}
	return max(of(v.Bytes, v.MaxBytes), of(v.Files, v.MaxFiles), of(v.Stored, v.MaxStored))
}
