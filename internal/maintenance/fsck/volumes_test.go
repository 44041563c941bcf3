package fsck

import (
	"fmt"
	"strings"
	"testing"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// TestVolumesBetweenGroups plants each disagreement about volumes that no single group can see.
func TestVolumesBetweenGroups(t *testing.T) {
	dir := func(n uint64) uint64 { return uint64(eggs.MakeInodeID(eggs.KindDirectory, n)) }
	root, a, b, sub, gone := uint64(eggs.Root), dir(10), dir(11), dir(12), dir(13)
	file, outside := uint64(eggs.MakeInodeID(eggs.KindFile, 1)), uint64(eggs.MakeInodeID(eggs.KindFile, 2))
	for _, c := range []struct {
		what, want string
		plant      func(shards, coordinator *wire.Survey)
	}{
		{"nothing", "", func(_, _ *wire.Survey) {}},
		{"a file of another volume", "has a name", func(s, _ *wire.Survey) { s.LooseVolumes[0] = b }},
		{"a file of none", "is in no volume, and has a name", func(s, _ *wire.Survey) { s.LooseVolumes = nil }},
		{"a file outside", "has a name in no volume", func(s, _ *wire.Survey) { s.LooseVolumes = []uint64{a, a} }},
		{"a directory", "has a name", func(s, c *wire.Survey) { s.Volumes[2], c.Volumes[2] = b, b }},
		{"a removed directory", "has a name", func(s, _ *wire.Survey) { s.Volumes[3] = b }},
		{"a volume in a volume", "has a name", func(s, c *wire.Survey) { s.Volumes[2], c.Volumes[2] = sub, sub }},
		{"the coordinator has another", "the coordinator has volume", func(_, c *wire.Survey) { c.Volumes[2] = b }},
		{"the coordinator has none", "the coordinator has no volume", func(_, c *wire.Survey) { c.Volumes[1] = 0 }},
	} {
		shards := &wire.Survey{
			Dirs: []uint64{root, a, b, sub, gone}, Owners: []uint64{0, root, root, a, 0}, DirSums: []uint64{0, 0, 0, 0, 7},
			VolumeDirs: []uint64{a, b, sub, gone}, Volumes: []uint64{a, b, a, a},
			LinkDirs: []uint64{a, a, sub, root, root, root}, LinkTargets: []uint64{sub, gone, file, a, b, outside},
			LinkKinds: []byte{0, wire.LinkPast, 0, 0, 0, 0}, LinkSums: []uint64{0, 7, 0, 0, 0, 0},
			LinkVolumes: []uint64{a, a, a}, Loose: []uint64{file, outside}, LooseVolumes: []uint64{a},
		}
		coordinator := &wire.Survey{
			Dirs: []uint64{a, b, sub}, Owners: []uint64{root, root, a},
			VolumeDirs: []uint64{a, b, sub}, Volumes: []uint64{a, b, a},
		}
		c.plant(shards, coordinator)
		got := Between([]*wire.Survey{shards}, []*wire.Survey{coordinator})
		if c.want == "" && len(got) > 0 ||
			c.want != "" && (len(got) != 1 || got[0].Invariant != 58 || !strings.Contains(got[0].Text, c.want)) {
			t.Errorf("%s: got %s, want %q", c.what, fmt.Sprint(got), c.want)
		}
	}
}
