package node

import (
	"errors"
	"testing"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/auth"
	"eggsfs/wire"
)

// TestClientKeyCannotScrapJoinedFile: the shard's rule for JoinFile needs the node to tell it which key is asking.
func TestClientKeyCannotScrapJoinedFile(t *testing.T) {
	n, ctx := oneNode(t), t.Context()
	_, key := keyFor(t, n, auth.Client, "mount")
	c := open(t, n, key)
	create := func(name string) eggs.InodeID {
		w, err := c.Create(ctx, eggs.Root, name, client.CreateOptions{Mode: 0o644})
		if err == nil {
			_, err = w.Close(ctx)
		}
		if err = errors.Join(err, c.Sync(ctx)); err != nil {
			t.Fatal(err)
		}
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
