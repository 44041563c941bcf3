package mirror

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/mirrors"
	"eggsfs/internal/display"
	"eggsfs/internal/maintenance/loss"
	"eggsfs/wire"
)

// Limits of the record, in bytes. It must fit into a request to the coordinator, which has at most 16 KiB.
const (
	maxSourceBytes = 2 << 10 // addresses and path
	maxFailedBytes = 12 << 10
	maxErrorBytes  = 1 << 10
)

// Config describes a mirror.
type Config struct {
	Source, Replica *client.Client // Replica has the cluster key, and no write-behind
	Volume          eggs.InodeID
	Rate            int64 // bytes per second from the source; 0: no limit
	// Resync has the first round save the replica in a snapshot, and compare it with the source instead of a base.
	Resync bool
	// Rollback lets the first round after Follow discard what has changed in the volume since the base.
	Rollback bool
	Progress func(Progress) // may be nil. It is called for each file, one call at a time
	Logger   *slog.Logger   // default: discard
}

// Progress is the state of a round that is running. The totals are 0 while the trees are being compared.
type Progress struct {
	Round                  string
	Files, Bytes           int64 // that are done
	TotalFiles, TotalBytes int64 // that have to be examined
	// Transferred returns the bytes that have come from the source, and also grows within a file. It is set together
	// with the totals, and any goroutine may call it.
	Transferred func() int64
}

// Report describes what a call of Round has done.
type Report struct {
	Name    string    // of the round's snapshots
	Time    eggs.Time // of the source's snapshot
	Resumed bool      // an interrupted round was finished first. The counts include it

	Written, Updated, Removed int64 // entries that are new or replaced, that got other attributes, and that are gone
	Transferred, Shared       int64 // bytes of content that came from the source, and from the replica's base

	// Failed lists the files that the source cannot read. They keep their old copy, and the round is partial.
	Failed []string
	// Saved names the replica's snapshots in which the round has left what it has discarded. Each is also logged.
	Saved []string
	// Leftover names the source's snapshots of earlier rounds that the source's key may not remove. Each is logged
	// once.
	Leftover []string
}

// Follow makes a volume the read-only replica of a path in the cluster at addrs, and saves its tree in the snapshot
// before-follow-TIME. It does not contact the source. After an error it can be repeated. Kind Exist if the volume
// already follows a source. It fails with a mirrors.UnflushedError rather than lose pending changes of write-behind.
func Follow(ctx context.Context, replica *client.Client, volume eggs.InodeID, addrs []string, path string,
	maxLag time.Duration,
) error {
	m := &wire.Mirror{Volume: uint64(volume), SourceAddresses: addrs, SourcePath: path, MaxLagNs: int64(maxLag)}
	start := func(ctx context.Context, m *wire.Mirror) (*mirrors.Writer, error) {
		return mirrors.Follow(ctx, replica, m)
	}
	return fail("Follow", follow(ctx, replica, m, start))
}

// ForceFollow is Follow, but goes on without the write-behind clients that do not respond. It returns them even with an
// error.
func ForceFollow(ctx context.Context, replica *client.Client, volume eggs.InodeID, addrs []string, path string,
	maxLag time.Duration,
) (skipped mirrors.Unflushed, err error) {
	m := &wire.Mirror{Volume: uint64(volume), SourceAddresses: addrs, SourcePath: path, MaxLagNs: int64(maxLag)}
	err = follow(ctx, replica, m, func(ctx context.Context, m *wire.Mirror) (w *mirrors.Writer, err error) {
		w, skipped, err = mirrors.ForceFollow(ctx, replica, m)
		return w, err
	})
	return skipped, fail("Follow", err)
}

func follow(ctx context.Context, c *client.Client, m *wire.Mirror,
	start func(context.Context, *wire.Mirror) (*mirrors.Writer, error),
) error {
	switch {
	case len(m.SourceAddresses) == 0 || !strings.HasPrefix(m.SourcePath, "/"):
		return eggs.E("", eggs.Invalid, "the source needs an address and an absolute path")
	case m.MaxLagNs < 0:
		return eggs.E("", eggs.Invalid, "the maximum lag is negative")
	case m.SizeVT() > maxSourceBytes:
		return eggs.E("", eggs.TooLarge, fmt.Sprintf("the source's addresses and path exceed %d bytes", maxSourceBytes))
	}
	r := &replica{c: c, volume: eggs.InodeID(m.Volume)}
	var err error
	if r.w, err = start(ctx, m); eggs.KindOf(err) == eggs.Exist && r.isInterruptedFollow(ctx, m) {
		r.w, err = mirrors.TakeOver(ctx, c, r.volume)
	}
	if err == nil {
		_, err = r.save(ctx, beforeFollow, 0)
	}
	return err
}

// isInterruptedFollow reports whether the volume's mirror is what a failed Follow of want leaves behind.
func (r *replica) isInterruptedFollow(ctx context.Context, want *wire.Mirror) bool {
	m, err := r.c.Mirror(ctx, r.volume)
	if err != nil || m.State == wire.Mirror_PROMOTING || m.SourceRoot != 0 || m.SourcePath != want.SourcePath ||
		m.MaxLagNs != want.MaxLagNs || !slices.Equal(m.SourceAddresses, want.SourceAddresses) {
		return false
	}
	all, err := r.c.NamedSnapshots(ctx, r.volume)
	_, saved := findSaved(all, m, beforeFollow)
	return err == nil && !saved
}

// Mirror is the one process that updates a replica. It is for one goroutine at a time.
type Mirror struct {
	cfg      Config
	replica  *replica
	log      *slog.Logger
	resync   bool            // Config.Resync, until such a round is recorded
	leftover map[string]bool // of the last Report
	stuck    bool            // the recorded round has failed, and not because of an outage
	repaired *loss.Survey    // of the last round that has left no lost file in the replica
	moreLost bool            // the last round has fetched only some of them
}

// Start takes over a mirror, which fences the process that has run it before. Kind NotExist if the volume follows no
// source.
func Start(ctx context.Context, cfg Config) (*Mirror, error) {
	m := &Mirror{cfg: cfg, replica: &replica{c: cfg.Replica, volume: cfg.Volume}, log: cfg.Logger, resync: cfg.Resync}
	if m.log == nil {
		m.log = slog.New(slog.DiscardHandler)
	}
	record, err := cfg.Replica.Mirror(ctx, cfg.Volume)
	if err == nil && record.State != wire.Mirror_PROMOTING { // taking over would fence the promotion
		if m.replica.w, err = mirrors.TakeOver(ctx, cfg.Replica, cfg.Volume); err == nil {
			record = m.replica.w.Record()
		}
	}
	switch {
	case eggs.KindOf(err) == eggs.NotExist:
		err = fatal(eggs.NotExist, "the volume follows no source: it has been promoted, or needs "+
			"`eggs mirror follow VOLUME SOURCE`")
	case err == nil && record.State == wire.Mirror_PROMOTING:
		err = errPromoting
	}
	if err != nil {
		return nil, fail("Start", err)
	}
	m.stuck = record.Error != ""
	return m, nil
}

// Round gives the replica all that the source had at the time of the call, except for Report.Failed. So after finishing
// an interrupted round it runs another one. After an error it can be repeated, unless IsFatal.
func (m *Mirror) Round(ctx context.Context) (Report, error) {
	var report Report
	err := m.runRound(ctx, &report)
	if err == nil && report.Resumed {
		err = m.runRound(ctx, &report)
	}
	for err == nil && m.moreLost {
		err = m.runRound(ctx, &report)
	}
	if err != nil && ctx.Err() == nil {
		m.noteFailure(err, &report)
	}
	if err != nil {
		err = m.recordError(ctx, err)
	}
	return report, fail("Round", err)
}

// recordError stores why an attempt has stopped, if it can, and returns the error to report. A process that has
// taken over removes this one's snapshots, so the fence may be the real cause.
func (m *Mirror) recordError(ctx context.Context, cause error) error {
	if ctx.Err() != nil || mirrors.IsFenced(cause) {
		return cause
	}
	text := display.ErrorText(cause)
	if len(text) > maxErrorBytes { // the advice is at the end
		text = text[:maxErrorBytes/2] + " ... " + text[len(text)-maxErrorBytes/2:]
	}
	text = strings.ToValidUTF8(text, "?")
	record := func(r *wire.Mirror) {
		r.Error, r.LackedSpace = text, errors.Is(cause, eggs.NoSpace) || errors.Is(cause, eggs.Quota)
	}
	if err := m.replica.w.Update(ctx, record); mirrors.IsFenced(err) {
		return err
	} else if err != nil {
		m.log.Debug("cannot record why the round has stopped", "error", display.ErrorText(err))
	}
	return cause
}
