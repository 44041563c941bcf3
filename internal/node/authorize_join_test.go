package node

import (
	"errors"
	"strconv"
	"testing"

	"golang.org/x/sync/errgroup"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/model/auth"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// TestClientKeyCannotScrapJoinedFile: the shard's rule for JoinFile needs the node to tell it which key is asking.
func TestClientKeyCannotScrapJoinedFile(t *testing.T) {
	n, ctx := startNode(t, Config{BlockServices: -1}), t.Context()
	_, key := keyFor(t, n, auth.Client, "mount")
	c := open(t, n, key)
	create := func(name string) eggs.InodeID {
		w, err := c.Create(ctx, eggs.Root, name, client.CreateOptions{Mode: 0o644})
		if err == nil {
			_, err = w.Close(ctx)
		}
		err = errors.Join(err, c.Sync(ctx))
		require.NoError(t, err)
		return w.ID()
	}
	id := create("part")
	_, err := c.Shard(ctx, eggs.Root.Shard(),
		&wire.Verb{Verb: &wire.Verb_Construct{Construct: &wire.Construct{}}},
		&wire.Verb{Verb: &wire.Verb_JoinFile{JoinFile: &wire.JoinFile{
			Dir: uint64(eggs.Root), Name: "part", Target: uint64(id),
		}}},
		&wire.Verb{Verb: &wire.Verb_Scrap{Scrap: &wire.Scrap{}}})
	if !errors.Is(err, eggs.Permission) {
		t.Fatalf("JoinFile and Scrap: %v", err)
	}
	if _, err := c.Join(ctx, eggs.Root, "whole", []client.Part{{Name: "part", ID: id}}, client.JoinOptions{}); err != nil {
		t.Fatalf("Join: %v", err)
	}
}

// TestClientKeyJoinsManyParts: a join that takes several requests, as for a large multipart upload, works with a client
// key once the directory has the policy that gateways of all releases give an upload. Before that it changes no part.
func TestClientKeyJoinsManyParts(t *testing.T) {
	const count = 301 // one more than a request joins
	n, ctx := startNode(t, Config{BlockServices: -1}), t.Context()
	_, key := keyFor(t, n, auth.Client, "gateway")
	c := open(t, n, key)
	dir, err := c.Mkdir(ctx, eggs.Root, "upload", client.CreateOptions{Mode: 0o755})
	require.NoError(t, err)
	parts := make([]client.Part, count)
	var writers errgroup.Group
	for i := range parts {
		writers.Go(func() error {
			name := strconv.Itoa(i)
			w, err := c.Create(ctx, dir.ID, name, client.CreateOptions{Mode: 0o644})
			if err != nil {
				return err
			}
			parts[i] = client.Part{Name: name, ID: w.ID(), Size: 1}
			_, written := w.Write([]byte{byte(i)})
			_, closed := w.Close(ctx)
			return errors.Join(written, closed)
		})
	}
	require.NoError(t, errors.Join(writers.Wait(), c.Sync(ctx)))
	if _, err := c.Join(ctx, dir.ID, "object", parts, client.JoinOptions{}); !errors.Is(err, eggs.Permission) {
		t.Fatalf("Join under the inherited policy: %v", err)
	}
	if _, err := c.Lookup(ctx, dir.ID, parts[0].Name); err != nil {
		t.Fatalf("the first part after the refusal: %v", err)
	}
	require.NoError(t, c.SetPolicy(ctx, dir.ID, &wire.Policies{Snapshot: &wire.SnapshotPolicy{}}, 0))
	if a, err := c.Join(ctx, dir.ID, "object", parts, client.JoinOptions{}); err != nil || a.Size != count {
		t.Fatalf("Join: %d bytes, %v", a.Size, err)
	}
}
