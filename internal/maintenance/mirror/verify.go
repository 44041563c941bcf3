package mirror

import (
	"context"
	"slices"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// Difference is a property of a path that the two sides disagree on.
type Difference struct {
	Path     string // relative to the roots, which are ""
	Property string // such as "type", "mode" or "checksum"
	// Source and Replica describe the values, with users' text quoted. The type of a missing entry is "missing".
	Source, Replica string
	Unreadable      bool // the round has recorded that the source could not read the file
}

// VerifyReport describes what Verify has compared.
type VerifyReport struct {
	// Base and Time are the name of the round and the time of its source snapshot. If further rounds were finished
	// meanwhile, they are those of the last one that was used.
	Base   string
	Time   eggs.Time
	Rounds int // how many were used

	Dirs, Files, Bytes int64 // that both sides have. Files include symlinks and special files
	Differences        int64
}

// Verify compares the snapshots of the last finished round in all mirrored properties, and passes each difference to
// found, which may be nil. Differences are not errors. It compares content by its stored checksums, and reads no block.
// It takes no token and changes nothing. If a round removes the snapshots meanwhile, it continues in that round's.
// Kind NotExist if there is no round to compare.
func Verify(ctx context.Context, cfg Config, found func(Difference)) (VerifyReport, error) {
	b, failed, err := lastRound(ctx, cfg)
	if err != nil {
		return VerifyReport{}, fail("Verify", err)
	}
	reload := func(ctx context.Context) (base, error) {
		b, more, err := lastRound(ctx, cfg)
		failed = slices.Compact(slices.Sorted(slices.Values(append(failed, more...))))
		return b, err
	}
	report, err := compare(ctx, cfg, b, reload, func(d Difference) {
		if d.Unreadable = slices.Contains(failed, d.Path); found != nil {
			found(d)
		}
	})
	return report, fail("Verify", err)
}

// lastRound returns the base, and its failed paths.
func lastRound(ctx context.Context, cfg Config) (base, []string, error) {
	m, err := cfg.Replica.Mirror(ctx, cfg.Volume)
	if err != nil {
		return base{}, nil, err
	}
	for {
		b, err := listBase(ctx, cfg, m)
		if err == nil {
			return b, m.Failed, nil
		}
		now, again := cfg.Replica.Mirror(ctx, cfg.Volume)
		if again != nil || now.Base == m.Base {
			return base{}, nil, err
		}
		m = now
	}
}

func listBase(ctx context.Context, cfg Config, m *wire.Mirror) (base, error) {
	if m.Base == "" {
		return base{}, fatal(eggs.NotExist, "no round has been finished, so there is nothing to compare: "+
			"run `eggs mirror run` first")
	}
	source, err := locateSource(ctx, cfg.Source, m)
	if err == nil {
		err = checkSource(m, source)
	}
	if err != nil {
		return base{}, err
	}
	sources, err := cfg.Source.NamedSnapshots(ctx, source.root)
	if err != nil {
		return base{}, err
	}
	replicas, err := cfg.Replica.NamedSnapshots(ctx, cfg.Volume)
	if err != nil {
		return base{}, err
	}
	return findBase(m, sources, replicas)
}
