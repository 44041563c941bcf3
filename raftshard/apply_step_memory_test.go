package raftshard

import (
	"maps"
	"slices"
	"testing"

	"eggsfs/internal/testing/seed"
)

// While a transaction can't end, shards remember the steps of all later ones. A map of them took half a gigabyte in
// each node. A sorted list takes 8 bytes a step, and the steps to be forgotten are the first.
func TestStepMemory(t *testing.T) {
	r := seed.Rand(t, 0)
	m, model := stepMemory{}, map[stepKey]bool{}
	due := func(before uint64) (all []stepKey) {
		for k := range maps.Keys(model) {
			if k.transaction < before {
				all = append(all, k)
			}
		}
		slices.SortFunc(all, func(a, b stepKey) int { return int(int64(a.packed()) - int64(b.packed())) })
		return all
	}
	for next := uint64(1); next < 20_000; next++ {
		k := stepKey{next - min(uint64(r.IntN(40)), next-1), uint32(r.IntN(9))}
		if m.has(k) != model[k] {
			t.Fatal(k, model[k])
		}
		m.add(k)
		model[k] = true
		if next%5000 != 0 {
			continue
		}
		for before := next - 100; ; {
			got, want := m.below(before, 1000), due(before)
			if !slices.Equal(got, want[:min(len(want), 1000)]) {
				t.Fatalf("%d due, want the first of %d", len(got), len(want))
			}
			if m.forget(got); len(got) == 0 {
				break
			}
			for _, k := range got {
				delete(model, k)
			}
		}
	}
	if m == nil || len(m) != len(model) || cap(m) > 16*1024 {
		t.Fatalf("%d of %d steps are left, with capacity for %d", len(m), len(model), cap(m))
	}
}
