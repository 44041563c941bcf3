package sim

import (
	"context"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// TestCanceledAtSameInstant: a request is not sent if another goroutine ends its context at the same instant. A
// prefetch raced with the Close of its client, and sent one more request in some runs of a seed.
func TestCanceledAtSameInstant(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(1)
		w.faultsOff.Store(true)
		defer w.close()
		ctx, cancel := context.WithCancel(w.ctx)
		go cancel()
		_, err := deliver(ctx, w, 1, func() (bool, error) {
			t.Error("the request has arrived")
			return true, nil
		})
		if eggs.KindOf(err) != eggs.Canceled {
			t.Errorf("got %v, want Canceled", err)
		}
	})
}

// TestHolderReusesBuffer: a request keeps its content after its sender has reused the buffer. Duplicates and the trace
// had the bytes of whichever file got that buffer next.
func TestHolderReusesBuffer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(1)
		w.faultsOff.Store(true)
		defer w.close()
		data := []byte("first")
		verb := &wire.Verb{Verb: &wire.Verb_AddInline{AddInline: &wire.AddInline{Data: data, Crc: crcOf(data)}}}
		_, _ = w.holderSends(w.ctx, 2, &wire.ShardRequest{Verbs: []*wire.Verb{verb}}) // the outcome does not matter
		copy(data, "later")
		if got := w.trace.end(1); !strings.Contains(got, `"first"`) {
			t.Errorf("the request has changed:\n%s", got)
		}
	})
}

// TestTurnsNeverMeet: two proposals of seed 2 drew the same pause, and then raced for their places in the log.
func TestTurnsNeverMeet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var all turns
		var woke [2]time.Time
		var waiters sync.WaitGroup
		for i := range woke {
			waiters.Go(func() {
				all.await(t.Context(), uint64(7+time.Duration(i)*spread))
				woke[i] = time.Now()
			})
		}
		waiters.Wait()
		if !woke[0].Before(woke[1]) {
			t.Errorf("they go on at %v", woke)
		}
	})
}
