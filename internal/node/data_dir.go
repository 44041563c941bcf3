package node

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/model/auth"
	"eggsfs/internal/node/clock"
)

// openDataDir locks the data directory and reads or makes the node's identity.
func (n *Node) openDataDir() error {
	lock, err := lockData(n.cfg.Data)
	if err != nil {
		return err
	}
	n.lock = lock
	id, err := n.prepareIdentity()
	if err != nil {
		return err
	}
	n.identity, n.id = id, id.node()
	n.clock = clock.New(n.id, n.cfg.TestClockFile, n.log, n.events.add)
	n.version.Store(id.Protocol)
	if n.key, err = n.takeKey(id); err != nil {
		return err
	}
	return id.save(n.cfg.Data)
}

// prepareIdentity returns the identity for this start, with the given settings applied. It writes nothing, so a start
// that it refuses leaves no trace.
func (n *Node) prepareIdentity() (*identity, error) {
	id, err := loadIdentity(n.cfg.Data)
	if err != nil {
		return nil, err
	}
	isNew := id == nil
	if isNew {
		if id, err = n.newIdentity(); err != nil {
			return nil, err
		}
	}
	if err := n.understands(id.Protocol); err != nil {
		return nil, err
	}
	if err := n.remember(id); err != nil {
		return nil, err
	}
	if isNew && !id.First && n.foundsCluster(id) {
		if err := id.newCluster(); err != nil {
			return nil, err
		}
	}
	if err := refuseSecondCluster(id); err != nil {
		return nil, err
	}
	n.reportMove(id)
	for _, text := range roleWarnings(id, &n.cfg) {
		n.events.add("warn", text)
	}
	return id, nil
}

// newIdentity makes the identity for a new data directory, of the first node or of one that joins.
func (n *Node) newIdentity() (*identity, error) {
	node, err := newID()
	if err != nil {
		return nil, err
	}
	id := &identity{
		Format: identityFormat, Node: eggs.NodeID(node).String(), Data: n.cfg.Data,
		Listen: DefaultListen, HTTP: DefaultHTTP, KeyFile: filepath.Join(n.cfg.Data, "cluster.key"),
		Roles: RoleMeta | RoleBlock | RoleUpkeep, Replicas: DefaultReplicas, BlockTLS: "auto",
	}
	if len(n.cfg.Join) > 0 {
		return id, nil
	}
	return id, id.newCluster()
}

// newCluster makes a new identity that of the first node of a new cluster.
func (id *identity) newCluster() error {
	cluster, err := newID()
	if err != nil {
		return err
	}
	id.First, id.Cluster = true, eggs.ClusterID(cluster).String()
	for g := range eggs.Groups {
		id.Groups = append(id.Groups, g)
	}
	return nil
}

// remember updates the identity with the settings that were given.
func (n *Node) remember(id *identity) error {
	c := &n.cfg
	if err := cmp.Or(checkDrill(c, id.Lineage), id.rememberBackups(c)); err != nil {
		return err
	}
	set := func(to *string, from string) {
		if from != "" {
			*to = from
		}
	}
	if c.Listen != "" && c.Listen != id.Listen && c.Advertise == "" && id.Advertise != "" {
		n.events.add("warn", fmt.Sprintf("--listen has changed to %s, so the remembered --advertise %s is dropped; "+
			"give it again if it still applies", c.Listen, id.Advertise))
		id.Advertise = ""
	}
	set(&id.Listen, c.Listen)
	set(&id.Advertise, c.Advertise)
	set(&id.HTTP, c.HTTP)
	set(&id.Domain, c.FailureDomain)
	set(&id.BlockTLS, c.BlockTLS)
	if c.KeyFile != "" {
		abs, err := filepath.Abs(c.KeyFile)
		if err != nil {
			return err
		}
		id.KeyFile = abs
	}
	if c.Roles != 0 {
		id.Roles = c.Roles
	}
	if c.Replicas != 0 {
		if !id.First && len(c.Join) > 0 && id.Cluster == "" && !n.isFirstSeed(id) {
			return invalid("--replicas is the first node's to say; leave it out with --join")
		}
		id.Replicas = c.Replicas
	}
	id.Reserve = cmp.Or(c.Reserve, id.Reserve)
	id.RepairRate, id.ScrubRate = cmp.Or(c.RepairRate, id.RepairRate), cmp.Or(c.ScrubRate, id.ScrubRate)
	c.Reserve, c.RepairRate, c.ScrubRate = cmp.Or(id.Reserve, DefaultReserve), id.RepairRate, id.ScrubRate
	known := id.diskPaths()
	if err := n.rememberDisks(id); err != nil {
		return err
	}
	for _, d := range id.Disks {
		if d.ID == "" && !(id.LogExists && slices.Contains(known, d.Path)) {
			if err := n.checkNewDisk(d.Path); err != nil {
				return err
			}
		}
	}
	return nil
}

func (n *Node) rememberDisks(id *identity) error {
	want := n.cfg.Disks
	if len(want) == 0 && len(id.Disks) > 0 && n.cfg.BlockServices == 0 {
		return nil
	}
	if len(want) == 0 {
		count := n.cfg.BlockServices
		if count == 0 {
			count = DefaultBlockServices
		}
		if id.Roles&RoleBlock == 0 {
			count = 0
		}
		for i := range max(count, 0) {
			want = append(want, Disk{Path: filepath.Join(n.cfg.Data, "blocks", fmt.Sprintf("%02d", i))})
		}
	}
	known, old := map[string]diskIdentity{}, id.Disks
	for _, d := range id.Absent {
		if onSystemDisk(d.Path) { // elsewhere another disk may be mounted there now
			known[d.Path] = d
		}
	}
	for _, d := range old {
		known[d.Path] = d
	}
	id.Disks = nil
	for _, d := range want {
		path, err := filepath.Abs(d.Path)
		if err != nil {
			return err
		}
		k, ok := known[path]
		if !ok {
			k = diskIdentity{Path: path}
		}
		k.Class, k.Added = d.Class, false
		id.Disks = append(id.Disks, k)
	}
	n.leaveDisks(id, old)
	return nil
}

// leaveDisks decides about disks that an earlier start had and that are not named any more. Real ones are remembered as
// absent, so that the status can say which are missing. Simulated ones go on serving beside new real ones, because they
// hold blocks, and so do those of 'eggs disk add'.
func (n *Node) leaveDisks(id *identity, old []diskIdentity) {
	absent := id.Absent
	id.Absent = nil
	named := func(d diskIdentity) bool {
		return slices.ContainsFunc(id.Disks, func(x diskIdentity) bool { return x.Path == d.Path || x.ID == d.ID })
	}
	kept := 0
	for i, d := range slices.Concat(old, absent) {
		switch {
		case d.ID == "" || d.Retired || named(d):
		case i < len(old) && d.Added:
			id.Disks = append(id.Disks, d)
		case i < len(old) && len(n.cfg.Disks) > 0 && isSimulated(n.cfg.Data, d.Path):
			id.Disks = append(id.Disks, d)
			kept++
		default:
			id.Absent = append(id.Absent, d)
		}
	}
	if kept > 0 {
		n.events.add("info", fmt.Sprintf("%d simulated disks in %s serve on beside those of --disk; 'eggs disk drain' "+
			"empties them", kept, filepath.Join(n.cfg.Data, "blocks")))
	}
}

// takeKey reads the cluster's key; the first node makes one where there is none.
func (n *Node) takeKey(id *identity) (*auth.Key, error) {
	key, err := auth.LoadKey(id.KeyFile)
	if err == nil {
		return key, nil
	}
	if _, serr := os.Stat(id.KeyFile); !errors.Is(serr, fs.ErrNotExist) {
		return nil, err
	}
	if !id.First || id.LogExists {
		return nil, &eggs.Error{
			Op: "node.Start", Name: id.KeyFile, Kind: eggs.Permission,
			Err: errors.New("the cluster's key is not there: copy it from another node and name it with --key-file"),
		}
	}
	key, err = auth.CreateKey(id.KeyFile)
	if err == nil {
		n.events.add("info", "made the cluster's key at "+id.KeyFile)
	}
	return key, err
}
