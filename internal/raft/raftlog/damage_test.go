package raftlog

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"eggsfs/eggs"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/seed"
)

// smallSegment holds the whole journal of smallLog. Each start reads whole segments, so the default is slow.
const smallSegment = 1 << 20

// smallLog makes a log with records of all kinds, pages that overflow and pages that are free, and
// returns what each group should hold, and the bytes of the file that are in use.
func smallLog(t *testing.T, path string) ([]*modelGroup, []byte) {
	t.Helper()
	l := openTestLog(t, path, Options{NoSync: true, segment: smallSegment})
	r := seed.Rand(t, 0)
	ms := make([]*modelGroup, 4)
	for i := range ms {
		ms[i] = &modelGroup{data: map[uint64]string{}}
	}
	for n := range 150 {
		i := r.IntN(len(ms))
		ms[i].step(t, r, l.Group(eggs.GroupID(i)))
		if n == 100 {
			truncateModel(t, l, ms, 20_000)
		}
	}
	big := &raft.Log{
		Index: ms[0].last + 1, Term: 10_000, Data: make([]byte, 10_000),
		Extensions: nil,
	}
	if big.Index%5 == 0 {
		big.Extensions = []byte("x")
	}
	require.NoError(t, l.Group(0).StoreLog(big))
	ms[0].last, ms[0].data[big.Index] = big.Index, string(big.Data)
	l.moveEverything()
	l.Close()
	return ms, usedPages(t, path)
}

// Why: bbolt has no checksums but on two pages. Whatever byte of the file is damaged, a start
// must either find everything as it was (the byte was not in use) or say Corrupt and name the
// file. Never may it panic, start with other entries or votes, or with fewer.
func TestLogAnyByteDamaged(t *testing.T) {
	needs.Time(t)
	dir := t.TempDir()
	path := filepath.Join(dir, "raft.log")
	ms, good := smallLog(t, path)
	r := seed.Rand(t, 0)
	found, harmless := 0, 0
	page := os.Getpagesize()
	for n := range 400 {
		bad := append([]byte(nil), good...)
		at := r.IntN(len(bad))
		if n%2 == 0 { // the headers and elements of pages matter most, and are few
			at = at/page*page + r.IntN(64)
		}
		bad[at] ^= byte(1 + r.IntN(255))
		require.NoError(t, os.WriteFile(path, bad, 0o600))
		l, err := Open(path, Options{NoSync: true, segment: smallSegment, Fatal: func(err error) { t.Error(err) }})
		if err != nil {
			found++
			if !errors.Is(err, eggs.Corrupt) && !errors.Is(err, eggs.Unsupported) ||
				!strings.Contains(err.Error(), path) {
				t.Fatalf("byte %d of %d: %v", at, len(bad), err)
			}
			continue
		}
		harmless++
		for i, m := range ms {
			m.check(t, l.Group(eggs.GroupID(i)), 1)
		}
		l.Close()
	}
	t.Logf("%d bytes of %d: %d damages found, %d harmless", found+harmless, len(good), found, harmless)
	if found < 100 {
		t.Errorf("only %d damages found", found)
	}
}

// Why: a file that lost its end, as after a repair of the file system, must not be mistaken for a
// shorter log.
func TestLogCutShort(t *testing.T) {
	path := filepath.Join(t.TempDir(), "raft.log")
	_, good := smallLog(t, path)
	for pages := range len(good) / os.Getpagesize() {
		require.NoError(t, os.WriteFile(path, good[:pages*os.Getpagesize()+100], 0o600))
		if _, err := Open(path, Options{}); !errors.Is(err, eggs.Corrupt) {
			t.Fatalf("%d pages of %d: %v", pages, len(good)/os.Getpagesize(), err)
		}
	}
}

// Why: damage may come while the node runs. Reading an entry must then name file, sequence,
// group and index and end the node, and never return other bytes.
func TestLogDamagedWhileOpen(t *testing.T) {
	for _, how := range []string{"flipped", "cut"} {
		path := filepath.Join(t.TempDir(), "raft.log")
		var fatal error
		l := openTestLog(t, path, Options{NoSync: true, Fatal: func(err error) { fatal = err }})
		g := l.Group(17)
		for i := range uint64(200) {
			require.NoError(t, g.StoreLog(&raft.Log{Index: i + 1, Data: []byte("some bytes to be found")}))
		}
		l.moveEverything()
		g.mu.Lock()
		g.recent = nil
		g.mu.Unlock()
		if how == "cut" {
			require.NoError(t, os.Truncate(path, int64(2*os.Getpagesize())))
		} else {
			b, err := os.ReadFile(path)
			require.NoError(t, err)
			require.NoError(t, os.WriteFile(path, []byte(strings.ReplaceAll(string(b), "to be found", "to be f0und")),
				0o600))
		}
		var out raft.Log
		err := g.GetLog(150, &out)
		for _, want := range []string{path, "sequence 150", "group 17", "index 150"} {
			if !errors.Is(err, eggs.Corrupt) || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: %v, want %q in it", how, err, want)
			}
		}
		if fatal == nil {
			t.Errorf("%s: the node goes on", how)
		}
		if how == "flipped" {
			l.Close()
		}
	}
}

// Why: a power failure while the mover stores records leaves some of that commit's pages on the
// disk. Whether the file's meta page is the old one or the new one, file and journal together
// must be the log with all that was answered.
func TestLogPowerFailsDuringMove(t *testing.T) {
	needs.Time(t)
	dir := t.TempDir()
	path, torn := filepath.Join(dir, "raft.log"), filepath.Join(dir, "torn.log")
	page := os.Getpagesize()
	copyJournal := func(from, to string) {
		if err := errors.Join(os.RemoveAll(to), os.CopyFS(to, os.DirFS(from))); err != nil {
			t.Error(err)
		}
	}
	var before, after []byte
	l := openTestLog(t, path, Options{NoSync: true, segment: 64 << 10, move: func(f func() error) error {
		copyJournal(path+".journal", torn+".kept")
		before = usedPages(t, path)
		err := f()
		after = usedPages(t, path)
		return err
	}})
	defer l.Close()
	r := seed.Rand(t, 0)
	m := &modelGroup{data: map[uint64]string{}}
	g := l.Group(2)
	for n := range 60 {
		l.Group(1).StoreLog(&raft.Log{Index: uint64(n + 1)})
		m.step(t, r, g)
		l.moveEverything()
		whole := append([]byte(nil), before...)
		whole = append(whole, make([]byte, max(0, len(after)-len(before)))...)
		for at := 2 * page; at < len(after); at += page {
			if r.IntN(2) == 0 {
				copy(whole[at:at+page], after[at:])
			}
		}
		for _, b := range [][]byte{whole, after} {
			require.NoError(t, os.WriteFile(torn, b, 0o600))
			copyJournal(torn+".kept", torn+".journal")
			c := openTestLog(t, torn, Options{NoSync: true, segment: 64 << 10})
			m.check(t, c.Group(2), 1)
			c.Close()
		}
	}
}
