package acceptance

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/internal/display"
	"eggsfs/jepsen/history"
	"eggsfs/jepsen/report"
	"eggsfs/jepsen/workload"
)

const (
	parallelFiles = 16 // keeps a dozen hard disks busy
	maxMoves      = 3  // checks of a file in a row; repair, widening and rebalancing may each move its blocks
)

var errMoved = errors.New("its blocks have moved during the check")

// block is a block that its disk was asked to verify.
type block struct{ id, disk uint64 }

// result is what became of a file.
type result struct {
	file
	state  string // of package report
	cause  string
	disks  []string // that have lost or corrupted its blocks
	blocks []block

	absent bool // it has no name
	read   bool // it has the following content
	size   int64
	sum    uint64
}

// finalEvent returns the result as check.Files expects it, if the file was read or is absent.
func (f *result) finalEvent() (history.Event, bool) {
	ev := history.Event{Op: "final", Name: path.Base(f.Path), Size: f.size, Sum: f.sum, Outcome: history.OK}
	if f.absent {
		ev.Outcome, ev.Kind = history.Fail, eggs.NotExist.String()
	} else if !f.read {
		ev.Outcome, ev.Err = history.Fail, f.cause
	}
	return ev, f.state != report.Unverified
}

// verifier is one pass over the files that are not verified yet.
type verifier struct {
	*session
	// silent has the error of each directory and disk that has not answered. They are not asked again, since every call
	// would wait for callLimit.
	silent sync.Map
}

// run returns how many files are still unverified.
func (v *verifier) run(ctx context.Context, results []result) int {
	var done, left atomic.Int64
	running, stop := context.WithCancel(ctx)
	defer stop()
	go func() {
		for backoff.Sleep(running, progressEvery) {
			v.say("%s checked", display.Count(done.Load(), "file"))
		}
	}()
	var group errgroup.Group
	group.SetLimit(parallelFiles)
	for i := len(results) - 1; i >= 0 && ctx.Err() == nil; i-- { // the newest first, before repair gets to them
		if f := &results[i]; f.state == report.Unverified {
			group.Go(func() error {
				err := errMoved
				for try := 0; try < maxMoves && errors.Is(err, errMoved); try++ {
					*f = result{file: f.file, state: report.Intact}
					err = v.verify(ctx, f)
				}
				if err != nil {
					f.state, f.cause = report.Unverified, display.ErrorText(err)
					left.Add(1)
				}
				done.Add(1)
				return nil
			})
		}
	}
	_ = group.Wait() // the results have the errors
	return int(left.Load())
}

// ask calls f unless its subject is silent.
func (v *verifier) ask(subject any, f func() error) error {
	if err, ok := v.silent.Load(subject); ok {
		return err.(error)
	}
	err := f()
	if err != nil && !isLoss(err) {
		v.silent.Store(subject, err)
	}
	return err
}

// isLoss reports whether an error is an answer: what was asked for is gone or wrong.
func isLoss(err error) bool {
	kind := eggs.KindOf(err)
	return kind == eggs.NotExist || kind == eggs.Corrupt
}

// verify checks a file's name, blocks and content. An error means that it got no answer.
func (v *verifier) verify(ctx context.Context, f *result) error {
	var dir eggs.InodeID
	var entry client.Entry
	var spans []*client.BlockSpan
	err := v.ask(path.Dir(f.Path), func() (err error) {
		if dir, err = v.directory(ctx, path.Dir(f.Path)); err == nil {
			entry, err = v.client.Lookup(ctx, dir, path.Base(f.Path))
		}
		if err == nil {
			spans, err = v.spans(ctx, entry.Target)
		}
		return err
	})
	if isLoss(err) {
		if f.absent = true; !f.Unknown {
			f.state, f.cause = report.Lost, "its metadata is gone, which the nodes keep in their data directories"
		}
		return nil
	}
	if err != nil {
		return err
	}
	for _, s := range spans {
		if err := v.verifySpan(ctx, f, s); err != nil {
			return err
		}
	}
	if f.state == report.Lost {
		return nil
	}
	f.size, f.sum, err = workload.ReadName(ctx, v.client, dir, path.Base(f.Path))
	switch f.read = err == nil; {
	case isLoss(err):
		f.state, f.cause = report.Lost, display.ErrorText(err)
	case err != nil:
		return err
	case f.size != f.Size || f.sum != f.Sum:
		f.state, f.cause = report.Lost, fmt.Sprintf("its %d bytes are not the %d that were written", f.size, f.Size)
	}
	return nil
}

func (s *session) spans(ctx context.Context, id eggs.InodeID) (all []*client.BlockSpan, err error) {
	for offset := int64(0); ; {
		var some []*client.BlockSpan
		some, offset, err = s.client.BlockSpans(ctx, id, offset)
		if all = append(all, some...); err != nil || offset == 0 {
			return all, err
		}
	}
}

// verifySpan has the disks read each block of a span, and compare it with its checksum.
func (v *verifier) verifySpan(ctx context.Context, f *result, s *client.BlockSpan) error {
	bad := map[uint64]uint64{} // block → disk
	for _, b := range s.Blocks {
		err := v.ask(b.Disk, func() error { return v.client.CheckBlock(ctx, b) })
		if isLoss(err) {
			bad[b.Block] = b.Disk
		} else if err != nil {
			return fmt.Errorf("%s: %w", v.watcher.diskName(b.Disk), err)
		}
		f.blocks = append(f.blocks, block{b.Block, b.Disk})
	}
	if len(bad) == 0 {
		return nil
	}
	now, _, err := v.client.BlockSpans(ctx, s.File, s.Offset)
	if err != nil {
		return err
	}
	if len(now) == 0 || !slices.Equal(now[0].BlockIDs(), s.BlockIDs()) { // a block that has moved is erased
		return errMoved
	}
	for _, disk := range bad {
		f.disks = append(f.disks, v.watcher.diskName(disk))
	}
	f.disks = slices.Compact(slices.Sorted(slices.Values(f.disks)))
	if f.state == report.Lost {
		return nil
	}
	f.state = report.Damaged
	f.cause = fmt.Sprintf("%d of the %d blocks of a span (%s) are missing or corrupt",
		len(bad), len(s.Blocks), s.Parity)
	if len(bad) > int(s.Parity.P) {
		f.state = report.Lost
	}
	return nil
}
