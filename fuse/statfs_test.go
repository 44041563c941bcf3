package fuse

import (
	"testing"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"

	"eggsfs/client"
)

// TestStatfsShowsQuota: df(1) shows the size and usage of the tightest quota. It showed the whole cluster instead if
// that had less free space than the quota.
func TestStatfsShowsQuota(t *testing.T) {
	quota := func(size, used int64) (q client.Quota) {
		q.MaxBytes, q.Used.Bytes = size, used
		return q
	}
	for _, c := range []struct {
		quotas []client.Quota
		want   [3]uint64 // size, free, available
	}{
		{nil, [3]uint64{1000, 100, 100}},
		{[]client.Quota{quota(0, 5)}, [3]uint64{1000, 100, 100}},
		{[]client.Quota{quota(50, 10)}, [3]uint64{50, 40, 40}},
		{[]client.Quota{quota(50, 60)}, [3]uint64{50, 0, 0}},
		{[]client.Quota{quota(500, 10)}, [3]uint64{500, 490, 100}},
		{[]client.Quota{quota(500, 10), quota(900, 700), quota(800, 0)}, [3]uint64{900, 200, 100}},
		{[]client.Quota{{MaxBytes: 50, MaxStored: 80, Stored: 10}}, [3]uint64{50, 50, 50}},
		{[]client.Quota{{MaxBytes: 50, MaxStored: 80, Stored: 70}}, [3]uint64{80, 10, 10}},
	} {
		out := &gofuse.StatfsOut{Bsize: 1, Blocks: 1000, Bfree: 100, Bavail: 100}
		showQuotas(out, c.quotas)
		if got := [3]uint64{out.Blocks, out.Bfree, out.Bavail}; got != c.want {
			t.Errorf("quotas %+v: size, free and available space are %v, want %v", c.quotas, got, c.want)
		}
	}
}
