package acceptance

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/internal/display"
	"eggsfs/jepsen/check"
	"eggsfs/jepsen/history"
	"eggsfs/jepsen/nemesis"
	"eggsfs/jepsen/report"
)

const (
	// LedgerCheck is the verdict on the ledger's files. Its excerpt names some that are not intact.
	LedgerCheck = "ledger"
	namedLosses = 5 // the report lists all

	// busyWithin is how shortly before an outage a file must have been acknowledged, for it to have met writes.
	// Older writes have probably left the volatile caches even without a flush.
	busyWithin = 10 * time.Second
)

// Verify checks the files in the ledger of o.Out again. It writes its report to a new directory there, and returns
// that. The addresses and the key default to those of the run.
func Verify(ctx context.Context, o Options) (_ *report.Report, out string, err error) {
	s := &session{o: o}
	defer s.Close()
	if s.ledger, err = openLedger(o.Out, 0); err != nil {
		return nil, "", err
	}
	run, err := s.ledger.read()
	if err != nil {
		return nil, "", err
	}
	if run.removed {
		return nil, "", fmt.Errorf("verify %s: the run has removed %s; with --keep it would not", o.Out, run.Dir)
	}
	if len(o.Addresses) == 0 {
		s.o.Addresses = run.Addresses
	}
	s.o.KeyFile, s.dir = cmp.Or(o.KeyFile, run.KeyFile), run.Dir
	if err := s.connect(ctx); err != nil {
		return nil, "", err
	}
	if id := s.client.Routes().GetCluster(); id != run.Cluster {
		return nil, "", fmt.Errorf("verify %s: the run was on cluster %s, and this is %s", o.Out,
			eggs.ClusterID(run.Cluster), eggs.ClusterID(id))
	}
	s.report = newReport(run.header, o.Command)
	s.report.Verdicts = run.failed
	defer s.watch(resumeWatcher(s.client, s.ledger, run, s.say))()
	waiting, cancel := context.WithTimeout(ctx, o.Wait)
	defer cancel()
	s.awaitReturn(waiting)
	if _, err = s.verifyFiles(ctx, waiting); err == nil {
		err = s.addOutages(nil)
	}
	if err = errors.Join(context.Cause(ctx), err); err != nil {
		return nil, "", err
	}
	if out, err = os.MkdirTemp(o.Out, "verify-"+time.Now().Format("20060102-150405-")); err != nil {
		return nil, "", err
	}
	if err := s.conclude(ctx); err != nil {
		return nil, "", err
	}
	return s.report, out, s.report.Write(out, nil)
}

func newReport(h header, command string) *report.Report {
	return &report.Report{
		Nodes: len(h.Before.Started), Started: h.Started, Version: eggs.BuildVersion, Command: command,
		Existing: &report.Existing{Addresses: h.Addresses, Dir: h.Dir},
	}
}

// awaitReturn waits until all nodes and disks work, and reports whether they did before ctx ended.
func (s *session) awaitReturn(ctx context.Context) bool {
	defer s.phase("return", time.Now())
	for ctx.Err() == nil {
		limited, cancel := context.WithTimeout(ctx, progressEvery)
		isBack := s.watcher.await(limited, noOutage)
		cancel()
		if isBack {
			return true
		}
		if end, _ := ctx.Deadline(); ctx.Err() == nil {
			s.say("waiting up to %s: %s", time.Until(end).Round(time.Second), strings.Join(s.watcher.down(), "; "))
		}
	}
	return false
}

// verifyFiles verifies the files of the ledger, and adds the verdicts. Those that get no answer are tried again until
// waiting ends, since an outage may begin late.
func (s *session) verifyFiles(ctx, waiting context.Context) ([]result, error) {
	defer s.phase("verification", time.Now())
	run, err := s.ledger.read()
	if err != nil {
		return nil, err
	}
	if run.skipped > 0 {
		s.say("skipping %s of the ledger", display.Count(run.skipped, "damaged line"))
	}
	results := make([]result, len(run.files))
	for i, f := range run.files {
		results[i] = result{file: f, state: report.Unverified}
	}
	s.say("verifying %s", display.Count(len(results), "file"))
	for {
		left := (&verifier{session: s}).run(ctx, results)
		if left == 0 || !backoff.Sleep(waiting, time.Second) || !s.awaitReturn(waiting) {
			break
		}
		s.say("trying %s again", display.Count(left, "file"))
	}
	limited, cancel := context.WithTimeout(ctx, 2*statusLimit+pollInterval)
	defer cancel()
	s.watcher.await(limited, func(map[string]*outage) bool { return true }) // for what the nodes have found meanwhile
	if down := s.watcher.down(); len(down) > 0 {
		s.expect("return", "", fmt.Errorf("after a wait of up to %s: %s", s.o.Wait, strings.Join(down, "; ")))
	}
	s.judgeFiles(results)
	return results, s.judgeDisks(results)
}

// judgeFiles counts and lists the results.
func (s *session) judgeFiles(results []result) {
	e, states := s.report.Existing, map[string]int{}
	for _, f := range results {
		if !f.Unknown {
			e.Acknowledged, e.Bytes = e.Acknowledged+1, e.Bytes+f.Size
		}
		if !f.Unknown && f.state == report.Intact {
			e.Verified, e.Blocks = e.Verified+1, e.Blocks+int64(len(f.blocks))
		}
		if states[f.state]++; f.state != report.Intact {
			e.Losses = append(e.Losses, report.Loss{
				Path: s.dir + "/" + f.Path, State: f.state, Written: f.Time, Cause: f.cause, Disks: f.disks,
			})
		}
	}
	order := []string{report.Lost, report.Damaged, report.Unverified}
	slices.SortStableFunc(e.Losses, func(a, b report.Loss) int {
		return slices.Index(order, a.State) - slices.Index(order, b.State)
	})
	v := check.Verdict{Check: LedgerCheck, OK: len(e.Losses) == 0 && e.Acknowledged > 0, Text: fmt.Sprintf(
		"%d of %d acknowledged files (%s) are verified, and their %d blocks of data and parity", e.Verified,
		e.Acknowledged, size(e.Bytes), e.Blocks)}
	for _, state := range order {
		if states[state] > 0 {
			v.Text += fmt.Sprintf("; %d %s", states[state], state)
		}
	}
	for _, l := range e.Losses[:min(len(e.Losses), namedLosses)] {
		v.Excerpt = append(v.Excerpt, l.String())
	}
	s.report.Verdicts = append(s.report.Verdicts, v)
}

// judgeDisks fails each disk for which the ledger has damage, also from an earlier verification. It lists the
// disks, and says which were tested.
func (s *session) judgeDisks(results []result) error {
	files := map[string]int{}
	for _, f := range results {
		for _, disk := range f.disks {
			files[disk]++
		}
	}
	for disk, n := range files {
		s.watcher.accuse(disk, "it has lost or corrupted blocks of "+display.Count(n, "file"))
	}
	run, err := s.ledger.read()
	if err != nil {
		return err
	}
	damage := map[string][]string{}
	for _, d := range run.damage {
		damage[d.Disk] = append(damage[d.Disk], d.What)
	}
	for _, disk := range slices.Sorted(maps.Keys(damage)) {
		s.expect("disks", "", fmt.Errorf("%s: %s", disk, strings.Join(slices.Compact(damage[disk]), "; ")))
	}
	if len(damage) == 0 {
		s.expect("disks", "none has lost or corrupted a block", nil)
	}
	if st := s.watcher.lastStatus(); st != nil {
		s.report.Existing.Disks = run.disks(st, results)
	}
	s.report.Verdicts = append(s.report.Verdicts, run.judgeEvidence(s.report.Existing.Disks))
	return nil
}

// addOutages adds the ledger's outages to the report, and says what the run has therefore shown.
func (s *session) addOutages(events []history.Event) error {
	run, err := s.ledger.read()
	if err != nil {
		return err
	}
	for _, o := range run.outages {
		f := nemesis.Injected{Kind: o.Subject, What: o.What, Begin: s.clock(o.Begin), End: s.clock(o.End)}
		if o.Restarted != 0 && !strings.HasSuffix(f.What, "restarted") {
			f.What += "; it has restarted"
		}
		if o.End.IsZero() {
			f.End, f.Err = s.clock(time.Now()), "it has not ended"
		}
		for _, e := range events {
			if e.Operation() && e.Begin < f.End && e.End > f.Begin {
				f.Met++
			}
		}
		s.report.Faults = append(s.report.Faults, f)
	}
	s.expect("outages", run.coverage(), nil)
	return nil
}

// coverage says which faults a run has met.
func (c *contents) coverage() string {
	if len(c.outages) == 0 {
		return "this run met no fault, so it shows nothing about failures"
	}
	text := display.Count(len(c.outages), "outage")
	restarted := map[string]bool{}
	for _, o := range c.outages {
		if o.Restarted != 0 {
			restarted[o.Subject] = true
		}
		if c.restartsAt(o.Begin) >= len(c.Before.Started) && c.wasWriting(o.Begin) {
			return text + ", with a restart of all nodes at once"
		}
	}
	if len(restarted) >= len(c.Before.Started) {
		return text + "; every node has restarted, but they were not seen to stop together while files were written"
	}
	return text + ", but no restart of all nodes at once, so it shows nothing about a power loss of the site"
}

// restartsAt counts the nodes that were seen to be down at a time, and have restarted.
func (c *contents) restartsAt(t time.Time) (n int) {
	for _, o := range c.outages {
		if o.Restarted != 0 && !o.Unseen && !o.Begin.After(t) && (o.End.IsZero() || o.End.After(t)) {
			n++
		}
	}
	return n
}

func (c *contents) wasWriting(t time.Time) bool {
	return slices.ContainsFunc(c.files, func(f file) bool { return !f.Unknown && t.Sub(f.Time).Abs() < busyWithin })
}
