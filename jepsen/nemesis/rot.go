package nemesis

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"eggsfs/jepsen/cluster"
	"eggsfs/jepsen/lossy"
)

// How many blocks one fault damages. A disk that has lost many pages takes no more writes, and the end of the run
// needs it.
const (
	maxFlipped = 1 << 20
	maxLost    = 10
)

// damageBlocks damages a quarter of the blocks on two disks of one node, up to most. They are the same two disks in
// the whole run: a span has at most one block on a disk, and parity for two.
func damageBlocks(
	what string, most int, damage func(t *Target, n *cluster.Node, path string, rng *rand.Rand) error,
) injector {
	return func(ctx context.Context, t *Target, rng *rand.Rand) (*activeFault, error) {
		n := t.damageable(rng)
		t.mu.Lock()
		replaced := t.replaced
		t.mu.Unlock()
		if replaced {
			if err := t.recovered(ctx); err != nil {
				return nil, err
			}
		}
		paths, err := Blocks(n.Data, t.disk(n))
		if err != nil {
			return nil, err
		}
		paths = slices.DeleteFunc(paths, func(p string) bool {
			return !strings.HasPrefix(p, "blocks/00/") && !strings.HasPrefix(p, "blocks/01/")
		})
		if len(paths) == 0 {
			return nil, fmt.Errorf("%w: %s holds no block yet", errSkipped, n.Name())
		}
		rng.Shuffle(len(paths), func(i, j int) { paths[i], paths[j] = paths[j], paths[i] })
		damaged := 0
		for _, p := range paths[:min(max(1, len(paths)/4), most)] {
			switch err := damage(t, n, p, rng); {
			case err == nil:
				damaged++
			case !errors.Is(err, fs.ErrNotExist): // erased since
				return nil, err
			}
		}
		return &activeFault{
			what: fmt.Sprintf("%s: %s in each of %d blocks", n.Name(), what, damaged),
			heal: func() error { return nil },
		}, nil
	}
}

// flipBit flips one random bit of a file, given by its path below the data directory.
func flipBit(data string, d *lossy.FS, path string, rng *rand.Rand) error {
	if d != nil {
		size := d.Size(path)
		if size == 0 {
			return fs.ErrNotExist
		}
		return d.FlipBit(path, rng.Int64N(8*size))
	}
	full := filepath.Join(data, path)
	info, err := os.Stat(full)
	if err != nil {
		return err
	}
	if info.Size() == 0 {
		return fs.ErrNotExist
	}
	return lossy.FlipBit(full, rng.Int64N(8*info.Size()))
}

// damageable returns the node whose data may be damaged. There is only one in a run: with two, spans could lose more
// blocks than they have parity.
func (t *Target) damageable(rng *rand.Rand) *cluster.Node {
	some := t.alive(rng)[0].Index
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.damagedNode == 0 {
		t.damagedNode = 1 + some
	}
	return t.Cluster.Node(t.damagedNode - 1)
}

// damageableIndex is the index of that node, or -1.
func (t *Target) damageableIndex() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.damagedNode - 1
}

// Blocks lists the files that hold blocks, by their paths below a data directory. Their names are 16 hexadecimal
// digits, below blocks/. disk is the directory's file system if that is a lossy one, else nil.
func Blocks(data string, disk *lossy.FS) ([]string, error) {
	all, err := regularFiles(data, disk, ".")
	return slices.DeleteFunc(all, func(path string) bool {
		name := strings.TrimSuffix(filepath.Base(path), filepath.Ext(path))
		return len(name) != 16 || strings.Trim(name, "0123456789abcdef") != "" ||
			!strings.Contains("/"+path, "/blocks/")
	}), err
}
