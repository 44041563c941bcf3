package raftlog

import (
	"fmt"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
)

// Why: this is what every acknowledged change waits for. 256 groups append at once.
func BenchmarkLogAppend(b *testing.B) {
	for _, writers := range []int{1, 256} {
		b.Run(fmt.Sprint(writers), func(b *testing.B) {
			l := openTestLog(b, filepath.Join(b.TempDir(), "raft.log"), Options{})
			defer l.Close()
			var left atomic.Int64
			left.Store(int64(b.N))
			b.ReportAllocs()
			b.ResetTimer()
			var wg sync.WaitGroup
			for w := range writers {
				wg.Go(func() {
					g := l.Group(eggs.GroupID(w))
					for i := uint64(1); left.Add(-1) >= 0; i++ {
						if err := g.StoreLog(&raft.Log{Index: i, Data: make([]byte, 300), AppendedAt: time.Now()}); err != nil {
							b.Error(err)
						}
					}
				})
			}
			wg.Wait()
		})
	}
}

// Why: a start reads the whole log, and a truncation must not hold writers up.
func BenchmarkLogLifeOf64MiB(b *testing.B) {
	for range b.N {
		path := filepath.Join(b.TempDir(), "raft.log")
		l := openTestLog(b, path, Options{NoSync: true})
		for i := uint64(1); l.Bytes() < 64<<20; i += 64 {
			var logs []*raft.Log
			for k := range uint64(64) {
				logs = append(logs, &raft.Log{Index: i + k, Data: make([]byte, 300), AppendedAt: time.Now()})
			}
			require.NoError(b, l.Group(eggs.GroupID(i/64%257)).StoreLogs(logs))
		}
		l.Close()
		start := time.Now()
		l = openTestLog(b, path, Options{})
		b.ReportMetric(float64(time.Since(start).Milliseconds()), "ms-open")
		b.ReportMetric(float64(l.next), "records")
		start = time.Now()
		var durable [eggs.Groups]uint64
		for i := range durable {
			durable[i] = 1 << 60
		}
		_, err := l.Truncate(24<<20, &durable)
		require.NoError(b, err)
		b.ReportMetric(float64(time.Since(start).Milliseconds()), "ms-cut")
		go l.moveEverything()
		start = time.Now()
		var worst time.Duration
		for n := 0; ; n++ {
			one := time.Now()
			require.NoError(b, l.Group(0).SetUint64([]byte(keyTerm), uint64(n+1)))
			worst = max(worst, time.Since(one))
			l.pending.mu.Lock()
			done := l.removed >= l.fileFirst
			l.pending.mu.Unlock()
			if done {
				break
			}
		}
		b.ReportMetric(float64(time.Since(start).Milliseconds()), "ms-remove")
		b.ReportMetric(float64(worst.Microseconds()), "us-worst-append")
		l.Close()
	}
}
