package quota

import (
	"testing"

	"eggsfs/eggs"
)

func TestShardMayRefuse(t *testing.T) {
	const dir, above eggs.InodeID = 1, 2
	for report, want := range map[Report]bool{
		{Dir: dir, MaxBytes: 1}:                              true,
		{Dir: dir, MaxFiles: 1}:                              true,
		{Dir: dir, MaxStored: 1}:                             false,
		{Dir: above, MaxBytes: 1, MaxFiles: 1, MaxStored: 1}: false,
		{Dir: above, MaxBytes: 1, IsVolume: true}:            true,
		{Dir: above, MaxStored: 1, IsVolume: true}:           true,
	} {
		var f File
		f.Move([]*Cache{NewCaches(Source{}, 1).Update(report, Usage{})})
		if got := f.ShardMayRefuse(dir); got != want {
			t.Errorf("%+v: %t, want %t", report, got, want)
		}
	}
}
