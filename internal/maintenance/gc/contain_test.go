package gc_test

import (
	"io"
	"runtime/debug"
	"strings"
	"sync"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/bug"
	"eggsfs/internal/maintenance/gc"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/wire"
)

// panickingThinning stands for a bug in early thinning, between its passes.
type panickingThinning struct{ client.Operator }

func (p panickingThinning) Routes() *wire.Routes {
	if strings.Contains(string(debug.Stack()), "runEarlyThinning") {
		panic("planted")
	}
	return p.Operator.Routes()
}

// A panic between two passes of early thinning ended the node. Thinning starts again, each time after a pause.
func TestEarlyThinningSurvivesPanics(t *testing.T) {
	inBubble(t, memcluster.Policy(0, 0), func(t *testing.T, _ *memcluster.World, c *client.Client) {
		log := bug.NewLog(io.Discard)
		g := gc.NewCollector(gc.Config{Client: panickingThinning{c}, Leads: func(eggs.ShardID) bool { return false }})
		var wg sync.WaitGroup
		wg.Go(func() { g.Run(bug.NewContext(t.Context(), log)) })
		t.Cleanup(wg.Wait)
		time.Sleep(time.Minute)
		times := log.Counts()["internal/maintenance/gc_test.panickingThinning.Routes"].Times
		if times < 2 || times > 30 {
			t.Errorf("caught in a minute: %v", log.Counts())
		}
	})
}
