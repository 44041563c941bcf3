package lease

import (
	"testing"
	"testing/synctest"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// TestReplacedStreamEnds: after a partition, the request of an abandoned connection may arrive after that of its
// successor. The holder must not keep a stream that gets no recalls: other mounts would wait for its files.
func TestReplacedStreamEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Streams
		serve := func() chan error {
			ended := make(chan error, 1)
			go func() { ended <- s.ServeIn(t.Context(), 0, 7, nil, func(*wire.Recall) error { return nil }) }()
			synctest.Wait()
			return ended
		}
		first, second := serve(), serve()
		if len(first) == 0 || eggs.KindOf(<-first) != eggs.Unavailable {
			t.Error("the replaced stream has not ended with Unavailable")
		}
		if len(second) > 0 || !s.Connected(7) {
			t.Error("the later stream has ended")
		}
	})
}
