package workload

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"

	"eggsfs/jepsen/check"
	"eggsfs/jepsen/history"
)

const (
	poolNames = 10 // few, so that operations on one file often overlap
	fileNames = 4  // of one file in the pool
)

// linkPool has the names that the workers of hardLinks share, and chooses their operations. Operations on a file
// overlap freely, with these exceptions, whose results are unspecified or unlike POSIX also without links:
//
//   - An overwrite excludes other writes, and a chmod other chmods.
//   - A file that was never linked keeps its name while it is written. If it is write-once, its chmods and overwrites
//     exclude each other.
//   - A name is replaced only while nobody uses it.
//
// A name leaves the pool for good when an operation that creates, moves or removes it has an unknown outcome.
type linkPool struct {
	last atomic.Uint64 // the last number given to a file, name or record

	mu    sync.Mutex
	names []*poolName
}

type poolFile struct {
	key                   string
	changeable            bool // it was created so, and no name has been moved to a write-once directory
	linked                bool
	writers               int
	overwriting, chmoding bool
	chmods                uint64
}

// keepsIdentity reports whether an overwrite differs from the rename of another file over this one.
func (f *poolFile) keepsIdentity() bool { return f.changeable || f.linked }

type poolName struct {
	path  string
	file  *poolFile
	users int
}

// poolOp is an operation that a worker has claimed.
type poolOp struct {
	history.Event
	name, replaced *poolName
}

// record returns a new record id, of that index in recordSizes.
func (p *linkPool) record(size int) uint64 {
	return p.last.Add(1)*uint64(len(recordSizes)) + uint64(size)
}

func (p *linkPool) newName(rng *rand.Rand) string {
	return fmt.Sprintf("%d/n%d", rng.IntN(hardLinkDirs), p.last.Add(1))
}

// claim chooses an operation. It reports false if that conflicts with one under way.
func (p *linkPool) claim(rng *rand.Rand) (op poolOp, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.names) < 2 || len(p.names) < poolNames && rng.IntN(12) == 0 {
		op.Op, op.name = "create", &poolName{path: p.newName(rng)}
		op.Flag = check.InChangeableDir(op.name.path)
		op.name.file = &poolFile{key: fmt.Sprint(p.last.Add(1)), changeable: op.Flag}
	} else {
		op.name = p.names[rng.IntN(len(p.names))]
		op.Op = [...]string{
			"read", "read", "read", "read", "read", "link", "link", "link", "overwrite", "overwrite", "append",
			"append", "append", "chmod", "rename", "replace", "unlink", "unlink",
		}[rng.IntN(18)]
	}
	f := op.name.file
	op.Key, op.Name, ok = f.key, op.name.path, true
	switch op.Op {
	case "create", "overwrite", "append":
		ok = p.claimWrite(&op, rng)
	case "rename", "replace", "unlink":
		ok = p.claimRemoval(&op, rng)
	case "link":
		op.To, ok = p.newName(rng), p.count(f) < fileNames
	case "chmod":
		if ok = !f.chmoding && (!f.overwriting || f.keepsIdentity()); ok {
			f.chmoding, f.chmods = true, f.chmods+1
			op.Value = 0o600 | f.chmods%0o100
		}
	}
	if ok {
		op.name.users++
	}
	return op, ok
}

func (p *linkPool) count(f *poolFile) (n int) {
	for _, name := range p.names {
		if name.file == f {
			n++
		}
	}
	return n
}

func (p *linkPool) claimWrite(op *poolOp, rng *rand.Rand) bool {
	f, size := op.name.file, 0
	if f.overwriting || f.writers > 0 && op.Op != "append" || f.chmoding && !f.keepsIdentity() {
		return false
	}
	f.writers++
	if f.overwriting = op.Op != "append"; f.overwriting {
		size = [...]int{0, 0, 1, 1, 2, 2, 2, 2, 2, 3}[rng.IntN(10)]
	}
	if op.Lines = []uint64{p.record(size)}; rng.IntN(4) == 0 && p.count(f) < fileNames {
		op.To, op.Lines = p.newName(rng), append(op.Lines, p.record(0))
	}
	return true
}

func (p *linkPool) claimRemoval(op *poolOp, rng *rand.Rand) bool {
	f := op.name.file
	if !f.linked && f.writers > 0 {
		return false
	}
	switch op.Op {
	case "rename":
		op.To = p.newName(rng)
	case "replace":
		op.Op, op.replaced = "rename", p.names[rng.IntN(len(p.names))]
		if op.To = op.replaced.path; op.replaced.users > 0 || op.replaced.file == f {
			return false
		}
	}
	f.changeable = f.changeable && (op.To == "" || check.InChangeableDir(op.To))
	p.names = slices.DeleteFunc(p.names, func(n *poolName) bool { return n == op.name || n == op.replaced })
	return true
}

// release follows the operation's end.
func (p *linkPool) release(op poolOp, outcome history.Outcome) {
	p.mu.Lock()
	defer p.mu.Unlock()
	f := op.name.file
	op.name.users--
	switch op.Op {
	case "create", "overwrite", "append":
		f.writers, f.overwriting = f.writers-1, false
	case "chmod":
		f.chmoding = false
	}
	removes := op.Op == "rename" || op.Op == "unlink"
	if outcome == history.Fail && removes || outcome == history.OK && op.Op == "create" {
		p.names = append(p.names, op.name)
	}
	if outcome == history.Fail && op.replaced != nil {
		p.names = append(p.names, op.replaced)
	}
	if outcome == history.OK && op.To != "" {
		f.linked = f.linked || !removes
		p.names = append(p.names, &poolName{path: op.To, file: f})
	}
	if len(p.names) > poolNames { // the oldest file stays as it is, for the final check
		oldest := p.names[0].file
		p.names = slices.DeleteFunc(p.names, func(n *poolName) bool { return n.file == oldest })
	}
}
