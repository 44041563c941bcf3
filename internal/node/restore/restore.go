package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"eggsfs/cdc"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/backup"
	"eggsfs/internal/maintenance/salvage"
	"eggsfs/internal/model/auth"
	"eggsfs/internal/node/config"
	"eggsfs/internal/node/datadir"
	"eggsfs/internal/node/probe"
	"eggsfs/internal/raft/raftgroup"
	"eggsfs/internal/raft/statestore"
	"eggsfs/internal/spill"
	"eggsfs/raftshard"
	"eggsfs/wire"
)

// maxRestoreFaults bounds the broken invariants that are reported. The first ones show what is wrong.
const maxRestoreFaults = 20

const (
	// checksAtOnce is how many groups are checked while the next is loaded. Each takes a processor and temporary files.
	checksAtOnce = 4
	// progressEvery is the time between the lines that show the progress of a long restore.
	progressEvery = 10 * time.Second
)

// Options are the choices of a restore besides the node's settings.
type Options struct {
	Drill  bool     // make an isolated copy, see drill.go
	Ignore []string // addresses in the backup at which an unrelated server runs now
}

// Restored is what a data directory was made from.
type Restored struct {
	backup.Header
	backup.Totals
	NewCluster eggs.ClusterID
	Notes      []string // what the operator must know about the new cluster and its keys
	Faults     []string // invariants that the backup breaks, as its cluster did
}

// Run makes a data directory for the first node of a cluster that continues from a backup, under a new id. No node
// may have used the directory before, but disks may be in it. Before it writes anything, Run reads the whole backup
// and asks the nodes that it names: it fails with Kind InUse if one answers. The directory can't be started until
// everything is written. cfg has been validated.
func Run(cfg config.Config, file string, o Options, event datadir.EventFunc) (*Restored, error) {
	if len(cfg.Join) > 0 {
		return nil, config.Invalid("--restore makes the first node; the others --join it")
	}
	if o.Drill { // it has a key of its own
		cfg.Bootstrap.KeyFrom = nil
	}
	f, err := os.Open(file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, &eggs.Error{Op: "node.Restore", Name: file, Kind: eggs.NotExist, Err: err}
	} else if err != nil {
		return nil, &eggs.Error{Op: "node.Restore", Name: file, Err: err}
	}
	defer f.Close()
	r := &restorer{ctx: context.Background(), cfg: &cfg, event: event}
	plan, err := r.planRestore(f, o)
	if err != nil {
		return nil, &eggs.Error{Op: "node.Restore", Name: file, Err: err}
	}
	lock, err := datadir.Lock(cfg.Data)
	if err != nil {
		return nil, err
	}
	defer lock.Close()
	if err := r.checkUnused(); err != nil {
		return nil, err
	}
	if err := r.restoredIdentity(plan); err != nil {
		return nil, err
	}
	out, err := r.seed(f, plan.generation)
	if err == nil {
		r.identity.LogExists = true
		err = r.identity.Save(cfg.Data)
	}
	if err != nil {
		return nil, errors.Join(err, r.unseed())
	}
	out.NewCluster, out.Notes = plan.generation.Cluster, plan.notes
	return out, nil
}

// restorer is one restore.
type restorer struct {
	ctx   context.Context
	cfg   *config.Config
	event datadir.EventFunc

	key      *auth.Key         // with which the old nodes are asked
	identity *datadir.Identity // of the new node, once the plan is made
}

// restorePlan is what a restore has decided before it writes.
type restorePlan struct {
	generation cdc.Generation
	notes      []string
	disks      []*wire.DiskFact // of the backup; none for a drill
}

// planRestore reads the backup, rewinds it, and checks that it may be restored. It changes nothing on the disk.
func (r *restorer) planRestore(f *os.File, o Options) (*restorePlan, error) {
	var records cdc.Records
	header, _, err := backup.Scan(f, func(g eggs.GroupID, k, v []byte) {
		if g == eggs.CDCGroup {
			records.Add(k, v)
		}
	})
	if err != nil {
		return nil, err
	}
	if _, err := f.Seek(0, io.SeekStart); err != nil {
		return nil, err
	}
	if records.Cluster.Id == 0 {
		return nil, eggs.E("", eggs.Corrupt, "the backup is of no cluster")
	}
	cluster, err := datadir.NewID()
	if err := cmp.Or(err, datadir.CheckProtocol(r.cfg.Data, header.Protocol)); err != nil {
		return nil, err
	}
	gen := cdc.Generation{Cluster: eggs.ClusterID(cluster), Lineage: descendant(&records, o.Drill)}
	keys := restoredKeys{backup: header, keys: records.Keys, keyFile: r.restoredKeyFile()}
	if o.Drill {
		gen.Revoke, _ = keys.decide()
		note := fmt.Sprintf("this is a drill, with a key of its own in %s; start it with: eggsnode --data %s",
			keys.keyFile, r.cfg.Data)
		err := cmp.Or(datadir.CheckDrill(r.cfg, datadir.LineageOf(gen.Lineage)), prepareDrill(r.cfg))
		return &restorePlan{gen, []string{note}, nil}, err
	}
	if keys.keyID, err = r.loadProbeKey(keys.keyFile); err != nil {
		return nil, err
	}
	if err := r.checkRestorable(gen, o.Ignore); err != nil {
		return nil, err
	}
	notes := []string{fmt.Sprintf("the restored cluster has the new id %s: restart all mounts and other clients",
		gen.Cluster)}
	if keys.beside, err = backup.List(filepath.Dir(f.Name()), ""); err != nil {
		notes = append(notes, "newer backups were not searched for revoked keys: "+err.Error())
	}
	revoke, keyNotes := keys.decide()
	gen.Revoke = revoke
	return &restorePlan{gen, append(notes, keyNotes...), records.Disks}, nil
}

func (r *restorer) restoredKeyFile() string {
	return cmp.Or(r.cfg.KeyFile, filepath.Join(r.cfg.Data, "cluster.key"))
}

// loadProbeKey sets the key with which the old nodes are asked, and returns its id. Without a key file and
// --key-from, it is a throwaway key and the id is "": a node that refuses it still shows that it runs.
func (r *restorer) loadProbeKey(file string) (id string, err error) {
	_, err = os.Stat(file)
	switch source := r.cfg.Bootstrap.KeyFrom; {
	case !errors.Is(err, fs.ErrNotExist):
		r.key, err = auth.LoadKey(file)
	case source != nil:
		r.key, err = source.Key, source.Err
	default:
		r.key, err = auth.NewKey()
		return "", err
	}
	if err != nil {
		return "", err
	}
	return r.key.ID(), nil
}

// checkRestorable fails while the cluster of the backup runs. It removes the ignored addresses from the lineage, so
// that they do not block the adoption of disks either. An address whose node proves to be related can't be ignored.
func (r *restorer) checkRestorable(gen cdc.Generation, ignore []string) error {
	l, p := gen.Lineage, probe.Prober{Network: r.cfg.Network, Key: r.key}
	for _, addr := range ignore {
		if !slices.Contains(l.Addresses, addr) {
			return config.Invalid("--restore-ignore %s: the backup names only %s",
				addr, strings.Join(l.Addresses, ", "))
		}
	}
	l.Addresses = slices.DeleteFunc(l.Addresses, func(addr string) bool {
		if !slices.Contains(ignore, addr) {
			return false
		}
		st, _ := p.StatusAt(r.ctx, addr)
		return st == nil || !related(datadir.LineageOf(l), st)
	})
	if err := checkRelativesStopped(r.ctx, p, datadir.LineageOf(l), gen.Cluster, l.Addresses); err != nil {
		return fmt.Errorf("%w. Nothing was changed. To replace a lost node, start it with --join; to test the backup, "+
			"use 'eggs restore --drill FILE --data DIR'; else stop all nodes first (restore.md in the runbook)", err)
	}
	return checkNoneStalled(r.ctx, p, l.Addresses)
}

// restoredIdentity makes the identity of the new cluster's first node, and a key if there is none.
func (r *restorer) restoredIdentity(plan *restorePlan) error {
	setup := datadir.Setup{Config: r.cfg, Event: r.event}
	id, err := setup.NewIdentity()
	if err != nil {
		return err
	}
	// Binaries of earlier protocols know no lineage, and must refuse the directory.
	id.Cluster, id.Protocol = plan.generation.Cluster.String(), wire.MaxVersion
	id.Lineage = datadir.LineageOf(plan.generation.Lineage)
	id.Lineage.Awaited = id.Lineage.AwaitedPaths(plan.disks, true)
	r.identity = id
	if err := setup.Apply(r.ctx, id); err != nil {
		return err
	}
	if _, err := setup.TakeKey(id); err != nil {
		return err
	}
	return setup.CopyKey(id)
}

// stores are the files of a node's groups, below its data directory.
var stores = []string{"raft.log", "raft.log.journal", "state"}

// checkUnused fails if the data directory belongs to a node.
func (r *restorer) checkUnused() error {
	for _, name := range append([]string{"node.json"}, stores...) {
		if _, err := os.Lstat(filepath.Join(r.cfg.Data, name)); err == nil { // unseed would remove a dangling link
			return &eggs.Error{
				Op: "node.Restore", Name: r.cfg.Data, Kind: eggs.Exist,
				Err: fmt.Errorf("%s is there, so the folder is a node's: nothing was changed; move its metadata "+
					"aside with 'eggsnode --data %s --set-aside old'", name, r.cfg.Data),
			}
		}
	}
	return nil
}

func (r *restorer) unseed() error {
	var all error
	for _, name := range stores {
		all = errors.Join(all, os.RemoveAll(filepath.Join(r.cfg.Data, name)))
	}
	return all
}

// seed writes log and state.
func (r *restorer) seed(from io.Reader, gen cdc.Generation) (*Restored, error) {
	in, err := backup.NewReader(from)
	if err != nil {
		return nil, err
	}
	defer in.Close()
	id := r.identity
	s, err := raftgroup.NewSeed(r.cfg.Data, id.NodeID(), r.cfg.Logger)
	if err != nil {
		return nil, err
	}
	out := &Restored{Header: in.Header}
	out.Faults, err = r.seedGroups(s, gen, in)
	if err == nil && len(out.Faults) == 0 && salvage.HasLinks(s) { // damaged records are left for fsck to report
		err = salvage.ReconcileLinks(r.ctx, s, spill.New(r.ctx, spill.Config{Path: r.cfg.Data}))
	}
	if err == nil && len(out.Faults) == 0 {
		err = salvage.ReconcileRetained(s)
	}
	out.Totals = in.Totals
	return out, errors.Join(err, s.Close())
}

// seedGroups loads all groups, checks each while the next ones are loaded, and returns the first broken invariants.
func (r *restorer) seedGroups(s *raftgroup.Seed, gen cdc.Generation, in *backup.Reader) ([]string, error) {
	var faults [eggs.Groups][]string
	checks, ctx := errgroup.WithContext(r.ctx)
	checks.SetLimit(checksAtOnce)
	for reported := time.Now(); ctx.Err() == nil; {
		g, err := in.NextGroup()
		if err == io.EOF {
			break
		}
		var view statestore.View
		if err == nil {
			view, err = r.seedGroup(s, g, gen, in)
		}
		if err != nil {
			return nil, errors.Join(err, checks.Wait())
		}
		checks.Go(func() (err error) {
			defer view.Close()
			faults[g], err = r.checkGroup(ctx, g, view)
			return err
		})
		if time.Since(reported) >= progressEvery {
			reported = time.Now()
			r.event("info", fmt.Sprintf("restored %d of %d groups, %d records", g+1, eggs.Groups, in.Totals.Pairs))
		}
	}
	err := cmp.Or(checks.Wait(), r.ctx.Err())
	all := slices.Concat(faults[:]...)
	return all[:min(len(all), maxRestoreFaults)], err
}

func (r *restorer) seedGroup(
	s *raftgroup.Seed, g eggs.GroupID, gen cdc.Generation, in *backup.Reader,
) (statestore.View, error) {
	now := eggs.TimeOf(time.Now())
	next := raftshard.Revived(eggs.ShardID(g), now, in.Next)
	if g == eggs.CDCGroup {
		gen.First = &wire.NodeFact{
			Id: uint64(r.identity.NodeID()), Address: r.identity.Advertised(), Domain: r.identity.Domain,
			Roles: r.identity.Roles, Joined: int64(now), Placed: true, Protocol: wire.MaxVersion,
		}
		// A reinstalled machine's clock may be years behind. The hold must not end when it is set.
		next = cdc.Revive(gen, max(now, eggs.TimeOf(in.Header.Taken)), in.Next)
	}
	return s.Add(g, next)
}

// checkGroup returns the first invariants that a group breaks.
func (r *restorer) checkGroup(ctx context.Context, g eggs.GroupID, view statestore.View) (texts []string, err error) {
	var faults []*wire.Fault
	if g == eggs.CDCGroup {
		faults = cdc.Check(view)
	} else {
		faults, err = raftshard.CheckWith(ctx, view, eggs.ShardID(g), spill.New(ctx, spill.Config{Path: r.cfg.Data}))
	}
	for _, f := range faults[:min(len(faults), maxRestoreFaults)] {
		texts = append(texts, fmt.Sprintf("group %v: invariant %d: %s", g, f.Invariant, f.Text))
	}
	return texts, err
}
