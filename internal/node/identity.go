package node

import (
	"cmp"
	"crypto/rand"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"eggsfs/eggs"
	"eggsfs/internal/blockstore/disk"
	"eggsfs/internal/maintenance/backup"
)

const identityFormat = 1

// identity is the content of node.json: which node this data directory belongs to, and its settings. The file is always
// replaced as a whole, see writeDurably.
type identity struct {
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
	Disks     []diskIdentity `json:"disks"`
	Absent    []diskIdentity `json:"absent,omitempty"` // were served here, and are not among the disks now
	Peers     []string       `json:"peers"`            // addresses last seen
	Groups    []int          `json:"groups"`           // replicas held here
	Hosted    map[int]uint64 `json:"hosted,omitempty"` // version of the facts that last had a group hosted here
	Protocol  uint32         `json:"protocol"`         // the cluster's version when it was last heard of
	LogExists bool           `json:"log_exists"`       // raft.log was made; if it is gone, so are the node's votes

	// Released binaries ignore the following fields, and drop them when they write the file.
	Data       string `json:"data,omitempty"`     // where the directory was when this was written, see relocate
	Epoch      int64  `json:"epoch,omitempty"`    // grows while the directory is in use, see advanceEpoch
	Recorded   string `json:"recorded,omitempty"` // the address with which the node last enrolled
	Reserve    uint64 `json:"reserve,omitempty"`  // as in Config, like the rates
	RepairRate int64  `json:"repair_rate,omitempty"`
	ScrubRate  int64  `json:"scrub_rate,omitempty"`

	Backup  *backup.Schedule `json:"backup,omitempty"`
	Lineage *lineage         `json:"lineage,omitempty"` // only from protocol 7 on, so no released binary drops it

	movedFrom string // the former location, if the directory has moved since the last start
}

type diskIdentity struct {
	Path  string `json:"path"`
	Class uint8  `json:"class"`
	ID    string `json:"id"` // "" until formatted

	Retired bool `json:"retired,omitempty"` // permanent; another disk may take its path, see replaceRetiredDisks
	Added   bool `json:"added,omitempty"`   // by AddDisk; it is served although --disk does not name it
	Vacated bool `json:"vacated,omitempty"` // its disk is at another path now, so this may be a bare mount point

	Copy string `json:"copy,omitempty"` // id of a copy of another node's disk that was found here, see excludeCopies
}

func identityPath(data string) string { return filepath.Join(data, "node.json") }

// loadIdentity reads node.json; nil without error when the directory is new.
func loadIdentity(data string) (*identity, error) {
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
	var id identity
	if err := json.Unmarshal(b, &id); err != nil {
		return nil, fail(eggs.Corrupt, "this file says who the node is and cannot be read (%v); "+
			"restore it, or %s", err, joinAsNewNode)
	}
	if id.Format != identityFormat {
		return nil, fail(eggs.Version, "format %d, this binary knows %d", id.Format, identityFormat)
	}
	if _, err := eggs.ParseNodeID(id.Node); err != nil {
		return nil, fail(eggs.Corrupt, "node id %q", id.Node)
	}
	id.relocate(data)
	if id.LogExists && id.Recorded == "" {
		id.Recorded = id.advertised()
	}
	return &id, nil
}

// Remembered returns the settings that a data directory remembers from its last start, by the names of the flags, and
// its node and cluster. It returns nil for a new directory.
func Remembered(data string) (map[string]string, error) {
	id, err := loadIdentity(data)
	if id == nil {
		return nil, err
	}
	return id.settings(), nil
}

// settings returns the result of Remembered. Sizes and rates are numbers as in Config.
func (id *identity) settings() map[string]string {
	m := map[string]string{
		"node": id.Node, "cluster": id.Cluster, "listen": id.Listen, "advertise": id.Advertise, "http": id.HTTP,
		"key-file": id.KeyFile, "failure-domain": id.Domain, "block-tls": id.BlockTLS, "roles": RolesText(id.Roles),
		"replicas": strconv.Itoa(id.Replicas),
	}
	sizes := map[string]int64{"reserve": int64(id.Reserve), "repair-rate": id.RepairRate, "scrub-rate": id.ScrubRate}
	for name, n := range sizes {
		if n != 0 {
			m[name] = strconv.FormatInt(n, 10)
		}
	}
	id.addBackupSettings(m)
	simulated := 0
	for _, d := range id.Disks {
		if isSimulated(id.Data, d.Path) {
			simulated++
		} else {
			m["disk"] = strings.TrimSpace(m["disk"] + " " + d.Path)
		}
	}
	m["block-services"] = strconv.Itoa(simulated)
	return m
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
				Err: fmt.Errorf("%s is there but node.json is not: restore node.json, or %s", name, joinAsNewNode),
			}
		}
	}
	return nil
}

func (id *identity) save(data string) error {
	b, err := json.MarshalIndent(id, "", "  ")
	if err != nil {
		return err
	}
	return writeDurably(identityPath(data), append(b, '\n'), 0o600)
}

func (id *identity) node() eggs.NodeID {
	n, _ := eggs.ParseNodeID(id.Node)
	return n
}

func (id *identity) cluster() eggs.ClusterID {
	n, _ := eggs.ParseNodeID(id.Cluster)
	return eggs.ClusterID(n)
}

func (id *identity) advertised() string {
	if id.Found != "" {
		return id.Found
	}
	return cmp.Or(id.Advertise, id.Listen)
}

// writeDurably replaces a file. After a crash the file has either the old or the new content.
func writeDurably(path string, b []byte, mode os.FileMode) error {
	tmp := path + ".new"
	f, err := os.OpenFile(tmp, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, mode)
	if err == nil {
		_, err = f.Write(b)
		if err == nil {
			err = f.Sync()
		}
		if cerr := f.Close(); err == nil {
			err = cerr
		}
	}
	if err == nil {
		err = os.Rename(tmp, path)
	}
	if err == nil {
		err = syncDir(filepath.Dir(path))
	}
	if err != nil {
		return &eggs.Error{Op: "node.Write", Name: path, Kind: eggs.IO, Err: err}
	}
	return nil
}

func syncDir(path string) error {
	d, err := os.Open(path)
	if err != nil {
		return err
	}
	defer d.Close()
	return d.Sync()
}

// newID returns a random id that is not 0.
func newID() (uint64, error) {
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

// lockData locks the data directory for this process. If another process has it, the error names that.
func lockData(data string) (*os.File, error) {
	fail := func(kind eggs.Kind, err error) error {
		return &eggs.Error{Op: "node.Lock", Name: data, Kind: kind, Err: err}
	}
	if err := checkOwner(data); err != nil {
		return nil, err
	}
	if err := disk.MkdirAll(data, 0o700); err != nil {
		return nil, fail(eggs.KindOf(err), err)
	}
	f, err := os.OpenFile(filepath.Join(data, "lock"), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, fail(eggs.IO, err)
	}
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		pid := make([]byte, 16)
		n, _ := f.ReadAt(pid, 0)
		f.Close()
		return nil, fail(eggs.InUse,
			fmt.Errorf("another eggsnode (pid %s) uses this data folder", pid[:n]))
	}
	err = f.Truncate(0)
	if err == nil {
		_, err = f.WriteAt(fmt.Appendf(nil, "%d", os.Getpid()), 0)
	}
	if err != nil {
		f.Close()
		return nil, fail(eggs.IO, err)
	}
	return f, nil
}
