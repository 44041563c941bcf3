package fstest

import (
	"context"
	"testing"

	"eggsfs/client"
	"eggsfs/eggs"
)

// next makes the next version of a changeable file.
func (r *Fixture) next(t *testing.T, c client.API, name, data string, s client.Succession) (eggs.InodeID, error) {
	t.Helper()
	w, err := c.Create(r.Ctx, r.Dir, name, client.CreateOptions{Mode: 0o644})
	want(t, err, eggs.Other)
	_, err = w.Write([]byte(data))
	want(t, err, eggs.Other)
	w.(successor).Succeed(s)
	_, err = w.Close(r.Ctx)
	return w.ID(), err
}

func init() {
	const says = "versions know the first one, and follow another or any"
	Contracts = append(Contracts, Contract{says, func(t *testing.T, r *Fixture) {
		first, err := r.next(t, r, "f", "1", client.Succession{New: true})
		want(t, err, eggs.Other)
		_, err = r.next(t, r.Other, "f", "x", client.Succession{New: true})
		want(t, err, eggs.Exist)
		second, err := r.next(t, r.Other, "f", "12", client.Succession{First: first, Follows: first, Replaces: first})
		want(t, err, eggs.Other)
		_, err = r.next(t, r, "f", "1x", client.Succession{First: first, Follows: first, Replaces: first})
		want(t, err, eggs.Conflict)
		e, err := r.Lookup(r.Ctx, r.Dir, "f")
		want(t, err, eggs.Other)
		if e.Target != second || e.Attr.First != first || len(e.Attr.Xattrs) != 0 {
			t.Fatalf("%+v, want version %v of %v", e.Attr, second, first)
		}
		_, err = r.next(t, r, "f", "any", client.Succession{First: first, Follows: first})
		want(t, err, eggs.Other)
		if got := string(r.Get(t, r.Dir, "f")); got != "any" {
			t.Fatalf("it has %q", got)
		}
	}})
}

// Methods of a client and its writers that Memory has too.
type (
	archiver  interface{ Archive(context.Context) error }
	successor interface{ Succeed(client.Succession) }
)

var (
	_ archiver  = (*writer)(nil)
	_ successor = (*writer)(nil)
)
