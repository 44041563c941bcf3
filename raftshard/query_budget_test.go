package raftshard

import (
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

func listDue(t *testing.T, b *bench, confinement *wire.Confinement, volumes ...uint64) *wire.Dirs {
	t.Helper()
	answer, err := b.s.Query(t.Context(), &wire.ShardQuery{
		Shard: uint32(b.shard), Confinement: confinement,
		Query: &wire.ShardQuery_ListDirs{ListDirs: &wire.ListDirs{Due: true, Volumes: volumes}},
	})
	require.NoError(t, err)
	require.NoError(t, answer.Error.AsError())
	return answer.GetListDirs()
}

// TestNearQuotaIsNotListedForVolumes: a key that is confined to a volume learns nothing of other directories' quotas.
func TestNearQuotaIsNotListedForVolumes(t *testing.T) {
	b := newBenchAt(t, wire.NearQuotaVersion)
	b.do(t, b.create(t, "f", []byte("x"))...)
	b.do(t, &wire.Verb{Verb: &wire.Verb_SetPolicy{SetPolicy: &wire.SetPolicy{
		Dir: uint64(eggs.Root), Policies: &wire.Policies{Quota: &wire.QuotaPolicy{MaxFiles: 1}},
	}}})
	if got := listDue(t, b, nil).NearQuota; got.GetCount() != 1 {
		t.Fatalf("the cluster key sees %v", got)
	}
	volume := uint64(eggs.Root) + eggs.Shards
	for _, got := range []*wire.Dirs{listDue(t, b, &wire.Confinement{Volume: volume}), listDue(t, b, nil, volume)} {
		if got.NearQuota != nil || got.NearLimit != nil {
			t.Errorf("a volume sees %v", got)
		}
	}
}
