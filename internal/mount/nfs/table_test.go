package nfs

import (
	"log/slog"
	"os"
	"slices"
	"strings"
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/lru/capacity"
	"eggsfs/internal/testing/require"
)

func open(path string, root eggs.InodeID) (*Table, error) {
	var cluster eggs.ClusterID
	return OpenTable(path, cluster, root, slog.New(slog.DiscardHandler))
}

func mustOpen(t *testing.T, path string) *Table {
	t.Helper()
	table, err := open(path, eggs.Root)
	require.NoError(t, err)
	t.Cleanup(table.Close)
	return table
}

func TestTableKeepsRecentGenerations(t *testing.T) {
	defer capacity.Minimize()()
	path, name := t.TempDir()+"/t", Name{7, 8, "\xff\n"}
	for _, used := range [][]eggs.InodeID{{1, 2}, {2, 3}} {
		table := mustOpen(t, path)
		table.dbMu.Lock() // one batch
		for _, node := range used {
			table.Put(node, name)
		}
		table.dbMu.Unlock()
		table.Close()
	}
	table := mustOpen(t, path)
	table.Put(4, name)
	for node, want := range []Name{1: {}, 2: name, 3: name, 4: name} {
		if got, _ := table.Get(eggs.InodeID(node)); got != want {
			t.Errorf("node %d has %v, want %v", node, got, want)
		}
	}
}

func TestTableRefusesOtherFiles(t *testing.T) {
	dir := t.TempDir()
	mustOpen(t, dir+"/other").Close()
	require.NoError(t, os.WriteFile(dir+"/exports", []byte("/srv *(rw)\n"), 0o644))
	for name, want := range map[string]string{
		"other": "another fsid", "exports": "not a table", ".": "not a table", "no/dir": "no such file",
	} {
		if _, err := open(dir+"/"+name, eggs.Root+1); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", name, err, want)
		}
	}
}

func TestDamagedTableIsReplaced(t *testing.T) {
	path, name := t.TempDir()+"/t", Name{0, 1, "name"}
	fill := func(path string) {
		table := mustOpen(t, path)
		for node := range eggs.InodeID(300) {
			table.Put(node, name)
		}
		table.Close()
	}
	fill(path)
	whole, err := os.ReadFile(path)
	require.NoError(t, err)
	for at := 0; at+8192 <= len(whole); at += 4096 {
		for _, damaged := range [][]byte{whole[:at], slices.Concat(whole[:at], make([]byte, 8192), whole[at+8192:])} {
			path := t.TempDir() + "/t"
			require.NoError(t, os.WriteFile(path, damaged, 0o600))
			fill(path)
			if got, _ := mustOpen(t, path).Get(299); got != name {
				t.Errorf("after damage at %d: got %v", at, got)
			}
		}
	}
}

func TestHasAsync(t *testing.T) {
	const exports = "#path domain(flags)\n/a\\040b/sub\t*(rw,root_squash,async,wdelay)\n" +
		"/c\t*(rw,root_squash,sync,wdelay)\n/cd\t*(rw,root_squash,async,wdelay)\n/e\t*(ro,root_squash,async,wdelay)\n"
	for path, want := range map[string]bool{"/a b": true, "/c": false, "/cd": true, "/e": false} {
		if hasAsync(exports, path) != want {
			t.Errorf("%s: want %t", path, want)
		}
	}
}
