package acceptance

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
	"golang.org/x/sys/unix"

	"eggsfs/eggs"
)

const (
	// The default space is defaultRate for each second, up to defaultSpace. A single hard disk keeps up with that.
	defaultRate  = 4 << 20
	defaultSpace = 8 << 30
	// leastSpace holds some of the largest files of each workload.
	leastSpace = 16 << 20
	// fileRate is more files, symlinks and directories than the workloads add in a second at the default pace.
	fileRate = 400
)

// Prepare checks that a run can be done. It writes nothing. The caller closes the run.
func Prepare(ctx context.Context, o Options) (_ *Run, err error) {
	name := fmt.Sprintf("eggsjepsen-%s-%04x", time.Now().Format("20060102-150405"), rand.N(1<<16))
	o.Space = cmp.Or(o.Space, min(max(int64(o.Time.Seconds())*defaultRate, leastSpace), defaultSpace))
	switch {
	case !path.IsAbs(o.Dir):
		return nil, fmt.Errorf("--dir %q: give an absolute path within the cluster, such as /", o.Dir)
	case o.Time <= 0:
		return nil, fmt.Errorf("--time %s: must be more than 0", o.Time)
	case o.Space < leastSpace:
		return nil, fmt.Errorf("--space %s: a run needs %s", size(o.Space), size(leastSpace))
	}
	if o.Out, err = checkOutput(cmp.Or(o.Out, name)); err != nil {
		return nil, err
	}
	if o.FaultCommand != "" {
		if o.FaultCommand, err = exec.LookPath(o.FaultCommand); err != nil {
			return nil, fmt.Errorf("--fault-command: %w", err)
		}
	}
	r := &Run{o: o, dir: path.Join(o.Dir, name)}
	if err := r.connect(ctx); err != nil {
		return nil, err
	}
	if err := r.checkCluster(ctx); err != nil {
		r.Close()
		return nil, err
	}
	return r, nil
}

// Plan says what the run will do.
func (r *Run) Plan() string {
	var text strings.Builder
	fmt.Fprintf(&text, "For %s, this writes at most %s of files to the new directory %s.\n"+
		"The ledger and the report go to %s.\n", r.o.Time, size(r.o.Space), r.dir, r.o.Out)
	if r.o.FaultCommand != "" {
		fmt.Fprintf(&text, "It calls %s to stop and start these nodes in turn:", r.o.FaultCommand)
		for _, n := range r.nodes {
			text.WriteString(" " + n.address)
		}
		text.WriteString("\n")
	}
	return text.String()
}

// checkOutput returns the absolute path of an output directory that is new or empty, so that no ledger is replaced.
func checkOutput(out string) (string, error) {
	out, err := filepath.Abs(out)
	if err != nil {
		return "", err
	}
	entries, err := os.ReadDir(out)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return "", fmt.Errorf("--out: %w", err)
	}
	if len(entries) > 0 {
		return "", fmt.Errorf("--out %s: the directory is not empty; name a new one", out)
	}
	var fs unix.Statfs_t
	for dir := out; unix.Statfs(dir, &fs) != nil && dir != "/"; {
		dir = filepath.Dir(dir)
	}
	if fs.Type == unix.FUSE_SUPER_MAGIC {
		return "", fmt.Errorf("--out %s: that is on a FUSE mount, and the ledger needs a local disk", out)
	}
	return out, nil
}

func (r *Run) checkCluster(ctx context.Context) error {
	st, err := r.client.ClusterStatus(ctx)
	if err != nil {
		return fmt.Errorf("query the status: %w", err)
	}
	if faults := faultsIn(st); len(faults) > 0 {
		return fmt.Errorf("a run needs all nodes and disks at its start: %s",
			strings.Join(slices.Sorted(maps.Values(faults)), "; "))
	}
	r.nodes, r.before = nodesOf(st), baselineOf(st)
	if r.parent, err = r.client.Walk(ctx, r.o.Dir+"/."); err != nil { // the dot follows a last symlink
		if errors.Is(err, eggs.NotExist) {
			err = eggs.NotExist
		}
	} else if !r.parent.ID.IsDir() {
		err = eggs.NotDir
	} else {
		err = cmp.Or(r.client.CheckWritable(ctx, r.parent.ID),
			r.checkSpace(ctx), r.checkQuotas(ctx), r.checkBudgets(ctx))
	}
	if err != nil {
		return fmt.Errorf("--dir %s: %w", r.o.Dir, err)
	}
	if r.o.FaultCommand != "" {
		if err := r.eggs(ctx, "node", "ok-to-stop", r.nodes[0].address); err != nil {
			return fmt.Errorf("--fault-command: the cluster can't spare a node: %w", err)
		}
	}
	return nil
}

// checkSpace requires that the run's files take at most half of the free space, so that others can still write.
func (r *Run) checkSpace(ctx context.Context) error {
	fs, err := r.client.StatFSIn(ctx, r.parent.ID)
	if err != nil {
		return err
	}
	policies, err := r.client.Policies(ctx, r.parent.ID)
	if err != nil {
		return err
	}
	for _, class := range policies.Span {
		fs.Expansion = max(fs.Expansion, float64(class.Parity.Blocks())/float64(max(class.Parity.D, 1)))
	}
	if most := int64(float64(fs.Free) / fs.Expansion / 2); r.o.Space > most {
		return fmt.Errorf("%s of files and their parity would take more than half of the %s that are free; "+
			"give a --space below %s", size(r.o.Space), size(fs.Free), size(most))
	}
	return nil
}

func (r *Run) checkQuotas(ctx context.Context) error {
	quotas, err := r.client.Quotas(ctx, r.parent.ID)
	files := min(int64(r.o.Time.Seconds()+1)*fileRate, 2*fileTurns)
	for _, q := range quotas {
		switch left := q.MaxFiles - q.Used.Files - q.Used.Directories; {
		case q.MaxBytes > 0 && q.MaxBytes-q.Used.Bytes < r.o.Space:
			return r.lacksSpace("quota", q.MaxBytes-q.Used.Bytes)
		case q.MaxStored > 0 && q.MaxStored-q.Stored < r.o.Space:
			return r.lacksSpace("limit 'stored'", q.MaxStored-q.Stored)
		case q.MaxFiles > 0 && left < files:
			return fmt.Errorf("its quota leaves %d files, and the run may write %d; choose another directory",
				max(left, 0), files)
		}
	}
	return err
}

func (r *Run) lacksSpace(limit string, left int64) error {
	return fmt.Errorf("its %s leaves %s, and the run may write %s; give a smaller --space, or choose another directory",
		limit, size(max(left, 0)), size(r.o.Space))
}

// checkBudgets refuses a directory with a budget for old versions. The run's would displace those of other files.
func (r *Run) checkBudgets(ctx context.Context) (err error) {
	for a := r.parent; err == nil; a, err = r.client.Stat(ctx, a.Owner) {
		if a.Policies.GetHistory().GetMaxBytes() > 0 {
			return errors.New("it is under a budget 'history', so the run could displace old versions of " +
				"other files; choose another directory")
		}
		if a.ID == eggs.Root || a.IsVolume() {
			break
		}
	}
	return err
}

func size(bytes int64) string { return humanize.IBytes(uint64(bytes)) }
