package client_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/seed"
	"eggsfs/internal/testing/wait"
	"eggsfs/wire"
)

// fileSystem is what a cluster and its model both implement.
type fileSystem interface {
	client.API
	Undelete(ctx context.Context, dir eggs.InodeID, v client.Version, as string, replace bool) error
	ResurrectDir(ctx context.Context, target, dir eggs.InodeID, name string) error
}

// side is one of the two. Inodes have other ids on each, and the same numbers, in the order in which they were made.
type side struct {
	users    [2]fileSystem
	versions func(dir eggs.InodeID, name string) ([]client.Version, error) // earlier versions, oldest first
	ctx      context.Context
	ids      []eggs.InodeID
	number   map[eggs.InodeID]int
	drafts   []client.Writer
	times    map[int][2]eggs.Time // mtime and ctime of each inode when the trees were last compared
}

func newSide(a, b fileSystem, root eggs.InodeID) *side {
	s := &side{users: [2]fileSystem{a, b}, ctx: bg, number: map[eggs.InodeID]int{}, times: map[int][2]eggs.Time{}}
	s.know(eggs.Root)
	s.know(root)
	return s
}

func (s *side) know(id eggs.InodeID) {
	if _, ok := s.number[id]; !ok && id != 0 {
		s.number[id] = len(s.ids)
		s.ids = append(s.ids, id)
	}
}

// no prints an inode's number.
func (s *side) no(id eggs.InodeID) string {
	if n, ok := s.number[id]; ok {
		return fmt.Sprint("#", n)
	}
	return fmt.Sprintf("#%x", uint64(id)) // nothing has it on the other side
}

// attr prints attributes. A time counts when somebody has set it: those are small.
func (s *side) attr(a client.Attr) string {
	when := func(t eggs.Time) string {
		if t < 1<<50 {
			return fmt.Sprint(int64(t))
		}
		return "then"
	}
	var x []string
	for _, k := range slices.Sorted(maps.Keys(a.Xattrs)) {
		x = append(x, fmt.Sprintf("%s=%d:%08x", k, len(a.Xattrs[k]), crc32.ChecksumIEEE(a.Xattrs[k])))
	}
	return fmt.Sprintf("%s %s %04o %d:%d size=%d mtime=%s atime=%s in=%s %q %v removed=%v transient=%v",
		s.no(a.ID), a.ID.Kind(), a.Mode, a.UID, a.GID, a.Size, when(a.Mtime), when(a.Atime), s.no(a.Owner),
		a.Symlink, x, a.Removed, a.Transient)
}

func (s *side) entries(list []client.Entry) string {
	var b strings.Builder
	for _, e := range list {
		fmt.Fprintf(&b, "%q %x %s", e.Name, e.Cursor, s.no(e.Target))
		if e.Attr != nil {
			b.WriteString(" " + s.attr(*e.Attr))
		}
		b.WriteString("\n")
	}
	return b.String()
}

// tree prints all below a directory, as one of the users sees it, with what the files hold.
func (s *side) tree(c client.API, dir eggs.InodeID, at string, attrs bool) (string, error) {
	var b strings.Builder
	for list, err := range client.EntryPages(bg, c, dir, 3, attrs) {
		if err != nil {
			return "", err
		}
		for _, e := range list {
			fmt.Fprintf(&b, "%s/%s %s", at, e.Name, s.no(e.Target))
			if attrs {
				if e.Attr == nil {
					return "", fmt.Errorf("%s/%s has no attributes", at, e.Name)
				}
				b.WriteString(" " + s.attr(*e.Attr) + s.changed(*e.Attr))
			}
			switch e.Target.Kind() {
			case eggs.KindFile:
				data, err := contentOf(c, e.Target)
				if err != nil {
					return "", err
				}
				fmt.Fprintf(&b, " %08x\n", crc32.ChecksumIEEE(data))
			case eggs.KindDirectory:
				below, err := s.tree(c, e.Target, at+"/"+e.Name, attrs)
				if err != nil {
					return "", err
				}
				b.WriteString("\n" + below)
			default:
				b.WriteString("\n")
			}
		}
	}
	return b.String(), nil
}

// changed tells which times of an inode have changed since it was last looked at.
func (s *side) changed(a client.Attr) string {
	n := s.number[a.ID]
	old, seen := s.times[n]
	s.times[n] = [2]eggs.Time{a.Mtime, a.Ctime}
	if !seen {
		return ""
	}
	return fmt.Sprintf(" changed=%v,%v", old[0] != a.Mtime, old[1] != a.Ctime)
}

// twins are a cluster and its model, which get the same operations.
type twins struct {
	name        string // of the directory in which all happens
	w           *memcluster.World
	real, model *side
	drafts      []draft
	hang        bool            // the next change gets no reply
	released    map[string]bool // names that were reserved: the cluster hears later that they are free
	moments     []eggs.Time
	failed      []*memcluster.Disk
	count       *tally
}

type tally struct{ operations, unknown, done int }

// draft is a file that is being made.
type draft struct {
	dir, user int
	name      string
	reserved  string
}

// operation is what both sides do.
type operation struct {
	in   []int  // inodes of which one has another change time when it was done
	name string // what it makes, in the first of them, if anything
	do   func(s *side) (string, error)
}

// both does an operation on both sides, and fails unless the results are the same. It reports whether it was done. When
// the cluster can't say whether it was, both looks at the cluster, and the model follows.
func (m *twins) both(t *rapid.T, what string, d operation) bool {
	t.Helper()
	t.Log(what)
	m.count.operations++
	before := m.changes(t, d.in)
	if m.hang && len(d.in) > 0 {
		m.hang = false
		m.sync(t) // a pending change would look like this one
		before = m.changes(t, d.in)
		ctx, cancel := context.WithTimeout(bg, 30*time.Millisecond)
		defer cancel()
		m.real.ctx = ctx
		m.w.Hang(wire.MethodShard, 1)
		m.w.Hang(wire.MethodCdc, 1)
	}
	got, err := d.do(m.real)
	if m.real.ctx != bg {
		m.real.ctx = bg
		m.w.Calm()
	}
	switch k := eggs.KindOf(err); k {
	case eggs.Indeterminate, eggs.Timeout, eggs.Canceled:
		return m.look(t, what, d, k, m.quiesced(t, d.in) != before)
	}
	want, wantErr := d.do(m.model)
	for end := time.Now().Add(wait.Limit); errors.Is(err, eggs.Exist) && wantErr == nil && m.free(d); {
		if time.Now().After(end) {
			t.Fatalf("%s: a name that was given up is still reserved", what)
		}
		time.Sleep(time.Millisecond)
		got, err = d.do(m.real)
	}
	if eggs.KindOf(err) != eggs.KindOf(wantErr) || (err == nil) != (wantErr == nil) {
		t.Fatalf("%s: the cluster answers %v (%s), the model %v (%s)", what, err, got, wantErr, want)
	}
	if got != want {
		t.Fatalf("%s: the cluster answers\n%s\nthe model\n%s", what, got, want)
	}
	return err == nil
}

func (m *twins) free(d operation) bool {
	return len(d.in) > 0 && m.released[fmt.Sprint(d.in[0], "/", d.name)]
}

// look continues after an operation with an unknown outcome.
func (m *twins) look(t *rapid.T, what string, d operation, k eggs.Kind, done bool) bool {
	t.Helper()
	t.Logf("%v; it was done: %v", k, done)
	m.count.unknown++
	if !done {
		return false
	}
	m.count.done++
	if k != eggs.Indeterminate {
		t.Fatalf("%s: the answer is %v, which says that nothing was done, and it was", what, k)
	}
	if _, err := d.do(m.model); err != nil {
		t.Fatalf("%s: it was done, and the model refuses it: %v", what, err)
	}
	if len(m.model.ids) > len(m.real.ids) {
		e, err := m.real.users[0].Lookup(bg, m.real.ids[d.in[0]], d.name)
		must(t, err)
		m.real.know(e.Target)
	}
	return true
}

// changes prints when inodes last changed on the cluster.
func (m *twins) changes(t *rapid.T, in []int) string {
	t.Helper()
	var b strings.Builder
	for _, n := range in {
		a, err := m.real.users[0].Stat(bg, m.real.ids[n])
		if err != nil && !errors.Is(err, eggs.NotExist) {
			t.Fatal(err)
		}
		fmt.Fprint(&b, a.Ctime, " ")
	}
	return b.String()
}

// quiesced is changes after all requests in flight have ended. Each group gets one more change of the same session,
// after which it rejects delayed older ones.
func (m *twins) quiesced(t *rapid.T, in []int) string {
	t.Helper()
	for _, u := range m.real.users {
		c := u.(*client.Client)
		if _, err := c.Mkdir(bg, eggs.Root, "settled", client.CreateOptions{}); !errors.Is(err, eggs.Exist) && err != nil {
			t.Fatal(err)
		}
		for _, n := range in {
			_, err := c.Shard(bg, m.real.ids[n].Shard())
			must(t, err)
		}
		for {
			a, err := c.QueryCDC(bg, &wire.CdcQuery{Query: &wire.CdcQuery_CdcStat{CdcStat: &wire.CdcStat{}}})
			must(t, err)
			if a.Stat.Running+a.Stat.Queued == 0 {
				break
			}
			time.Sleep(time.Millisecond)
		}
	}
	return m.changes(t, in)
}

// sync waits until the cluster has all that its users have done.
func (m *twins) sync(t *rapid.T) {
	t.Helper()
	for _, u := range m.real.users {
		must(t, u.(*client.Client).Sync(bg))
	}
}

// compare looks at everything on both sides.
func (m *twins) compare(t *rapid.T) {
	t.Helper()
	m.sync(t)
	got, err := m.real.tree(m.real.users[0], m.real.ids[1], "", true)
	if err != nil {
		t.Fatal("the cluster's tree: ", err)
	}
	want, err := m.model.tree(m.model.users[0], m.model.ids[1], "", true)
	if err != nil {
		t.Fatal("the model's tree: ", err)
	}
	if got != want {
		t.Fatalf("the cluster has\n%s\nthe model\n%s", got, want)
	}
}

// TestModel does the same random operations on a cluster and on fstest.Memory, which is the model of a file system. It
// compares each result, and now and then the whole trees. Meanwhile the cluster's replies are lost, its connections
// cut, its leaders move and its disks fail. That may make an outcome unknown, but never wrong.
func TestModel(t *testing.T) {
	needs.Time(t)
	testModel(t, client.Options{Lease: true})
}

// TestModelWriteBehind is TestModel with changes that return before the cluster has them. That must not be observable.
func TestModelWriteBehind(t *testing.T) {
	needs.Time(t)
	testModel(t, client.Options{Lease: true, WriteBehind: true})
}

// TestModelOnDemand is TestModel with the cache of commands and of package eggsfs.
func TestModelOnDemand(t *testing.T) {
	needs.Time(t)
	testModel(t, client.Options{LeaseOnDemand: true})
}

func testModel(t *testing.T, o client.Options) {
	w := memcluster.New(t, memcluster.Config{Disks: 4})
	o.NoAtime = true // reads are recorded in the background, at a time that the model cannot know
	users := [2]fileSystem{w.ClientWith(o), w.ClientWith(o)}
	must(t, users[0].SetPolicy(bg, eggs.Root, policies(4, 10_000, 32<<10), 0))
	run, count := 0, &tally{}
	limitChecks(t, modelRuns)
	seed.Check(t, func(t *rapid.T) {
		run++
		m := newTwins(t, w, users, fmt.Sprint("run", run), count)
		defer m.end()
		t.Repeat(map[string]func(*rapid.T){
			"mkdir": m.mkdir, "rmdir": m.rmdir, "put": m.put, "put again": m.put, "unlink": m.unlink, "symlink": m.symlink,
			"rename": m.rename, "rename again": m.rename, "exchange": m.exchange, "undelete": m.undelete,
			"resurrect": m.resurrect, "attributes": m.setAttr, "xattr": m.setXattr, "lookup": m.lookup, "stat": m.stat,
			"list": m.list, "read": m.read, "walk": m.walk, "past": m.past, "inline": m.setPolicy,
			"create": m.create, "write": m.write, "change a draft": m.changeDraft, "close": m.close, "close again": m.close,
			"fault": m.fault, "another fault": m.fault, "compare": m.compare, "collect": m.collect, "repair": m.repair,
		})
		m.compare(t)
	})
	if o.WriteBehind {
		var deferred, lost uint64
		for _, u := range users {
			d, l := u.(*client.Client).Deferred()
			deferred, lost = deferred+d, lost+l
		}
		if deferred == 0 || lost > 0 {
			t.Errorf("%d changes were acknowledged before they were sent, and %d of them lost", deferred, lost)
		}
		t.Logf("%d changes were acknowledged before they were sent", deferred)
	}
	t.Logf("%d runs, %d operations; the outcome of %d was unknown, %d of them had been done", run, count.operations,
		count.unknown, count.done)
}

// modelRuns is how many sequences of operations a model test tries. `make sim SUITE=models` tries more.
const modelRuns = 20

// limitChecks sets the number of rapid's checks for one test, unless the command line has changed it.
func limitChecks(t *testing.T, n int) {
	checks := flag.Lookup("rapid.checks")
	if checks.Value.String() != checks.DefValue {
		return
	}
	set := func(value string) {
		must(t, checks.Value.Set(value))
	}
	set(fmt.Sprint(n))
	t.Cleanup(func() { set(checks.DefValue) })
}
