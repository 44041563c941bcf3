package nemesis

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"

	"eggsfs/jepsen/cluster"
	"eggsfs/jepsen/ondisk"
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
	what string, most int, damage func(d ondisk.Dir, b ondisk.Block, rng *rand.Rand) error,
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
		blocks, err := t.Dir(n).Blocks()
		if err != nil {
			return nil, err
		}
		blocks = slices.DeleteFunc(blocks, func(b ondisk.Block) bool {
			return !strings.HasPrefix(b.Path, "blocks/00/") && !strings.HasPrefix(b.Path, "blocks/01/") || b.Size == 0
		})
		if len(blocks) == 0 {
			return nil, fmt.Errorf("%w: %s holds no block yet", errSkipped, n.Name())
		}
		rng.Shuffle(len(blocks), func(i, j int) { blocks[i], blocks[j] = blocks[j], blocks[i] })
		damaged := map[bool]int{} // by InSegment
		for _, b := range blocks[:min(max(1, len(blocks)/4), most)] {
			switch err := damage(t.Dir(n), b, rng); {
			case err == nil:
				damaged[b.InSegment]++
			case !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, io.EOF): // erased or torn off since
				return nil, err
			}
		}
		return &activeFault{
			what: fmt.Sprintf("%s: %s in each of %d block files and %d records of segments", n.Name(), what,
				damaged[false], damaged[true]),
			heal: func() error { return nil },
		}, nil
	}
}

// flipBit flips one random bit of a file.
func flipBit(d ondisk.Dir, path string, rng *rand.Rand) error {
	size, err := d.Size(path)
	if err != nil {
		return err
	}
	if size == 0 {
		return fs.ErrNotExist
	}
	return d.FlipBit(path, rng.Int64N(8*size))
}

// loseIndexes kills a node, and removes the indexes of its segments or flips a bit in each of their files. The node
// must rebuild them.
func loseIndexes(ctx context.Context, t *Target, rng *rand.Rand) (*activeFault, error) {
	n := t.damageable(rng)
	indexes := func() ([]string, error) {
		files, err := t.Dir(n).Files(".")
		return slices.DeleteFunc(files, func(p string) bool { return filepath.Base(filepath.Dir(p)) != "index" }), err
	}
	if files, err := indexes(); err == nil && len(files) == 0 {
		return nil, fmt.Errorf("%w: %s has no index yet", errSkipped, n.Name())
	}
	n.PowerOff()
	defer n.PowerOn()
	files, err := indexes()
	remove := rng.IntN(2) == 0
	if remove {
		err = errors.Join(err, shell(n.Data, `rm -f "$@"`, files...))
	}
	for _, path := range files {
		if ferr := flipBit(t.Dir(n), path, rng); !errors.Is(ferr, fs.ErrNotExist) {
			err = errors.Join(err, ferr)
		}
	}
	return &activeFault{
		what: fmt.Sprintf("%s: %d files, removed: %t", n.Name(), len(files), remove),
		heal: func() error { return t.Start(ctx, []*cluster.Node{n}) },
	}, err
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
