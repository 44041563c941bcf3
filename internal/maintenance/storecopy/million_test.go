package storecopy

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/storecopy/manifest"
	"eggsfs/internal/maintenance/storecopy/rclone"
	"eggsfs/internal/maintenance/storecopy/target"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
)

// fanOut is the number of directories of a generated tree, and of the files in each.
const fanOut = 1000

// generated is a Cluster that computes its tree. One file is different in each snapshot.
type generated struct {
	Cluster
	snapshots []client.NamedSnapshot
}

func (g *generated) NamedSnapshots(context.Context, ...eggs.InodeID) ([]client.NamedSnapshot, error) {
	return slices.Clone(g.snapshots), nil
}

func (*generated) SnapshotRoots(context.Context, ...eggs.InodeID) (map[eggs.InodeID]client.SnapshotRoot, error) {
	return map[eggs.InodeID]client.SnapshotRoot{}, nil
}

func (g *generated) MakeSnapshot(_ context.Context, dir eggs.InodeID, name string, _ client.SnapshotOptions) (
	client.NamedSnapshot, error,
) {
	s := client.NamedSnapshot{Root: dir, Name: name, Epoch: uint64(len(g.snapshots) + 1)}
	g.snapshots = append(g.snapshots, s)
	return s, nil
}

func (*generated) HoldSnapshot(context.Context, client.NamedSnapshot, bool) error    { return nil }
func (*generated) RemoveRoutineSnapshot(context.Context, client.NamedSnapshot) error { return nil }
func (*generated) InSnapshot(s client.NamedSnapshot) client.API                      { return generatedView{epoch: s.Epoch} }

func (*generated) FreshPolicies(context.Context, eggs.InodeID) (eggs.Policies, error) {
	return eggs.DefaultPolicies(3, 6), nil
}

type generatedView struct {
	client.API
	epoch uint64
}

func (v generatedView) Stat(_ context.Context, id eggs.InodeID) (client.Attr, error) {
	a := client.Attr{ID: id, Mode: 0o750, UID: uint32(os.Getuid()), GID: uint32(os.Getgid()), Mtime: 1e18}
	if !id.IsDir() {
		a.Size = int64(len(id.String()))
	}
	if id == eggs.MakeInodeID(eggs.KindDirectory, fanOut/2) {
		a.Mtime += eggs.Time(v.epoch)
	}
	return a, nil
}

func (v generatedView) StatMany(ctx context.Context, ids []eggs.InodeID) ([]client.Attr, error) {
	attrs := make([]client.Attr, len(ids))
	for i, id := range ids {
		attrs[i], _ = v.Stat(ctx, id)
	}
	return attrs, nil
}

func (v generatedView) ReadDir(ctx context.Context, dir eggs.InodeID, _ uint64, _ int, _ bool) (
	page []client.Entry, _ eggs.InodeID, end bool, _ error,
) {
	for i := uint64(1); i <= fanOut; i++ {
		id := eggs.MakeInodeID(eggs.KindFile, dir.Number()*fanOut+i)
		if dir == eggs.Root {
			id = eggs.MakeInodeID(eggs.KindDirectory, i+1)
		} else if dir.Number() == fanOut/2 && i == fanOut {
			id = eggs.MakeInodeID(eggs.KindFile, v.epoch)
		}
		a, _ := v.Stat(ctx, id)
		page = append(page, client.Entry{Name: fmt.Sprintf("name-%04d", i), Target: id, Cursor: i, Attr: &a})
	}
	return page, 0, true, nil
}

type textReader struct{ *strings.Reader }

func (textReader) Close() error { return nil }

func (generatedView) Open(_ context.Context, id eggs.InodeID) (client.Reader, error) {
	return textReader{strings.NewReader(id.String())}, nil
}

// BenchmarkMillionFiles checks the memory of each command, and the cost of one change. Only the source is not real. It
// needs 9 GiB in $TMPDIR.
func BenchmarkMillionFiles(b *testing.B) {
	needs.Programs(b, "rclone")
	ctx, dir := b.Context(), b.TempDir()
	store, err := rclone.New(ctx, rclone.Config{Remote: dir + "/store", Temp: dir})
	require.NoError(b, err)
	o := Options{Store: store, Problem: func(path string, err error) { b.Error(path, err) }}
	job := Job{Options: o, Name: "j", Cluster: &generated{}, Root: eggs.Root, CheckpointEvery: time.Minute}
	began := time.Now()
	finished := func(_ any, err error) {
		b.Helper()
		require.NoError(b, err)
		var own, child syscall.Rusage // one rclone runs at a time
		require.NoError(b, syscall.Getrusage(syscall.RUSAGE_SELF, &own))
		require.NoError(b, syscall.Getrusage(syscall.RUSAGE_CHILDREN, &child))
		b.Logf("%v; peak so far: %d MiB, and rclone %d MiB", time.Since(began), own.Maxrss>>10, child.Maxrss>>10)
		if own.Maxrss+child.Maxrss >= 512<<10 {
			b.Error("the peaks add up to 512 MiB or more")
		}
		began = time.Now()
	}
	finished(Copy(ctx, job))
	firstEnded := began
	finished(Copy(ctx, job))
	var all, fresh int64
	require.NoError(b, filepath.Walk(dir+"/store/"+manifest.Dir, func(_ string, info fs.FileInfo, err error) error {
		if err == nil && !info.IsDir() {
			all += info.Size()
			if info.ModTime().After(firstEnded) {
				fresh += info.Size()
			}
		}
		return err
	}))
	b.Logf("one change has uploaded %d of the manifest's %d bytes", fresh, all)
	if fresh == 0 || fresh*100 >= all {
		b.Error("that should be more than nothing, and less than 1 %")
	}
	finished(Verify(ctx, o))
	to := &target.Local{Path: dir + "/restored"}
	defer to.Close()
	report, err := Restore(ctx, o, to)
	finished(report, err)
	if report.Entries != 1+fanOut+fanOut*fanOut {
		b.Errorf("restored %+v", report)
	}
}
