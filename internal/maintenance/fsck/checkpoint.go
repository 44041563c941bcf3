package fsck

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/durable"
	"eggsfs/wire"
)

const (
	// checkpointFormat marks a checkpoint file. It changes whenever state does.
	checkpointFormat = "eggs fsck checkpoint 1"
	// maxCheckpointAge is how long a check may take with its interruptions. Older results say little about the present.
	maxCheckpointAge = 7 * 24 * time.Hour
	// maxCheckpointBytes keeps a wrong file from being read into memory.
	maxCheckpointBytes = 64 << 20
)

// state is the result of the shards that are checked so far. A checkpoint file has it as JSON.
type state struct {
	Format  string
	Cluster string
	Repair  bool
	Trees   bool
	Began   time.Time

	Next       int // the first shard that is not checked
	Report     *Report
	About      [][]uint64             // Fault.about for each of Report.Faults
	Miscounted []uint64               // directories with a wrong count of their own entries
	Repairing  []*wire.BadBlock       // missing blocks that are yet to be rebuilt, with Config.Repair
	Unbalanced int                    // spans
	Disks      map[uint64]*diskResult // those that were not compared in full
}

// diskResult is what could not be compared on one disk.
type diskResult struct {
	Error   string // why it can't be listed
	Skipped int    // blocks that should be there, if it is retired or can't be listed
	// Unjudged says that it was skipped before it was retired: the spans of those blocks were not checked for loss.
	Unjudged bool
}

func (k *check) checkpointError(kind eggs.Kind, err error) error {
	return &eggs.Error{Op: "fsck.Checkpoint", Name: k.cfg.Checkpoint, Kind: kind, Err: err}
}

// resume continues from the checkpoint, or creates it if there is none.
func (k *check) resume() error {
	if k.cfg.Checkpoint == "" {
		return nil
	}
	k.state.Format, k.state.Cluster = checkpointFormat, eggs.ClusterID(k.c.Routes().GetCluster()).String()
	st, err := os.Lstat(k.cfg.Checkpoint)
	if errors.Is(err, fs.ErrNotExist) || err == nil && st.Mode().IsRegular() && st.Size() == 0 {
		return k.saveCheckpoint()
	}
	var text []byte
	if err == nil && st.Mode().IsRegular() && st.Size() <= maxCheckpointBytes {
		text, err = os.ReadFile(k.cfg.Checkpoint)
	}
	if err != nil {
		return k.checkpointError(eggs.IO, err)
	}
	saved := &state{}
	if json.Unmarshal(text, saved) != nil || !saved.valid() {
		return k.checkpointError(eggs.Exist, errors.New("it is not a checkpoint of this fsck, and is not replaced"))
	}
	if why := saved.conflict(k.state); why != "" {
		return k.checkpointError(eggs.Exist, fmt.Errorf("it is %s: remove it to start over", why))
	}
	k.state, k.report = saved, saved.Report
	for i, f := range k.report.Faults {
		f.about = saved.About[i]
	}
	if saved.Next > 0 {
		k.note("continued from a checkpoint: %d of %d shards were checked earlier, from %s on",
			saved.Next, eggs.Shards, saved.Began.UTC().Format(time.RFC3339))
	}
	return nil
}

func (s *state) valid() bool {
	if s.Format != checkpointFormat || s.Next < 0 || s.Next > eggs.Shards || s.Report == nil ||
		len(s.About) != len(s.Report.Faults) {
		return false
	}
	for i, f := range s.Report.Faults {
		if f == nil || len(f.Examples) != len(s.About[i]) {
			return false
		}
	}
	return true
}

// conflict says why a check that has just begun can't continue from s, or "".
func (s *state) conflict(now *state) string {
	switch {
	case s.Cluster != now.Cluster:
		return fmt.Sprintf("of cluster %s, not of %s", s.Cluster, now.Cluster)
	case s.Repair != now.Repair || s.Trees != now.Trees:
		return fmt.Sprintf("of a check with --repair=%v --metadata=%v", s.Repair, s.Trees)
	case now.Began.Sub(s.Began) > maxCheckpointAge:
		return "of a check that began more than 7 days ago"
	}
	return ""
}

// saveCheckpoint replaces the checkpoint atomically. It must be called between shards.
func (k *check) saveCheckpoint() error {
	if k.cfg.Checkpoint == "" {
		return nil
	}
	k.state.About = nil
	for _, f := range k.report.Faults {
		k.state.About = append(k.state.About, f.about)
	}
	text, err := json.Marshal(k.state)
	if err == nil {
		err = durable.Replace(k.cfg.Checkpoint, append(text, '\n'), nil)
	}
	if err != nil {
		return k.checkpointError(eggs.IO, err)
	}
	return nil
}

// removeCheckpoint makes the next check start over.
func (k *check) removeCheckpoint() error {
	if k.cfg.Checkpoint == "" {
		return nil
	}
	if err := os.Remove(k.cfg.Checkpoint); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return k.checkpointError(eggs.IO, err)
	}
	return nil
}
