package gc_test

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/history"
	"eggsfs/internal/maintenance/gc"
	"eggsfs/internal/model/actor"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// wantEdges checks the edges of a name: v owns a file, E is erased, - is a marker, and _ a hidden one.
func (h *home) wantEdges(dir eggs.InodeID, name, want string) {
	h.t.Helper()
	ans, err := h.c.Query(bg, &wire.ShardQuery{
		Shard: uint32(dir.Shard()),
		Query: &wire.ShardQuery_ListSnapshots{ListSnapshots: &wire.ListSnapshots{Dir: uint64(dir), Name: name}},
	})
	require.NoError(h.t, err)
	signs := map[[2]bool]string{{true, false}: "v", {true, true}: "E", {false, false}: "-", {false, true}: "_"}
	got := ""
	for _, e := range ans.GetListSnapshots().GetEdges() {
		got += signs[[2]bool{e.Target != 0, e.Hidden}]
	}
	if got != want {
		h.t.Errorf("%s has the edges %q, want %q", name, got, want)
	}
}

// wantErasedAt checks that a past time lists a name without attributes, and refuses its lookup.
func (h *home) wantErasedAt(at eggs.Time, dir eggs.InodeID, name string) {
	h.t.Helper()
	if _, err := h.c.At(at).Lookup(bg, dir, name); !errors.Is(err, history.ErrErased) || errors.Is(err, eggs.NotExist) {
		h.t.Errorf("the lookup of %s: %v", name, err)
	}
	for _, attrs := range []bool{false, true} {
		entries, _, _, err := h.c.At(at).ReadDir(bg, dir, 0, 100, attrs)
		require.NoError(h.t, err)
		found := false
		for _, e := range entries {
			found = found || e.Name == name && e.Erased && e.Attr == nil
		}
		if !found {
			h.t.Errorf("%s is not listed as erased: %+v", name, entries)
		}
	}
}

func pause() eggs.Time {
	time.Sleep(time.Second)
	defer time.Sleep(time.Second)
	return eggs.TimeOf(time.Now())
}

// TestErasedVersionIsNamed: a budget once left no trace of a file, of who had deleted it, or in the log.
func TestErasedVersionIsNamed(t *testing.T) {
	inHome(t, 1<<20, func(h *home) {
		h.set(h.id, memcluster.Policy(time.Hour, 0))
		dir := memcluster.Mkdir(h.t, h.c, h.id, "results")
		memcluster.Put(h.t, h.c, dir, "big", largeFile)
		at := pause()
		require.NoError(h.t, h.c.Unlink(actor.With(bg, actor.Actor{Program: "rm"}), dir, "big", 0))
		require.NoError(h.t, h.c.Rmdir(bg, h.id, "results"))
		time.Sleep(11 * time.Minute)
		h.report()
		var log bytes.Buffer
		collectAll(h.t, gc.NewCollector(gc.Config{Client: h.c, Logger: slog.New(slog.NewTextHandler(&log, nil))}))
		if want := fmt.Sprintf("path=/home versions=1 bytes=%d", largeFile); strings.Count(log.String(), want) != 1 {
			h.t.Errorf("no %q in the log:\n%s", want, &log)
		}
		h.wantErasedAt(at, dir, "big")
		versions, err := h.c.Versions(bg, dir, "big")
		require.NoError(h.t, err)
		if len(versions) != 1 || !versions[0].Erased || versions[0].Actor.GetProgram() != "rm" || h.w.Blocks() != 0 {
			h.t.Errorf("%d blocks, and the versions %+v", h.w.Blocks(), versions)
		}
		memcluster.Check(h.t, h.c)

		time.Sleep(time.Hour)
		collectAll(h.t, newCollector(h.c))
		h.wantEdges(h.id, "results", "")
	})
}

// TestErasedVersionOfLinkedFile: the link still exists, and must neither vanish from the past nor show a later content.
func TestErasedVersionOfLinkedFile(t *testing.T) {
	inHome(t, 1000, func(h *home) {
		memcluster.Put(h.t, h.c, h.id, "f", 5000)
		_, err := h.c.Link(bg, h.id, "f", h.id, "g")
		require.NoError(h.t, err)
		e, err := h.c.Lookup(bg, h.id, "g")
		require.NoError(h.t, err)
		at := pause()
		memcluster.Put(h.t, h.c, e.Anchor, eggs.AnchorName, 4000)
		h.collect()
		h.wantErasedAt(at, h.id, "g")
		if versions, err := h.c.Versions(bg, h.id, "g"); len(versions) != 2 || !versions[0].Erased {
			h.t.Errorf("the versions are %+v: %v", versions, err)
		}
	})
}

// TestErasedVersionsExpireByAge: they push out no version that is kept for its number, and don't pile up behind it.
func TestErasedVersionsExpireByAge(t *testing.T) {
	for deletes, want := range map[bool][2]string{false: {"vEEEEv", "v_v"}, true: {"v-E-E-E-E-v", "v-v"}} {
		inHome(t, 1<<20, func(h *home) {
			h.set(h.id, memcluster.Policy(15*time.Minute, 2))
			for _, size := range []int{100, largeFile, largeFile, largeFile, largeFile} {
				memcluster.Put(h.t, h.c, h.id, "f", size)
				if pause(); deletes {
					require.NoError(h.t, h.c.Unlink(bg, h.id, "f", 0))
				}
			}
			memcluster.Put(h.t, h.c, h.id, "f", 100)
			h.collect()
			h.wantEdges(h.id, "f", want[0])
			background(h.t, h.c, func(s eggs.ShardID) bool { return s == h.id.Shard() })
			time.Sleep(5 * time.Minute)
			h.wantEdges(h.id, "f", want[1])
		})
	}
}

// TestErasedVersionSharesNothing: the version before it counts only what the next kept one lacks.
func TestErasedVersionSharesNothing(t *testing.T) {
	inHome(t, 1<<30, func(h *home) {
		a, err := h.c.Stat(bg, memcluster.Put(h.t, h.c, h.id, "f", largeFile))
		require.NoError(h.t, err)
		for range 3 {
			w, err := h.c.CreateCopy(bg, &a, h.id, "f", client.CreateOptions{})
			require.NoError(h.t, err)
			_, err = w.Close(bg)
			require.NoError(h.t, err)
		}
		for range 2 {
			memcluster.Erase(h.t, h.c, h.id, "f")
		}
		h.wantEdges(h.id, "f", "vEEv")
		if dir, err := h.c.Stat(bg, h.id); err != nil || dir.Retained != 0 {
			h.t.Errorf("%d bytes are retained: %v", dir.Retained, err)
		}
	})
}

// TestErasedVersionsStartNoPass: a tree that a snapshot keeps above its budget is not read again because of them.
func TestErasedVersionsStartNoPass(t *testing.T) {
	inHome(t, 1000, func(h *home) {
		memcluster.Put(h.t, h.c, h.id, "kept", largeFile)
		_, err := h.c.MakeSnapshot(bg, h.id, "s", client.SnapshotOptions{})
		require.NoError(h.t, err)
		require.NoError(h.t, h.c.Unlink(bg, h.id, "kept", 0))
		h.deleted(h.id, "f", "f", 5000)
		h.report()
		c := &scanCounter{Operator: h.c}
		g := gc.NewCollector(gc.Config{Client: c, Leads: func(s eggs.ShardID) bool { return s == h.id.Shard() }})
		var wg sync.WaitGroup
		wg.Go(func() { g.Run(h.t.Context()) })
		h.t.Cleanup(wg.Wait)
		time.Sleep(30 * time.Minute)
		h.wantEdges(h.id, "f", "E-")
		h.report()
		time.Sleep(30 * time.Minute)
		c.scans.Store(0)
		time.Sleep(3 * time.Hour)
		if c.scans.Load() != 0 {
			h.t.Errorf("the directory was listed %d times", c.scans.Load())
		}
	})
}
