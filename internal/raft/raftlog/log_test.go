package raftlog

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime/debug"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"eggsfs/eggs"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/seed"
)

// TestMain spends less time on garbage collection: each start of a log reads whole segments.
func TestMain(m *testing.M) {
	debug.SetGCPercent(400)
	m.Run()
}

func openTestLog(t testing.TB, path string, o Options) *Log {
	t.Helper()
	if o.Fatal == nil {
		o.Fatal = func(err error) { t.Errorf("fatal: %v", err) }
	}
	l, err := Open(path, o)
	require.NoError(t, err)
	return l
}

// modelGroup is what a group's log should hold.
type modelGroup struct {
	first, last uint64
	data        map[uint64]string
	term        uint64
	voteTerm    uint64
	vote        string
	durable     uint64 // up to here the state has it
}

func (m *modelGroup) check(t *testing.T, g *Group, step int) {
	t.Helper()
	first, _ := g.FirstIndex()
	last, _ := g.LastIndex()
	if first != m.first || last != m.last {
		t.Fatalf("group %v: %d..%d, want %d..%d", g.id, first, last, m.first, m.last)
	}
	var l raft.Log
	for i := first; i != 0 && i <= last; i += uint64(step) {
		if err := g.GetLog(i, &l); err != nil || l.Index != i || string(l.Data) != m.data[i] ||
			l.Term != uint64(len(l.Data)) || (i%5 == 0) != (l.Extensions != nil) {
			t.Fatalf("group %v index %d: %v %+v, want %q", g.id, i, err, l, m.data[i])
		}
	}
	for _, i := range []uint64{first - 1, last + 1} {
		if err := g.GetLog(i, &l); err != raft.ErrLogNotFound {
			t.Fatalf("group %v index %d: %v", g.id, i, err)
		}
	}
	term, _ := g.GetUint64([]byte(keyTerm))
	voteTerm, _ := g.GetUint64([]byte(keyVoteTerm))
	vote, _ := g.Get([]byte(keyVoteFor))
	if term != m.term || voteTerm != m.voteTerm || string(vote) != m.vote {
		t.Fatalf("group %v: term %d vote %d %q, want %d %d %q", g.id, term, voteTerm, vote, m.term,
			m.voteTerm, m.vote)
	}
}

func (m *modelGroup) append(t *testing.T, r *rand.Rand, g *Group, from uint64) {
	t.Helper()
	if from > m.last+1 || from <= m.first { // a gap, or from the start: what was is void
		m.data, m.first = map[uint64]string{}, 0
	}
	var logs []*raft.Log
	for i := range uint64(1 + r.IntN(10)) {
		data := bytes.Repeat([]byte{byte(r.IntN(256))}, r.IntN(40))
		l := &raft.Log{
			Index: from + i, Term: uint64(len(data)), Data: data, Type: raft.LogCommand,
			AppendedAt: time.Now(),
		}
		if l.Index%5 == 0 {
			l.Extensions = []byte("x")
		}
		m.first = cmp.Or(m.first, l.Index)
		m.last, m.data[l.Index] = l.Index, string(data)
		logs = append(logs, l)
	}
	require.NoError(t, g.StoreLogs(logs))
}

func (m *modelGroup) step(t *testing.T, r *rand.Rand, g *Group) {
	t.Helper()
	span := m.last - m.first
	switch k := r.IntN(40); {
	case k == 0 && span > 5: // conflict
		from := m.first + 1 + r.Uint64N(span)
		require.NoError(t, g.DeleteRange(from, m.last))
		m.last = from - 1
	case k == 1 && span > 50: // a snapshot was installed
		to := m.last - r.Uint64N(40)
		require.NoError(t, g.DeleteRange(m.first, to))
		m.first = to + 1
		if to == m.last {
			m.first, m.last, m.data = 0, 0, map[uint64]string{}
		}
	case k == 2:
		m.term += 1 + r.Uint64N(2)
		require.NoError(t, g.SetUint64([]byte(keyTerm), m.term))
	case k == 3:
		m.voteTerm, m.vote = m.voteTerm+1, fmt.Sprint("node", r.IntN(5))
		require.NoError(t, g.SetUint64([]byte(keyVoteTerm), m.voteTerm))
		require.NoError(t, g.Set([]byte(keyVoteFor), []byte(m.vote)))
	case k == 4 && span > 5: // overwrite
		m.append(t, r, g, m.first+r.Uint64N(span))
	case k == 5 && m.last > 0: // a gap, after an installed snapshot
		m.append(t, r, g, m.last+2+r.Uint64N(5))
	default:
		m.append(t, r, g, m.last+1)
	}
	m.durable = max(m.durable, m.last-min(m.last, r.Uint64N(30)))
	m.durable = min(m.durable, m.last)
}

// truncateModel does to the file what a node does, and learns what became of each group.
func truncateModel(t *testing.T, l *Log, ms []*modelGroup, tail int64) {
	t.Helper()
	var durable [eggs.Groups]uint64
	for i, m := range ms {
		durable[i] = m.durable
	}
	_, err := l.Truncate(tail, &durable)
	require.NoError(t, err)
	for i, m := range ms {
		first, _ := l.Group(eggs.GroupID(i)).FirstIndex()
		if first < m.first || first > max(m.durable, m.first) {
			t.Fatalf("group %d: first %d after truncation, was %d, durable %d", i, first, m.first, m.durable)
		}
		m.first = first
	}
}

// Why: the log is where acknowledged changes and votes live. Random appends, conflicts, installed
// snapshots, votes and truncations of nine groups, with reopening, run against a model. With -race it also watches the
// journal's list of segments: a committer that read it while the mover shortened it wrote over older commits, and the
// next start refused the journal.
func TestLogAgainstModel(t *testing.T) {
	path := filepath.Join(t.TempDir(), "raft.log")
	o := Options{NoSync: true, segment: 128 << 10, moveStart: 100 << 10, shrinkFrom: 1}
	l := openTestLog(t, path, o)
	r := seed.Rand(t, 0)
	ms := make([]*modelGroup, 9)
	for i := range ms {
		ms[i] = &modelGroup{data: map[uint64]string{}}
	}
	for n := range 6000 {
		i := min(r.IntN(12), 8) // the last group gets more; the first ones idle after a while
		if n > 3000 && i < 3 {
			continue
		}
		ms[i].step(t, r, l.Group(eggs.GroupID(i)))
		if n%400 == 399 {
			truncateModel(t, l, ms, int64(r.IntN(200_000)*r.IntN(3)/2)) // a third keeps nothing
		}
		if n%1000 == 999 {
			for i, m := range ms {
				m.check(t, l.Group(eggs.GroupID(i)), 3)
			}
			require.NoError(t, l.Close())
			l = openTestLog(t, path, o)
			for i, m := range ms {
				m.check(t, l.Group(eggs.GroupID(i)), 1)
			}
		}
	}
	if l.first < 1000 {
		t.Errorf("the floor is at %d: truncation did nothing", l.first)
	}
	l.Close()
}

// Why: what many groups append at once must share commits, or 257 groups
// wait for the disk one after another.
func TestLogSharesCommits(t *testing.T) {
	commits := 0
	l := openTestLog(t, filepath.Join(t.TempDir(), "raft.log"), Options{
		Commit: func(f func() error) error { commits++; return f() },
	})
	var wg sync.WaitGroup
	for i := range eggs.Groups {
		wg.Go(func() {
			for n := range uint64(4) {
				if err := l.Group(eggs.GroupID(i)).StoreLog(&raft.Log{Index: n + 1}); err != nil {
					t.Error(err)
				}
			}
		})
	}
	wg.Wait()
	if s := l.Stats(); s.Records != 4*eggs.Groups || s.Commits != uint64(commits) || s.Busy <= 0 {
		t.Errorf("%+v", s)
	}
	l.Close()
	if commits > 4*eggs.Groups/4 {
		t.Errorf("%d commits for %d appends", commits, 4*eggs.Groups)
	}
}

// Why: a node that lost its log has lost its votes, and must say so instead of starting empty.
func TestLogMissing(t *testing.T) {
	path := filepath.Join(t.TempDir(), "raft.log")
	if _, err := Open(path, Options{MustExist: true}); !errors.Is(err, eggs.NotExist) {
		t.Fatal(err)
	}
	openTestLog(t, path, Options{}).Close()
	openTestLog(t, path, Options{MustExist: true}).Close()
	require.NoError(t, os.Truncate(path, 0))
	for _, must := range []bool{true, false} {
		if _, err := Open(path, Options{MustExist: must}); !errors.Is(err, eggs.Corrupt) {
			t.Fatalf("an emptied file: %v", err)
		}
	}
}

// Why: two processes on one file would overwrite each other's pages.
func TestLogInUse(t *testing.T) {
	path := filepath.Join(t.TempDir(), "raft.log")
	l := openTestLog(t, path, Options{})
	defer l.Close()
	if _, err := Open(path, Options{}); !errors.Is(err, eggs.InUse) {
		t.Fatal(err)
	}
}

// Why: raft grants a vote when both halves of persistVote have returned. At no instant may
// the file hold half of a pair, or the caller hear of a vote that is not in the file.
func TestLogVoteIsOnePair(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "raft.log")
	n := 0
	var l *Log
	during := func() (term, voteTerm uint64, vote string) {
		n++
		crashed := filepath.Join(dir, fmt.Sprint("crash", n))
		copyFile(t, path, crashed)
		if err := os.CopyFS(crashed+".journal", os.DirFS(path+".journal")); err != nil {
			t.Error(err)
		}
		c := openTestLog(t, crashed, Options{NoSync: true})
		defer c.Close()
		g := c.Group(4)
		term, _ = g.GetUint64([]byte(keyTerm))
		voteTerm, _ = g.GetUint64([]byte(keyVoteTerm))
		v, _ := g.Get([]byte(keyVoteFor))
		return term, voteTerm, string(v)
	}
	step := ""
	l = openTestLog(t, path, Options{NoSync: true, Commit: func(f func() error) error {
		if term, voteTerm, vote := during(); fmt.Sprintf("%d %d %s", term, voteTerm, vote) != step {
			t.Errorf("before the commit: %d %d %q, want %q", term, voteTerm, vote, step)
		}
		return f()
	}})
	g := l.Group(4)
	vote := func(term uint64, who string) {
		require.NoError(t, g.SetUint64([]byte(keyVoteTerm), term))
		if v, _ := g.GetUint64([]byte(keyVoteTerm)); v == term {
			t.Fatal("half a vote is visible")
		}
		require.NoError(t, g.Set([]byte(keyVoteFor), []byte(who)))
	}
	expect := func(want string) {
		t.Helper()
		if term, voteTerm, vote := during(); fmt.Sprintf("%d %d %s", term, voteTerm, vote) != want {
			t.Fatalf("after %s: %d %d %q", want, term, voteTerm, vote)
		}
		step = want
	}
	step = "0 0 "
	g.SetUint64([]byte(keyTerm), 3)
	expect("3 0 ")
	vote(3, "a")
	expect("3 3 a")
	g.SetUint64([]byte(keyTerm), 3) // no commit
	g.SetUint64([]byte(keyTerm), 4)
	expect("4 3 a")
	vote(4, "b")
	expect("4 4 b")
	if err := g.Set([]byte(keyVoteFor), []byte("c")); !errors.Is(err, eggs.Invalid) {
		t.Fatalf("a candidate without a term: %v", err)
	}
	l.Close()
}

func copyFile(t testing.TB, from, to string) {
	t.Helper()
	in, err := os.Open(from)
	require.NoError(t, err)
	defer in.Close()
	out, err := os.Create(to)
	require.NoError(t, err)
	_, err = io.Copy(out, in)
	require.NoError(t, err)
	require.NoError(t, out.Close())
}

// Why: after a commit that failed nobody knows what the file holds: nobody is
// answered, and nothing is written any more.
func TestLogCommitFails(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		fatal := make(chan error, 1)
		commits := 0
		l := openTestLog(t, filepath.Join(t.TempDir(), "raft.log"), Options{
			Fatal:  func(err error) { fatal <- err },
			Commit: func(f func() error) error { commits++; return errors.New("EIO") },
		})
		answers := make(chan error, 2)
		for i := range 2 {
			go func() { answers <- l.Group(eggs.GroupID(i)).StoreLog(&raft.Log{Index: 1}) }()
			if i == 0 {
				if err := <-fatal; !errors.Is(err, eggs.IO) {
					t.Fatal(err)
				}
			}
		}
		time.Sleep(time.Second) // longer than any pause before a commit
		if len(answers) > 0 {
			t.Fatalf("answered %v", <-answers)
		}
		l.Close()
		for range 2 {
			if err := <-answers; !errors.Is(err, eggs.Indeterminate) && !errors.Is(err, eggs.Unavailable) {
				t.Errorf("%v", err)
			}
		}
		if commits != 1 {
			t.Errorf("%d commits", commits)
		}
	})
}

// Why: no-ops and barriers never reach the state machine, so waiting for their index would never
// end.
func TestLogStateIndex(t *testing.T) {
	l := openTestLog(t, filepath.Join(t.TempDir(), "raft.log"), Options{NoSync: true})
	defer l.Close()
	g := l.Group(1)
	types := []raft.LogType{raft.LogCommand, raft.LogNoop, raft.LogConfiguration, raft.LogBarrier, raft.LogNoop}
	for i, typ := range types {
		require.NoError(t, g.StoreLog(&raft.Log{Index: uint64(i + 11), Type: typ}))
	}
	for limit, want := range map[uint64]uint64{9: 9, 10: 10, 11: 11, 12: 11, 13: 13, 14: 13, 15: 13, 99: 13} {
		if got := g.StateIndex(limit); got != want {
			t.Errorf("StateIndex(%d) = %d, want %d", limit, got, want)
		}
	}
}

// A replica that is dropped leaves nothing behind that answers for one that comes later.
func TestDropForgetsAppliedIndex(t *testing.T) {
	l := openTestLog(t, filepath.Join(t.TempDir(), "raft.log"), Options{NoSync: true})
	defer l.Close()
	g := l.Group(5)
	require.NoError(t, g.SetApplied(10, 3))
	var e raft.Log
	if err := g.GetLog(10, &e); err != nil || e.Term != 3 {
		t.Fatal(err, e.Term)
	}
	require.NoError(t, g.Drop())
	if err := g.GetLog(10, &e); err != raft.ErrLogNotFound {
		t.Fatal(err)
	}
}

// A caller that commits for itself returns after that commit, also while later ones are stalled. The writes that came
// meanwhile share the next commit, and Close waits for it.
func TestCallerCommitsOnlyOnce(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		step := make(chan struct{})
		l := openTestLog(t, filepath.Join(t.TempDir(), "raft.log"), Options{
			NoSync: true, Commit: func(f func() error) error { <-step; return f() },
		})
		answers := make(chan error, 4)
		for i := range 3 {
			go func() { answers <- l.Group(eggs.GroupID(i)).StoreLog(&raft.Log{Index: 1}) }()
			synctest.Wait()
		}
		go func() { answers <- l.Close() }()
		for _, want := range []int{0, 1} {
			if synctest.Wait(); len(answers) != want {
				t.Errorf("%d answers after %d commits", len(answers), want)
			}
			step <- struct{}{}
		}
		for range 4 {
			require.NoError(t, <-answers)
		}
	})
}
