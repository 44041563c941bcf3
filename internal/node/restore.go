package node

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

	"eggsfs/cdc"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/backup"
	"eggsfs/internal/model/auth"
	"eggsfs/internal/raft/raftgroup"
	"eggsfs/internal/spill"
	"eggsfs/raftshard"
	"eggsfs/wire"
)

// maxRestoreFaults bounds the broken invariants that are reported. The first ones show what is wrong.
const maxRestoreFaults = 20

// RestoreOptions are the choices of a restore besides the node's settings.
type RestoreOptions struct {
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

// Restore makes a data directory for the first node of a cluster that continues from a backup, under a new id. No node
// may have used the directory before, but disks may be in it. Before it writes anything, Restore reads the whole backup
// and asks the nodes that it names: it fails with Kind InUse if one answers. The directory can't be started until
// everything is written.
func Restore(cfg Config, file string, o RestoreOptions) (*Restored, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	if len(cfg.Join) > 0 {
		return nil, invalid("--restore makes the first node; the others --join it")
	}
	f, err := os.Open(file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, &eggs.Error{Op: "node.Restore", Name: file, Kind: eggs.NotExist, Err: err}
	} else if err != nil {
		return nil, &eggs.Error{Op: "node.Restore", Name: file, Err: err}
	}
	defer f.Close()
	n := &Node{cfg: cfg, log: cfg.Logger, events: newEvents(cfg.Logger), ctx: context.Background()}
	plan, err := n.planRestore(f, o)
	if err != nil {
		return nil, &eggs.Error{Op: "node.Restore", Name: file, Err: err}
	}
	lock, err := lockData(cfg.Data)
	if err != nil {
		return nil, err
	}
	defer lock.Close()
	if err := n.checkUnused(); err != nil {
		return nil, err
	}
	if err := n.restoredIdentity(plan); err != nil {
		return nil, err
	}
	r, err := n.seed(f, plan.generation)
	if err == nil {
		n.identity.LogExists = true
		err = n.identity.save(cfg.Data)
	}
	if err != nil {
		return nil, errors.Join(err, n.unseed())
	}
	r.NewCluster, r.Notes = plan.generation.Cluster, plan.notes
	return r, nil
}

// restorePlan is what a restore has decided before it writes.
type restorePlan struct {
	generation cdc.Generation
	notes      []string
}

// planRestore reads the backup, rewinds it, and checks that it may be restored. It changes nothing on the disk.
func (n *Node) planRestore(f *os.File, o RestoreOptions) (*restorePlan, error) {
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
	cluster, err := newID()
	if err := cmp.Or(err, n.understands(header.Protocol)); err != nil {
		return nil, err
	}
	gen := cdc.Generation{Cluster: eggs.ClusterID(cluster), Lineage: descendant(&records, o.Drill)}
	keys := restoredKeys{backup: header, keys: records.Keys, keyFile: n.restoredKeyFile()}
	if o.Drill {
		gen.Revoke, _ = keys.decide()
		note := fmt.Sprintf("this is a drill, with a key of its own in %s; start it with: eggsnode --data %s",
			keys.keyFile, n.cfg.Data)
		err := cmp.Or(checkDrill(&n.cfg, lineageOf(gen.Lineage)), prepareDrill(&n.cfg))
		return &restorePlan{gen, []string{note}}, err
	}
	if keys.keyID, err = n.loadProbeKey(keys.keyFile); err != nil {
		return nil, err
	}
	if err := n.checkRestorable(gen, o.Ignore); err != nil {
		return nil, err
	}
	notes := []string{fmt.Sprintf("the restored cluster has the new id %s: restart all mounts and other clients",
		gen.Cluster)}
	if keys.beside, err = backup.List(filepath.Dir(f.Name()), ""); err != nil {
		notes = append(notes, "newer backups were not searched for revoked keys: "+err.Error())
	}
	revoke, keyNotes := keys.decide()
	gen.Revoke = revoke
	return &restorePlan{gen, append(notes, keyNotes...)}, nil
}

func (n *Node) restoredKeyFile() string {
	return cmp.Or(n.cfg.KeyFile, filepath.Join(n.cfg.Data, "cluster.key"))
}

// loadProbeKey sets the key with which the old nodes are asked, and returns its id. If there is no key file, it is a
// throwaway key and the id is "": a node that refuses it still shows that it runs.
func (n *Node) loadProbeKey(file string) (id string, err error) {
	if _, err = os.Stat(file); errors.Is(err, fs.ErrNotExist) {
		n.key, err = auth.NewKey()
		return "", err
	}
	if n.key, err = auth.LoadKey(file); err != nil {
		return "", err
	}
	return n.key.ID(), nil
}

// checkRestorable fails while the cluster of the backup runs. It removes the ignored addresses from the lineage, so
// that they do not block the adoption of disks either. An address whose node proves to be related can't be ignored.
func (n *Node) checkRestorable(gen cdc.Generation, ignore []string) error {
	l := gen.Lineage
	for _, addr := range ignore {
		if !slices.Contains(l.Addresses, addr) {
			return invalid("--restore-ignore %s: the backup names only %s", addr, strings.Join(l.Addresses, ", "))
		}
	}
	l.Addresses = slices.DeleteFunc(l.Addresses, func(addr string) bool {
		if !slices.Contains(ignore, addr) {
			return false
		}
		st, _ := n.statusAt(n.ctx, addr)
		return st == nil || !lineageOf(l).related(st)
	})
	if err := n.checkRelativesStopped(lineageOf(l), gen.Cluster, l.Addresses); err != nil {
		return fmt.Errorf("%w. Nothing was changed. To replace a lost node, start it with --join; to test the backup, "+
			"use 'eggs restore --drill'; else stop all nodes first (restore.md in the runbook)", err)
	}
	return n.checkNoneStalled(l.Addresses)
}

// restoredIdentity makes the identity of the new cluster's first node, and a key if there is none.
func (n *Node) restoredIdentity(plan *restorePlan) error {
	id, err := n.newIdentity()
	if err != nil {
		return err
	}
	// Binaries of earlier protocols know no lineage, and must refuse the directory.
	id.Cluster, id.Protocol = plan.generation.Cluster.String(), wire.MaxVersion
	id.Lineage = lineageOf(plan.generation.Lineage)
	n.identity = id
	if err := n.remember(id); err != nil {
		return err
	}
	_, err = n.takeKey(id)
	return err
}

// stores are the files of a node's groups, below its data directory.
var stores = []string{"raft.log", "raft.log.journal", "state"}

// checkUnused fails if the data directory belongs to a node.
func (n *Node) checkUnused() error {
	for _, name := range append([]string{"node.json"}, stores...) {
		if _, err := os.Stat(filepath.Join(n.cfg.Data, name)); err == nil {
			return &eggs.Error{
				Op: "node.Restore", Name: n.cfg.Data, Kind: eggs.Exist,
				Err: fmt.Errorf("%s is there, so the folder is a node's: nothing was changed; move node.json, "+
					"raft.log, raft.log.journal and state aside and keep them; leave blocks where it is", name),
			}
		}
	}
	return nil
}

func (n *Node) unseed() error {
	var all error
	for _, name := range stores {
		all = errors.Join(all, os.RemoveAll(filepath.Join(n.cfg.Data, name)))
	}
	return all
}

// seed writes log and state.
func (n *Node) seed(from io.Reader, gen cdc.Generation) (*Restored, error) {
	in, err := backup.NewReader(from)
	if err != nil {
		return nil, err
	}
	defer in.Close()
	id := n.identity
	s, err := raftgroup.NewSeed(n.cfg.Data, id.node(), n.log)
	if err != nil {
		return nil, err
	}
	out := &Restored{Header: in.Header}
	for {
		var g eggs.GroupID
		if g, err = in.NextGroup(); err != nil {
			break
		}
		if err = n.seedGroup(s, g, gen, in, out); err != nil {
			break
		}
	}
	if err == io.EOF {
		err = nil
	}
	out.Totals = in.Totals
	return out, errors.Join(err, s.Close())
}

func (n *Node) seedGroup(
	s *raftgroup.Seed, g eggs.GroupID, gen cdc.Generation, in *backup.Reader, out *Restored,
) error {
	now := eggs.TimeOf(time.Now())
	next := raftshard.Revived(eggs.ShardID(g), now, in.Next)
	if g == eggs.CDCGroup {
		gen.First = &wire.NodeFact{
			Id: uint64(n.identity.node()), Address: n.identity.advertised(), Domain: n.identity.Domain,
			Roles: n.identity.Roles, Joined: int64(now), Placed: true, Protocol: wire.MaxVersion,
		}
		next = cdc.Revive(gen, now, in.Next)
	}
	view, err := s.Add(g, next)
	if err != nil {
		return err
	}
	defer view.Close()
	var faults []*wire.Fault
	if g == eggs.CDCGroup {
		faults = cdc.Check(view)
	} else {
		temp := spill.New(n.ctx, spill.Config{Path: n.cfg.Data})
		if faults, err = raftshard.CheckWith(n.ctx, view, eggs.ShardID(g), temp); err != nil {
			return err
		}
	}
	for _, f := range faults {
		if len(out.Faults) < maxRestoreFaults {
			out.Faults = append(out.Faults, fmt.Sprintf("group %v: invariant %d: %s", g, f.Invariant, f.Text))
		}
	}
	return nil
}
