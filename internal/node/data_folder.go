package node

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/auth"
)

// takeFolder locks the data folder and reads or makes the node's identity.
func (n *Node) takeFolder() error {
	lock, err := lockData(n.cfg.Data)
	if err != nil {
		return err
	}
	n.lock = lock
	id, err := loadIdentity(n.cfg.Data)
	if err != nil {
		return err
	}
	if id == nil {
		if id, err = n.newIdentity(); err != nil {
			return err
		}
	}
	if err := n.understands(id.Protocol); err != nil {
		return err
	}
	if err := n.remember(id); err != nil {
		return err
	}
	for _, text := range roleWarnings(id, &n.cfg) {
		n.events.add("warn", text)
	}
	n.identity, n.id = id, id.node()
	n.version.Store(id.Protocol)
	if n.key, err = n.takeKey(id); err != nil {
		return err
	}
	return id.save(n.cfg.Data)
}

// newIdentity makes the identity for a new data folder, of the first node or of one that joins.
func (n *Node) newIdentity() (*identity, error) {
	node, err := newID()
	if err != nil {
		return nil, err
	}
	id := &identity{
		Format: identityFormat, Node: eggs.NodeID(node).String(), First: len(n.cfg.Join) == 0,
		Listen: DefaultListen, HTTP: DefaultHTTP, KeyFile: filepath.Join(n.cfg.Data, "cluster.key"),
		Roles: RoleMeta | RoleBlock | RoleUpkeep, Replicas: DefaultReplicas, BlockTLS: "auto",
	}
	if !id.First {
		return id, nil
	}
	cluster, err := newID()
	if err != nil {
		return nil, err
	}
	id.Cluster = eggs.ClusterID(cluster).String()
	for g := range eggs.Groups {
		id.Groups = append(id.Groups, g)
	}
	return id, nil
}

// remember updates the identity with the settings that were given.
func (n *Node) remember(id *identity) error {
	c := &n.cfg
	set := func(to *string, from string) {
		if from != "" {
			*to = from
		}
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
		if !id.First && len(c.Join) > 0 && id.Cluster == "" {
			return invalid("--replicas is the first node's to say; leave it out with --join")
		}
		id.Replicas = c.Replicas
	}
	return n.rememberDisks(id)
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
		k.Class = d.Class
		id.Disks = append(id.Disks, k)
	}
	n.leaveDisks(id, old)
	return nil
}

// leaveDisks decides about disks that an earlier start had and that are not named any more. Real ones are remembered as
// absent, so that the status can say which are missing. Simulated ones go on serving beside new real ones, because they
// hold blocks.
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
