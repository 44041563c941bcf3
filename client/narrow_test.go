package client_test

import (
	"bytes"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/blocks"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/wire"
)

// spansOf lists the spans of a file.
func spansOf(t *testing.T, c *client.Client, id eggs.InodeID) []*client.BlockSpan {
	t.Helper()
	spans, next, err := c.BlockSpans(bg, id, 0)
	if err != nil || next != 0 || len(spans) == 0 {
		t.Fatalf("%d spans, the next at %d, %v", len(spans), next, err)
	}
	return spans
}

// TestWidth: a file is written with the disks that there are. Of 4+2 the data blocks go first, then parity. With one
// disk there is no redundancy left, and the writer fails and leaves no name. When the disks are back, spans get all
// their blocks, and readers notice nothing.
func TestWidth(t *testing.T) {
	w, c := smallSpans(t, memcluster.Config{})
	client.SetShortageWait(c, time.Nanosecond)
	all := w.Disks()
	want := content(300_000)
	narrow := map[eggs.InodeID]eggs.Parity{}
	for n, p := range []eggs.Parity{{D: 4, P: 2}, {D: 3, P: 2}, {D: 2, P: 2}, {D: 1, P: 2}, {D: 1, P: 1}} {
		if n > 0 {
			w.SetDisk(bg, c, all[n-1].ID, "draining")
		}
		id := put(t, c, eggs.Root, p.String(), want)
		for _, s := range spansOf(t, c, id) {
			wide := s.Want == eggs.Parity{}
			if s.Parity != p || wide != (n == 0) || !wide && s.Want != (eggs.Parity{D: 4, P: 2}) {
				t.Errorf("without %d disks a span has %s, and wants %s; it should have %s", n, s.Parity, s.Want, p)
			}
		}
		narrow[id] = p
	}
	w.SetDisk(bg, c, all[4].ID, "draining")
	f, err := c.Create(bg, eggs.Root, "f", client.CreateOptions{})
	must(t, err)
	f.Write(want)
	_, err = f.Close(bg)
	wantKind(t, err, eggs.NoSpace)
	_, err = c.Lookup(bg, eggs.Root, "f")
	wantKind(t, err, eggs.NotExist)

	for _, d := range all {
		w.SetDisk(bg, c, d.ID, "")
	}
	for id, p := range narrow {
		r, err := c.Open(bg, id)
		must(t, err)
		for _, s := range spansOf(t, c, id) {
			err := blocks.New(c).Widen(bg, s)
			if p.Blocks() == 6 {
				wantKind(t, err, eggs.Invalid)
				continue
			}
			if err != nil {
				t.Fatalf("%s: %v", p, err)
			}
			wantKind(t, blocks.New(c).Widen(bg, s), eggs.Conflict) // the span has changed meanwhile
		}
		for _, s := range spansOf(t, c, id) {
			if s.Parity != (eggs.Parity{D: 4, P: 2}) || s.Want != (eggs.Parity{}) {
				t.Errorf("%s is %s afterwards, and wants %s", p, s.Parity, s.Want)
			}
		}
		got := make([]byte, len(want))
		if _, err := r.ReadAt(got, 0); err != nil || !bytes.Equal(got, want) {
			t.Errorf("%s, by a reader from before: %v", p, err)
		}
		r.Close()
		if !bytes.Equal(get(t, c, id), want) {
			t.Errorf("%s: the bytes differ", p)
		}
	}
}

// TestWidthWaits: a node that restarts makes no file narrower: the span waits for its disks.
func TestWidthWaits(t *testing.T) {
	w, c := smallSpans(t, memcluster.Config{})
	client.SetShortageWait(c, time.Hour)
	leadAll(w, 0)
	w.Nodes[1].Declare(false)
	w.Publish()
	go func() {
		for !client.Lacks(c, 6) {
			time.Sleep(time.Millisecond)
		}
		w.Nodes[1].Declare(true)
		w.Publish()
	}()
	for _, s := range spansOf(t, c, put(t, c, eggs.Root, "f", content(100_000))) {
		if s.Parity != (eggs.Parity{D: 4, P: 2}) {
			t.Errorf("it is written with %s", s.Parity)
		}
	}
}

// forgetful is a router that has not met all nodes since it started, and knows how many disks there should be.
type forgetful struct{ *memcluster.World }

func (f forgetful) Routes() *wire.Routes {
	r := f.World.Routes()
	return &wire.Routes{
		Cluster: r.Cluster, Version: r.Version, Nodes: r.Nodes, Leaders: r.Leaders, Terms: r.Terms,
		Disks: r.Disks[:4], MemberDisks: 6, MemberDomains: 3,
	}
}

// TestDefaultsInAnOutage: a client that connects while a node is down gets the usual default policies.
func TestDefaultsInAnOutage(t *testing.T) {
	w := memcluster.New(t, memcluster.Config{})
	c, err := client.New(client.Options{Router: forgetful{w}, Key: w.Key})
	must(t, err)
	defer c.Close()
	p, err := c.Policies(bg, eggs.Root)
	if err != nil || p.Span[len(p.Span)-1].Parity != (eggs.Parity{D: 4, P: 2}) {
		t.Errorf("%+v, %v", p.Span, err)
	}
}
