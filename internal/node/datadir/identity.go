package datadir

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"eggsfs/eggs"
	"eggsfs/internal/durable"
	"eggsfs/internal/maintenance/backup"
	"eggsfs/internal/node/probe"
	"eggsfs/wire"
)

const identityFormat = 1

// Identity is the content of node.json: which node this data directory belongs to, and its settings. The file is always
// replaced as a whole, see writeDurably.
type Identity struct {
	Format    int            `json:"format"`
	Cluster   string         `json:"cluster"` // 16 hexadecimal digits; "" until a cluster was joined
	Node      string         `json:"node"`
	Listen    string         `json:"listen"`
	Advertise string         `json:"advertise,omitempty"`
	Found     string         `json:"found,omitempty"` // what others dial, when Listen stands for all addresses
	HTTP      string         `json:"http"`
	KeyFile   string         `json:"key_file"`
	Domain    string         `json:"failure_domain,omitempty"`
	Roles     uint32         `json:"roles"`
	Replicas  int            `json:"replicas"`
	BlockTLS  string         `json:"block_tls"`
	First     bool           `json:"first"` // made the cluster
	Disks     []Disk         `json:"disks"`
	Absent    []Disk         `json:"absent,omitempty"` // were served here, and are not among the disks now
	Peers     []string       `json:"peers"`            // addresses last seen
	Groups    []int          `json:"groups"`           // replicas held here
	Hosted    map[int]uint64 `json:"hosted,omitempty"` // version of the facts that last had a group hosted here
	Protocol  uint32         `json:"protocol"`         // the cluster's version when it was last heard of
	LogExists bool           `json:"log_exists"`       // raft.log was made; if it is gone, so are the node's votes

	// The file of an older release may lack the following fields: see old_data.go.
	Data     string `json:"data,omitempty"`     // where the directory was when this was written, see relocate
	Epoch    int64  `json:"epoch,omitempty"`    // grows while the directory is in use, see Dir.AdvanceEpoch
	Recorded string `json:"recorded,omitempty"` // the address with which the node last enrolled
	DiskLimits
	FromFile []string `json:"from_file,omitempty"` // the resettable settings whose values came from the settings file

	BackupsOff bool             `json:"backups_off,omitempty"`
	Backup     *backup.Schedule `json:"backup,omitempty"` // nil: on a data disk, unless BackupsOff
	Lineage    *Lineage         `json:"lineage,omitempty"`

	Damage *Damage           `json:"damage,omitempty"`
	Check  *wire.CheckRecord `json:"check,omitempty"`
}

// DiskLimits are the remembered settings that limit the use of the disks, as in config.Config.
type DiskLimits struct {
	Reserve    uint64 `json:"reserve,omitempty"`
	RepairRate int64  `json:"repair_rate,omitempty"`
	ScrubRate  int64  `json:"scrub_rate,omitempty"`
}

// Disk is the record of a configured disk path.
type Disk struct {
	Path  string `json:"path"`
	Class uint8  `json:"class"`
	ID    string `json:"id"` // "" until formatted

	Retired bool `json:"retired,omitempty"` // permanent; another disk may take its path, see ReplaceRetiredDisks
	Absent  bool `json:"absent,omitempty"`  // or on another node; the same holds, but it may return
	Added   bool `json:"added,omitempty"`   // by AddDisk; it is served although --disk does not name it
	Vacated bool `json:"vacated,omitempty"` // its disk is at another path now, so this may be a bare mount point

	MountPoint string `json:"mount_point,omitempty"` // of the path when a disk was last served there

	Copy string `json:"copy,omitempty"` // id of a copy of another node's disk that was found here, see ExcludeCopies
}

// identityPath returns the path of node.json.
func identityPath(data string) string { return filepath.Join(data, "node.json") }

// Load reads node.json; nil without error when the directory is new.
func Load(data string) (*Identity, error) {
	id, err := readIdentity(data)
	if id != nil {
		id.relocate(data)
	}
	return id, err
}

// readIdentity is Load, but leaves the paths as they were written.
func readIdentity(data string) (*Identity, error) {
	fail := func(kind eggs.Kind, format string, a ...any) error {
		return &eggs.Error{
			Op: "node.Identity", Name: identityPath(data), Kind: kind, Err: fmt.Errorf(format, a...),
		}
	}
	b, err := os.ReadFile(identityPath(data))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, refuseOrphan(data)
	}
	if errors.Is(err, fs.ErrPermission) {
		return nil, fail(eggs.Permission, "run as the node's user; if a start as root has left files in the data "+
			"folder or on the disks, give them back with 'chown -R'")
	}
	if err != nil {
		return nil, fail(eggs.IO, "%w", err)
	}
	var id Identity
	if err := json.Unmarshal(b, &id); err != nil {
		return nil, fail(eggs.Corrupt, "this file says who the node is and cannot be read (%v); "+
			"restore it, or %s", err, JoinAsNewNode)
	}
	if id.Format != identityFormat {
		return nil, fail(eggs.Version, "format %d, this binary knows %d", id.Format, identityFormat)
	}
	if _, err := eggs.ParseNodeID(id.Node); err != nil {
		return nil, fail(eggs.Corrupt, "node id %q", id.Node)
	}
	id.inferRecorded()
	return &id, nil
}

// isSimulated reports whether a disk is inside the node's data directory.
func isSimulated(data, path string) bool { return filepath.Dir(path) == filepath.Join(data, "blocks") }

// refuseOrphan fails when a directory without node.json has a node's log or state: without its identity the node can't
// vote.
func refuseOrphan(data string) error {
	for _, name := range []string{"raft.log", "state"} {
		if _, err := os.Stat(filepath.Join(data, name)); err == nil {
			return &eggs.Error{
				Op: "node.Identity", Name: data, Kind: eggs.Corrupt,
				Err: fmt.Errorf("%s is there but node.json is not: restore node.json, or %s", name, JoinAsNewNode),
			}
		}
	}
	return nil
}

// Save replaces node.json. A running node uses Dir.Update instead.
func (id *Identity) Save(data string) error {
	b, err := json.MarshalIndent(id, "", "  ")
	if err != nil {
		return err
	}
	return writeDurably(identityPath(data), append(b, '\n'))
}

// NodeID returns Node as a number.
func (id *Identity) NodeID() eggs.NodeID {
	n, _ := eggs.ParseNodeID(id.Node)
	return n
}

// ClusterID returns Cluster as a number, 0 before a cluster was joined.
func (id *Identity) ClusterID() eggs.ClusterID {
	n, _ := eggs.ParseNodeID(id.Cluster)
	return eggs.ClusterID(n)
}

// Advertised returns the address that others dial.
func (id *Identity) Advertised() string {
	if id.Found != "" {
		return id.Found
	}
	return cmp.Or(id.Advertise, id.Listen)
}

// writeDurably replaces a private file. After a crash the file has either the old or the new content.
func writeDurably(path string, b []byte) error {
	if err := durable.ReplaceOwn(path, b); err != nil {
		return &eggs.Error{Op: "node.Write", Name: path, Kind: eggs.IO, Err: err}
	}
	return nil
}

// NewID returns a random id that is not 0.
func NewID() (uint64, error) {
	var b [8]byte
	for {
		if _, err := rand.Read(b[:]); err != nil {
			return 0, err
		}
		if n := binary.LittleEndian.Uint64(b[:]); n != 0 {
			return n, nil
		}
	}
}

// IsOwnAddress reports whether addr is the address that this node advertises, or one that it listens on.
func (id *Identity) IsOwnAddress(ctx context.Context, addr string) bool {
	return addr == id.Advertise || probe.Reaches(ctx, addr, id.Listen)
}

// PeerAddress returns the remembered address of a node, or "".
func (id *Identity) PeerAddress(node eggs.NodeID) string {
	for _, p := range id.Peers {
		if name, addr, _ := strings.Cut(p, "="); name == node.String() {
			return addr
		}
	}
	return ""
}

// PeerAddresses returns the remembered addresses of all other nodes.
func (id *Identity) PeerAddresses() (addrs []string) {
	for _, p := range id.Peers {
		if _, addr, ok := strings.Cut(p, "="); ok {
			addrs = append(addrs, addr)
		}
	}
	return addrs
}

// RememberPeers adds or replaces the addresses of other nodes. It reports whether anything changed.
func (id *Identity) RememberPeers(peers map[eggs.NodeID]string) (changed bool) {
	known := map[string]string{}
	for _, p := range id.Peers {
		node, addr, _ := strings.Cut(p, "=")
		known[node] = addr
	}
	for node, addr := range peers {
		if addr != "" && known[node.String()] != addr {
			known[node.String()], changed = addr, true
		}
	}
	if !changed {
		return false
	}
	id.Peers = nil
	for node, addr := range known {
		id.Peers = append(id.Peers, node+"="+addr)
	}
	slices.Sort(id.Peers)
	return true
}

// JoinAsNewNode is the advice for a node whose identity can't be used any more. Its directory and its disks may hold
// the only copy of blocks, or the newest replica of a group.
const JoinAsNewNode = "--join as a new node with another --data directory, and keep this one and the node's disks " +
	"as they are until 'eggs status' says healthy"
