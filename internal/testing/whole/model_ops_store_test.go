package whole

import (
	"context"
	"errors"
	"slices"
	"testing"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/gc"
	"eggsfs/internal/maintenance/storecopy"
	storetarget "eggsfs/internal/maintenance/storecopy/target"
	"eggsfs/internal/testing/memstore"
	"eggsfs/internal/testing/needs"
)

// The copy in an object store. After a finished or a killed run it restores to the snapshot that its record names.
func init() {
	features = append(features, feature{operations: []operation{
		{name: "store-copy", by: operator, cost: 1, notIn: focusedSeeds, do: (*model).copyToStore},
	}})
}

// TestModelWithStore is the operation's run in `make check`. In modelSeeds it would displace what those were chosen for.
func TestModelWithStore(t *testing.T) {
	needs.Time(t)
	needOwnMounts(t)
	t.Setenv(modelOpsEnv, "store-copy,snapshot,rename,remove,link,write-link,attributes,acl,quota")
	startProcess(t, "TestModel", 1001, ownMounts())
}

// lentSnapshots gives a job the model's snapshots under its own names, so that it retains nothing that the model does
// not know.
type lentSnapshots struct {
	*client.Client
	next   snapshot
	listed []client.NamedSnapshot
	byName map[string]snapshot
}

func (l *lentSnapshots) NamedSnapshots(context.Context, ...eggs.InodeID) ([]client.NamedSnapshot, error) {
	return slices.Clone(l.listed), nil
}

func (l *lentSnapshots) MakeSnapshot(_ context.Context, _ eggs.InodeID, name string, _ client.SnapshotOptions) (
	client.NamedSnapshot, error,
) {
	s := client.NamedSnapshot{Root: l.next.Root, Name: name, Time: l.next.Time}
	l.listed = append(l.listed, s)
	l.byName[name] = l.next
	return s, nil
}

func (*lentSnapshots) HoldSnapshot(context.Context, client.NamedSnapshot, bool) error { return nil }

func (*lentSnapshots) RemoveRoutineSnapshot(context.Context, client.NamedSnapshot) error { return nil }

func (l *lentSnapshots) InSnapshot(s client.NamedSnapshot) client.API {
	return l.Client.InSnapshot(l.byName[s.Name].NamedSnapshot)
}

// copyToStore copies a snapshot, and then another one over it, by a run that may be killed and one that finishes.
func (m *model) copyToStore() {
	if len(m.snapshots) == 0 {
		return
	}
	store, first, second := memstore.New(), m.someSnapshot(), m.someSnapshot()
	changes := m.rng.IntN(30)
	m.note("%s, then %s, killed after %d changes", first.Name, second.Name, changes)
	source := &lentSnapshots{Client: m.client, byName: map[string]snapshot{}}
	run := func(s snapshot) error {
		source.next = s
		_, err := storecopy.Copy(m.ctx, storecopy.Job{
			Store: store, BatchFiles: 8, Name: "model", Cluster: source, Root: s.Root,
			CrossVolumes: true, AllowDeletes: true, Resync: s.Root != first.Root,
		})
		return err
	}
	m.must(run(first))
	store.KillAfter(changes)
	err := run(second)
	store.Fault = nil
	if errors.Is(err, memstore.ErrKilled) {
		m.restoreFromStore(store, source)
		err = run(second)
	}
	m.must(err)
	if got := m.restoreFromStore(store, source); got.Name != second.Name {
		m.failf("the store has %s, and should have %s", got.Name, second.Name)
	}
}

// restoreFromStore checks a copy, and returns the snapshot that it claims to be of.
func (m *model) restoreFromStore(store *memstore.Store, source *lentSnapshots) snapshot {
	const name = "from-store"
	var problems []error
	o := storecopy.Options{Store: store, Problem: func(_ string, err error) {
		if !errors.As(err, new(storetarget.Difference)) { // such as a volume that becomes a directory
			problems = append(problems, err)
		}
	}}
	_, err := storecopy.Verify(m.ctx, o)
	m.must(err)
	dir, err := m.client.Mkdir(m.ctx, eggs.Root, name, client.CreateOptions{Mode: 0o755})
	m.must(err)
	report, err := storecopy.Restore(m.ctx, o, &storetarget.Cluster{Client: m.client, Dir: dir.ID})
	m.must(errors.Join(append(problems, err)...))
	s := source.byName[report.Snapshot.Name]
	m.checkRestored(dir.ID, s)
	m.must(m.client.RemoveAll(m.ctx, dir.ID))
	m.must(m.client.Rmdir(m.ctx, eggs.Root, name))
	_, err = gc.NewCollector(gc.Config{Client: m.client}).CollectNow(m.ctx, eggs.Root, name)
	m.must(err)
	return s
}
