package space_test

import (
	"fmt"
	"testing"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/memnet"
	"eggsfs/wire"
)

// TestRemovedInParallel: the directories of a removed tree are read several at a time, and each is counted once.
func TestRemovedInParallel(t *testing.T) {
	const dirs, delay = 30, 10 * time.Millisecond
	bubble.Run(t, func(t *testing.T) {
		cfg := memcluster.Config{Network: memnet.New(1).Host("127.0.0.1")}
		w, c := memcluster.NewWithPolicy(t, cfg, memcluster.Policy(time.Hour, 0))
		top := memcluster.Mkdir(t, c, eggs.Root, "top")
		for i := range dirs {
			memcluster.Put(t, c, memcluster.Mkdir(t, c, top, fmt.Sprint(i)), "f", 1)
		}
		memcluster.Empty(t, c, top)
		w.AfterRequest(func(wire.Method) { time.Sleep(delay) })
		start := time.Now()
		r := count(t, c, inRoot("top"))
		if took := time.Since(start); r.DeletedDirs != dirs || r.Deleted.Files != dirs || took > dirs*delay/2 {
			t.Errorf("%d directories and %d files in %v", r.DeletedDirs, r.Deleted.Files, took)
		}
	})
}
