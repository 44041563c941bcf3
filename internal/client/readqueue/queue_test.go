package readqueue

import (
	"context"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/model/atime"
)

// shards counts the reads that a queue has sent.
type shards struct {
	*Queue
	t *testing.T

	mu   sync.Mutex
	sent map[uint64]int
	down func(eggs.ShardID) bool // its requests time out
}

func run(t *testing.T, test func(*shards)) {
	synctest.Test(t, func(t *testing.T) {
		s := &shards{t: t, sent: map[uint64]int{}}
		s.Queue = New(Config{
			Send: s.receive, Cached: func(eggs.InodeID) eggs.Time { return 0 }, Logger: slog.New(slog.DiscardHandler),
		})
		defer s.Close()
		test(s)
	})
}

func (s *shards) locked(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
}

func (s *shards) receive(ctx context.Context, shard eggs.ShardID, files []uint64) (_ []uint64, err error) {
	if len(files) > atime.MaxFiles {
		s.t.Errorf("a request has %d files", len(files))
	}
	delay := 50 * time.Millisecond
	s.locked(func() {
		if s.down != nil && s.down(shard) {
			delay, err = 30*time.Second, eggs.Timeout
			return
		}
		for _, id := range files {
			s.sent[id]++
		}
	})
	select {
	case <-ctx.Done():
	case <-time.After(delay):
	}
	return nil, err
}

func (s *shards) want(files int, lost uint64) {
	s.t.Helper()
	synctest.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.sent) != files || s.Lost() != lost {
		s.t.Fatalf("%d files are recorded and %d lost, want %d and %d", len(s.sent), s.Lost(), files, lost)
	}
}

func file(i int) eggs.InodeID { return eggs.MakeInodeID(eggs.KindFile, uint64(i+1)) }

// Full batches do not wait for a round, and Close waits for as long as the shard makes progress.
func TestBurstInOneShard(t *testing.T) {
	run(t, func(s *shards) {
		for i, n := 0, 0; n < 100_000; i++ {
			if file(i).Shard() == 7 {
				s.Note(file(i), 0)
				n++
			}
		}
		s.want(atime.MaxFiles, 0)
		s.Close()
		s.want(100_000, 0)
	})
}

func TestOutageOfOneShard(t *testing.T) {
	run(t, func(s *shards) {
		s.down = func(shard eggs.ShardID) bool { return shard == file(0).Shard() }
		s.Note(file(0), 0)
		time.Sleep(2 * firstDelay)
		s.Note(file(1), 0)
		time.Sleep(interval)
		s.want(1, 0)
		time.Sleep(3 * time.Hour)
		s.locked(func() { s.down = nil })
		time.Sleep(time.Minute)
		s.want(2, 0)
	})
}

// In an outage the queue and the time of Close are bounded. What is dropped is counted.
func TestLossIsCounted(t *testing.T) {
	run(t, func(s *shards) {
		s.down = func(eggs.ShardID) bool { return true }
		const total = maxFiles + eggs.Shards*atime.MaxFiles + 5
		for i := range total {
			s.Note(file(i), 0)
		}
		if s.Lost() < 5 {
			s.t.Errorf("the queue has dropped only %d files", s.Lost())
		}
		start := time.Now()
		s.Close()
		s.want(0, total)
		if waited := time.Since(start); waited > closePatience {
			s.t.Errorf("Close took %v", waited)
		}
	})
}

func TestRecentAndForgottenFilesAreNotSent(t *testing.T) {
	run(t, func(s *shards) {
		ago := func(d time.Duration) eggs.Time { return eggs.TimeOf(time.Now().Add(-d)) }
		s.Note(file(0), ago(23*time.Hour))
		s.Note(file(1), ago(25*time.Hour))
		s.Forget(file(1))
		time.Sleep(interval)
		s.want(0, 0)
		s.Note(file(2), ago(25*time.Hour))
		s.Note(file(3), ago(-100*time.Hour)) // this machine's clock may be behind
		time.Sleep(interval)
		s.want(2, 0)
	})
}
