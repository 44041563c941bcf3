package node

import (
	"errors"
	"io"
	"testing"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/model/auth"
	"eggsfs/internal/model/fileattr"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// TestSecretsAreWithheldFromReaders: a reader key could read the accounts of S3, and then write through a gateway. No
// answer to it may have the spans of a marked file, whether they are inline or in blocks.
func TestSecretsAreWithheldFromReaders(t *testing.T) {
	needs.Time(t)
	n, ctx := startNode(t, Config{BlockServices: 3, BlockTLS: "on"}), t.Context()
	_, clientKey := keyFor(t, n, auth.Client, "gateway")
	_, readerKey := keyFor(t, n, auth.Reader, "alert")
	c, reader := n.client, open(t, n, readerKey)
	dir := memcluster.Mkdir(t, c, eggs.Root, "users")
	require.NoError(t, c.SetPolicy(ctx, dir, memcluster.Policy(1<<50, 0), 0))
	const inline, blocks = 100, 50_000
	plain, secrets := memcluster.Put(t, c, dir, "plain", blocks), map[string]eggs.InodeID{}
	for name, size := range map[string]int{"inline": inline, "blocks": blocks, "removed": inline} {
		secrets[name] = memcluster.Put(t, c, dir, name, size)
	}
	snapshot, err := c.MakeSnapshot(ctx, dir, "unmarked", client.SnapshotOptions{})
	require.NoError(t, err)
	require.NoError(t, c.Unlink(ctx, dir, "removed", 0))
	for _, id := range secrets {
		require.NoError(t, c.SetXattr(ctx, id, fileattr.Secret, []byte("1"), false, false))
	}

	for isReader, from := range map[bool]*client.Client{true: reader, false: open(t, n, clientKey)} {
		ask := func(q *wire.ShardQuery) (*wire.ShardAnswer, error) {
			q.Shard = uint32(dir.Shard())
			return from.Query(ctx, q)
		}
		getSpans := func(v *wire.GetSpans) (*wire.Spans, error) {
			a, err := ask(&wire.ShardQuery{Query: &wire.ShardQuery_GetSpans{GetSpans: v}})
			return a.GetGetSpans(), err
		}
		check := func(route, name string, err error) {
			t.Helper()
			if isReader && !errors.Is(err, eggs.Permission) || !isReader && err != nil {
				t.Errorf("%s of %s, by a reader %v: %v", route, name, isReader, err)
			}
		}
		for name, id := range secrets {
			_, err := getSpans(&wire.GetSpans{File: uint64(id)})
			check("the spans", name, err)
			_, err = getSpans(&wire.GetSpans{File: uint64(id), Own: true, Maintenance: true})
			check("the own spans", name, err)
			r, err := from.InSnapshot(snapshot).Open(ctx, id)
			if err == nil {
				_, err = io.ReadAll(io.NewSectionReader(r, 0, blocks))
				r.Close()
			}
			check("the snapshot", name, err)
		}
		for _, name := range []string{"inline", "blocks"} {
			a, err := ask(&wire.ShardQuery{Query: &wire.ShardQuery_Browse{
				Browse: &wire.Browse{Dir: uint64(dir), Name: name, Spans: true},
			}})
			require.NoError(t, err)
			withSpans := false
			for _, e := range a.GetBrowse().Entries {
				withSpans = withSpans || e.Spans != nil
			}
			if listed := len(a.GetBrowse().Entries); listed != 3 || withSpans == isReader {
				t.Errorf("the lookup of %s, by a reader %v: %d entries, with spans %v", name, isReader, listed, withSpans)
			}
		}
		spans, err := getSpans(&wire.GetSpans{File: uint64(plain), NeighborBits: 32})
		require.NoError(t, err)
		if len(spans.Spans) != 1 || (len(spans.Neighbors) == 0) != isReader {
			t.Errorf("another file, by a reader %v: %d spans, %d neighbors", isReader, len(spans.Spans), len(spans.Neighbors))
		}
	}
}
