package nfs

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"sync"
	"syscall"
	"time"

	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"eggsfs/eggs"
	"eggsfs/internal/lru/capacity"
)

const (
	// generationSize is how many other files can be used before a handle may become stale. That is more than the inode
	// caches of clients hold. Two generations take about 1.2 GB.
	generationSize = 4_000_000
	// saveDelay is how long entries stay in memory, so that many share one sync. A crash makes their handles stale.
	saveDelay = time.Second
	// lockWait is how long OpenTable waits for a daemon that is exiting.
	lockWait = 2 * time.Second
)

var (
	metaBucket, ownerKey = []byte("export"), []byte("owner")

	errDamaged   = errors.New("the file is damaged")
	errForeign   = errors.New("the file is not a table of NFS handles: name a new file")
	errUnchanged = errors.New("nothing to write")
)

// Name is where a file was last seen.
type Name struct {
	Anchor eggs.InodeID // of a file with hard links, or 0
	Dir    eggs.InodeID
	Name   string
}

// Table leads from a node to its file's last known name. Callers must verify each answer.
type Table struct {
	path, owner string
	log         *slog.Logger

	dbMu sync.Mutex
	db   *bbolt.DB // nil: it is closed, or could not be replaced

	mu      sync.Mutex // taken after dbMu
	pending map[eggs.InodeID]Name
}

// OpenTable opens or creates the table of an export. It replaces a damaged one, and refuses that of another export.
func OpenTable(path string, cluster eggs.ClusterID, root eggs.InodeID, log *slog.Logger) (*Table, error) {
	path, err := filepath.Abs(path) // the daemon leaves its directory
	if err != nil {
		return nil, fmt.Errorf("find the table of NFS handles: %w", err)
	}
	t := &Table{path: path, owner: fmt.Sprintf("directory %#x of cluster %v", uint64(root), cluster), log: log}
	err = catchDamage(t.open)
	if errors.Is(err, errDamaged) {
		err = t.replace(err)
	}
	if err != nil {
		t.Close()
		return nil, fmt.Errorf("open the table of NFS handles %s: %w", path, err)
	}
	return t, nil
}

func (t *Table) open() (err error) {
	const pageSize = 4096
	if st, err := os.Stat(t.path); err == nil && (!st.Mode().IsRegular() || st.Size()%pageSize != 0) {
		return errForeign
	}
	t.db, err = bbolt.Open(t.path, 0o600, &bbolt.Options{
		Timeout: lockWait, PageSize: pageSize, FreelistType: bbolt.FreelistMapType,
	})
	switch _, ofSystem := errors.AsType[syscall.Errno](err); {
	case errors.Is(err, bolterrors.ErrTimeout):
		return errors.New("another program is using it: each export needs its own file")
	case ofSystem:
		return err
	case err != nil:
		return fmt.Errorf("%w: %w", errDamaged, err)
	}
	return t.db.Update(t.claim)
}

// claim records the owner in a new table, and checks that of any other.
func (t *Table) claim(tx *bbolt.Tx) error {
	if meta := tx.Bucket(metaBucket); meta != nil {
		if owner := string(meta.Get(ownerKey)); owner != t.owner {
			return fmt.Errorf("it is for %q, not for %q: remove it, and give the export another fsid", owner, t.owner)
		}
		return nil
	}
	if other, _ := tx.Cursor().First(); other != nil {
		return errForeign
	}
	meta, err := tx.CreateBucket(metaBucket)
	if err != nil {
		return err
	}
	return meta.Put(ownerKey, []byte(t.owner))
}

// catchDamage returns errDamaged for the panics and page faults by which bbolt reports a bad page.
func catchDamage(use func() error) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if cause := recover(); cause != nil {
			err = fmt.Errorf("%w: %v", errDamaged, cause)
		}
	}()
	return use()
}

// replace starts an empty table.
func (t *Table) replace(cause error) error {
	kept := t.path + ".damaged"
	t.log.Warn("replacing the table of NFS handles: clients must reopen their files", "kept", kept, "err", cause)
	if t.db != nil {
		go t.db.Close() // a panic may have left it locked
		t.db = nil
	}
	if err := os.Rename(t.path, kept); err != nil {
		return err
	}
	return t.open()
}

// use runs a transaction, again on a new table if this one is damaged. dbMu is held.
func (t *Table) use(transaction func() error) {
	if t.db == nil {
		return
	}
	err := catchDamage(transaction)
	if errors.Is(err, errDamaged) {
		if err = t.replace(err); err == nil {
			err = catchDamage(transaction)
		}
	}
	if err != nil && err != errUnchanged {
		t.log.Warn("NFS handles may become stale", "table", t.path, "err", err)
	}
}

func encode[T ~uint64](n T) []byte { return binary.BigEndian.AppendUint64(nil, uint64(n)) }
func decode(p []byte) eggs.InodeID { return eggs.InodeID(binary.BigEndian.Uint64(p)) }

// Put records a name, and that the node is in use. It does not wait for the disk.
func (t *Table) Put(node eggs.InodeID, name Name) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.pending == nil {
		t.pending = map[eggs.InodeID]Name{}
		time.AfterFunc(saveDelay, t.save)
	}
	t.pending[node] = name
}

// Get returns the last name that was recorded for a node.
func (t *Table) Get(node eggs.InodeID) (name Name, found bool) {
	t.dbMu.Lock()
	defer t.dbMu.Unlock()
	t.mu.Lock()
	name, found = t.pending[node]
	t.mu.Unlock()
	read := func(tx *bbolt.Tx) error {
		current := tx.Bucket(metaBucket).Sequence()
		for _, generation := range []uint64{current, current - 1} {
			if b := tx.Bucket(encode(generation)); b != nil && !found {
				if v := b.Get(encode(node)); len(v) > 16 {
					name, found = Name{decode(v), decode(v[8:]), string(v[16:])}, true
				}
			}
		}
		return nil
	}
	t.use(func() error { return t.db.View(read) })
	return name, found
}

func (t *Table) save() {
	t.dbMu.Lock()
	defer t.dbMu.Unlock()
	t.mu.Lock()
	batch := t.pending
	t.pending = nil
	t.mu.Unlock()
	if len(batch) > 0 {
		t.use(func() error { return t.db.Update(func(tx *bbolt.Tx) error { return write(tx, batch) }) })
	}
}

// write adds entries to the current generation. A full one replaces the previous generation.
func write(tx *bbolt.Tx, batch map[eggs.InodeID]Name) error {
	meta := tx.Bucket(metaBucket)
	current := meta.Sequence()
	b, err := tx.CreateBucketIfNotExists(encode(current))
	if err != nil {
		return err
	}
	entries, changed := b.Sequence(), false
	for _, node := range slices.Sorted(maps.Keys(batch)) {
		name := batch[node]
		old, value := b.Get(encode(node)), slices.Concat(encode(name.Anchor), encode(name.Dir), []byte(name.Name))
		if bytes.Equal(old, value) {
			continue
		}
		if err := b.Put(encode(node), value); err != nil {
			return err
		}
		if changed = true; old == nil {
			entries++
		}
	}
	switch {
	case !changed:
		return errUnchanged
	case entries < uint64(capacity.Of(generationSize)):
		return b.SetSequence(entries)
	}
	if err := tx.DeleteBucket(encode(current - 1)); err != nil && !errors.Is(err, bolterrors.ErrBucketNotFound) {
		return err
	}
	return meta.SetSequence(current + 1)
}

// Close saves the pending entries, and logs a failure.
func (t *Table) Close() {
	t.save()
	t.dbMu.Lock()
	defer t.dbMu.Unlock()
	t.use(func() error { return t.db.Close() })
	t.db = nil
}
