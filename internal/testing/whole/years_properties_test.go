package whole

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/health"
	"eggsfs/internal/maintenance/problems"
	"eggsfs/internal/maintenance/repair"
	"eggsfs/wire"
)

// The properties of TestYears, as its failures name them.
const (
	nothingIsLost  = "no file is lost"                  // nor a deleted one within its retention
	nothingLeaks   = "nothing leaks"                    // the disks have only the blocks of those files
	isAnnounced    = "every lasting fault is announced" // for as long as it lasts
	heals          = "the cluster is healthy after a day with whole hardware"
	isWritable     = "the cluster is writable" // also during an incident
	purgeHelps     = "a purge makes the cluster writable"
	checkEnds      = "a returning disk is checked within a minute"
	hardMountWaits = "a hard mount waits for unplugged disks"
	dfIsSafe       = "what df offers fits, and survives the loss of a node"
	drainIsSafe    = "a drain is refused, or leaves no file at risk"
)

// notification returns the problems and warnings that `eggs status --notify` sends.
func (y *years) notification() ([]*wire.Problem, error) {
	st, err := problems.Status(y.ctx, y.client)
	if err != nil {
		return nil, err
	}
	return slices.Concat(st.Problems, st.Warnings), nil
}

// notify waits until a notification names each defect. The operator comes a week after the first one.
func (y *years) notify() {
	y.await(isAnnounced, func() error {
		sent, err := y.notification()
		if err != nil {
			return err
		}
		for _, d := range y.defects {
			if !slices.ContainsFunc(sent, d.namedBy) {
				return fmt.Errorf("no notification says that %s", d.what)
			}
			if d.until == 0 {
				d.until = y.age() + week
			}
		}
		y.event("notification: %v", codesOf(sent))
		return nil
	})
}

func codesOf(sent []*wire.Problem) (codes []string) {
	for _, p := range sent {
		codes = append(codes, p.Code)
	}
	return slices.Compact(codes)
}

// awaitHealthy waits until all disks take blocks, and there is nothing to notify the operator of.
func (y *years) awaitHealthy() {
	var last []string
	y.await(heals, func() error {
		sent, err := y.notification()
		if err != nil {
			return err
		}
		codes := codesOf(slices.DeleteFunc(sent, isRebuildWarning))
		if !slices.Equal(codes, last) {
			y.event("notification: %v; per cent used: %s", codes, y.fills())
		}
		last = codes
		if len(codes) > 0 {
			return fmt.Errorf("the notification has %v", codes)
		}
		open := slices.DeleteFunc(slices.Clone(y.client.Routes().Disks), func(d *wire.RouteDisk) bool { return !d.Writable })
		if len(open) != len(y.disks) {
			return fmt.Errorf("%d of %d disks take blocks", len(open), len(y.disks))
		}
		return nil
	})
}

// isRebuildWarning reports whether the disks are too full to rebuild a node, as those of small sites are.
func isRebuildWarning(p *wire.Problem) bool {
	return p.Code == health.CodeLowSpace && strings.Contains(p.What, "to rebuild")
}

// checkStatusIsTrue follows the end of all defects. Once the disks are checked, they must confirm a healthy status.
func (y *years) checkStatusIsTrue() {
	y.must(y.Ready())
	for began := time.Now(); ; {
		time.Sleep(5 * time.Second)
		st, err := problems.Status(y.ctx, y.client)
		y.must(err)
		i := slices.IndexFunc(st.Notes, func(note string) bool { return strings.Contains(note, " is checking ") })
		if i < 0 {
			if st.Health == health.Healthy {
				y.checkRedundancy()
			}
			return
		}
		if time.Since(began) > time.Minute {
			y.holds(checkEnds, errors.New(st.Notes[i]))
		}
	}
}

// checkRecovered checks a cluster whose hardware has been whole for a day. The disks must confirm its status.
func (y *years) checkRecovered() {
	y.must(y.Ready()) // fails if a node has had to stop
	y.awaitHealthy()
	y.checkNoLoss(y.sets)
	y.checkRedundancy()
	y.tight = false
	y.writeSet(smallSpanBytes)
}

// checkNoLoss reads the files of some sets, unless they have expired.
func (y *years) checkNoLoss(sets []*fileSet) {
	for _, set := range sets {
		for i, f := range set.files {
			if err := y.checkFile(set, i); err != nil && !y.hasExpired(set) {
				y.holds(nothingIsLost, fmt.Errorf("%s/%d (%v; if deleted, kept until day %.2f): %w",
					set.name, i, f.id, set.expires.Hours()/24, err))
			}
		}
	}
	y.event("%d directories were read", len(sets))
}

// recentSets returns the deleted sets, and those that were written last.
func (y *years) recentSets() (some []*fileSet) {
	for i, set := range y.sets {
		if set.expires != 0 || i >= len(y.sets)-10 {
			some = append(some, set)
		}
	}
	return some
}

func (y *years) checkFile(set *fileSet, i int) error {
	f := set.files[i]
	versions, err := y.client.AllVersions(y.ctx, set.dir, fmt.Sprint(i))
	if err != nil {
		return err
	}
	listed := false
	for _, v := range versions {
		listed = listed || v.Target == f.id && (v.To == 0) == (set.expires == 0)
	}
	if !listed {
		return fmt.Errorf("its name has the versions %v", versions)
	}
	data, err := readFile(y.ctx, y.client, f.id)
	if err == nil && !bytes.Equal(data, f.data) {
		return errors.New("it has wrong bytes")
	}
	return err
}

func (y *years) spansOfFile(f safeFile) (all []*client.BlockSpan) {
	for s, err := range repair.Spans(y.ctx, y.client, f.id) {
		y.holds(nothingIsLost, err)
		all = append(all, s)
	}
	return all
}

// currentSpans returns the spans of the files that are not deleted.
func (y *years) currentSpans() (all []*client.BlockSpan) {
	for _, set := range y.sets {
		for _, f := range set.files {
			if set.expires == 0 {
				all = append(all, y.spansOfFile(f)...)
			}
		}
	}
	return all
}

// checkRedundancy checks that every span has all its blocks, and survives the loss of a node.
func (y *years) checkRedundancy() {
	if y.job != nil && y.job.risk() != nil { // the idle upload may have certified its last span since the status
		y.awaitHealthy()
		y.holds(openIsSafe, y.job.risk())
	}
	before := y.storedBlocks()
	spans := y.currentSpans()
	after := y.storedBlocks() // rebalancing may move blocks meanwhile
	for _, s := range spans {
		onNode := map[*Server]int{}
		for _, b := range s.Blocks {
			d := cmp.Or(before[b.Block], after[b.Block])
			if d == nil {
				y.holds(heals, fmt.Errorf("disk %s lacks block %s", eggs.DiskID(b.Disk), eggs.BlockID(b.Block)))
			}
			onNode[d.server]++
			if s.Parity.P != 2 || onNode[d.server] > 2 {
				y.holds(heals, fmt.Errorf("the span of block %s has %s on %v", eggs.BlockID(b.Block), s.Parity, onNode))
			}
		}
	}
}

// checkLeaks runs when all deleted files have expired. Only the nodes collect garbage.
func (y *years) checkLeaks() {
	y.event("---- leaks")
	y.forgetExpired()
	y.await(nothingLeaks, func() error {
		extra := y.storedBlocks()
		for _, s := range y.currentSpans() {
			for _, id := range s.BlockIDs() {
				delete(extra, id)
			}
		}
		for id, d := range extra {
			return fmt.Errorf("no file has %d blocks, such as %s on %s", len(extra), eggs.BlockID(id), d)
		}
		files := 0
		for _, set := range y.sets {
			files += len(set.files)
		}
		r, err := y.fsck(false)
		if err == nil && int(r.Files) != files {
			return fmt.Errorf("fsck counts %d files instead of %d", r.Files, files)
		}
		return err
	})
	y.checkNoLoss(y.sets)
}
