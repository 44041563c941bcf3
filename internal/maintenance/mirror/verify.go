package mirror

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/health"
	"eggsfs/internal/maintenance/loss"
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
// found, which may be nil. Differences are not errors. It compares content by its stored checksums, and checks that it
// exists: see contentCheck.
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
	content, err := newContentCheck(ctx, cfg)
	if err != nil {
		return VerifyReport{}, fail("Verify", err)
	}
	report, err := compare(ctx, cfg, b, reload, content, func(d Difference) {
		if d.Unreadable = slices.Contains(failed, d.Path); found != nil {
			found(d)
		}
	})
	return report, fail("Verify", err)
}

// Record has the status of the replica's cluster warn of differences, until a report without any is recorded.
func (r VerifyReport) Record(ctx context.Context, cfg Config) error {
	all, err := cfg.Replica.NamedSnapshots(ctx, cfg.Volume)
	marker, marked := findSnapshot(all, isMarker)
	switch {
	case marked && r.Differences == 0:
		err = cfg.Replica.RemoveSnapshot(ctx, marker)
	case !marked && r.Differences > 0:
		_, err = cfg.Replica.MakeSnapshot(ctx, cfg.Volume, health.MarkerReplicaDiffers, client.SnapshotOptions{})
	}
	return err
}

func isMarker(s client.NamedSnapshot) bool { return s.Name == health.MarkerReplicaDiffers }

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
			"run `eggs mirror run VOLUME --source-key-file FILE` first")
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

// readable is the value of the property "content" on a side that can read the file. The others are "lost" and
// "unavailable".
const readable = "readable"

// contentCheck finds the files that either side cannot read. It probes the replica's blocks. For the source it relies
// on what that cluster knows, since a probe of small files would send most of their bytes between the sites.
type contentCheck struct{ source, replica *loss.Checker }

func newContentCheck(ctx context.Context, cfg Config) (*contentCheck, error) {
	source, err := loss.NewChecker(ctx, cfg.Source)
	replica, other := loss.NewChecker(ctx, cfg.Replica)
	return &contentCheck{source, replica}, cmp.Or(err, other)
}

// compare adds a difference even if both sides have lost the file. A nil check does nothing.
func (k *contentCheck) compare(ctx context.Context, p *pair) error {
	if k == nil || typeOf(p.attrs[0]) != typeOf(p.attrs[1]) {
		return nil
	}
	states := [2]string{readable, readable}
	for side, err := range []error{k.source.Check(ctx, p.attrs[0]), k.replica.Probe(ctx, p.attrs[1])} {
		switch {
		case errors.Is(err, loss.ErrLost):
			states[side] = "lost"
		case errors.Is(err, loss.ErrUnavailable):
			states[side] = "unavailable"
		case err != nil:
			return fileError{p.path, err}
		}
	}
	if states != [2]string{readable, readable} {
		d := Difference{Path: p.path, Property: "content", Source: states[0], Replica: states[1]}
		p.differences = append(p.differences, d)
	}
	return nil
}
