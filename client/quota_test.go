package client_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/usage"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/needs"
	"eggsfs/wire"
)

func setQuota(t testing.TB, c *client.Client, dir eggs.InodeID, bytes, files uint64) {
	t.Helper()
	err := c.SetPolicy(bg, dir, &wire.Policies{Quota: &wire.QuotaPolicy{MaxBytes: bytes, MaxFiles: files}}, 0)
	must(t, err)
}

// report propagates all usage to the parent directories.
func report(t testing.TB, c *client.Client) {
	t.Helper()
	u := usage.NewReporter(usage.Config{Client: c, Interval: time.Millisecond})
	for left := 1; left > 0; {
		var err error
		left, err = u.Round(bg)
		must(t, err)
	}
}

// write makes a file and returns its error.
func write(c *client.Client, dir eggs.InodeID, name string, n int) error {
	w, err := c.Create(bg, dir, name, client.CreateOptions{Mode: 0o644})
	if err != nil {
		return err
	}
	defer w.Abort()
	if _, err := w.Write(content(n)); err != nil {
		return err
	}
	_, err = w.Close(bg)
	return err
}

// TestQuota goes through what a quota refuses and what it must not, in the directory that has it and deep below.
func TestQuota(t *testing.T) {
	needs.Time(t)
	w, c := smallSpans(t, memcluster.Config{})
	top := mkdir(t, c, eggs.Root, "top")
	deep := mkdir(t, c, mkdir(t, c, top, "a"), "b")
	other := mkdir(t, c, eggs.Root, "other")
	put(t, c, other, "f", content(30_000))
	setQuota(t, c, top, 100_000, 0)
	for _, row := range []struct {
		say  string
		do   func(c *client.Client) error
		want eggs.Kind
	}{
		{"there is space", func(c *client.Client) error { return write(c, top, "f", 40_000) }, eggs.Other},
		{"more than is left", func(c *client.Client) error { return write(c, top, "g", 60_001) }, eggs.Quota},
		{"below it too", func(c *client.Client) error { return write(c, deep, "g", 60_001) }, eggs.Quota},
		{"just as much as is left", func(c *client.Client) error { return write(c, deep, "g", 60_000) }, eggs.Other},
		{"one more byte", func(c *client.Client) error { return write(c, deep, "h", 1) }, eggs.Quota},
		{"one more byte in itself", func(c *client.Client) error { return write(c, top, "h", 1) }, eggs.Quota},
		{"something smaller in the place of a file", func(c *client.Client) error { return write(c, top, "f", 30_000) }, eggs.Other},
		{"something larger than it", func(c *client.Client) error { return write(c, top, "f", 40_001) }, eggs.Quota},
		{"from elsewhere", func(c *client.Client) error { return c.Rename(bg, other, "f", top, "new", false) }, eggs.Quota},
		{"from elsewhere, below", func(c *client.Client) error { return c.Rename(bg, other, "f", deep, "new", false) }, eggs.Quota},
		{"a directory from elsewhere", func(c *client.Client) error {
			return c.Rename(bg, eggs.Root, "other", top, "other", false)
		}, eggs.Quota},
		{"up from below", func(c *client.Client) error { return c.Rename(bg, deep, "g", top, "g", false) }, eggs.Other},
		{"and down", func(c *client.Client) error { return c.Rename(bg, top, "g", deep, "g", false) }, eggs.Other},
		{"a directory up from below", func(c *client.Client) error {
			a, err := c.Walk(bg, "/top/a")
			if err == nil {
				err = c.Rename(bg, a.ID, "b", top, "b", false)
			}
			return err
		}, eggs.Other},
		{"out of it", func(c *client.Client) error { return c.Rename(bg, top, "f", other, "g", false) }, eggs.Other},
		{"there is space again", func(c *client.Client) error { return write(c, deep, "h", 40_000) }, eggs.Other},
		{"as many files as there are", func(c *client.Client) error {
			setQuota(t, c, top, 0, 4)
			return write(c, deep, "h", 50_000)
		}, eggs.Other},
		{"one more file", func(c *client.Client) error { return write(c, deep, "i", 1) }, eggs.Quota},
		{"a directory", func(c *client.Client) error {
			_, err := c.Mkdir(bg, top, "new", client.CreateOptions{})
			return err
		}, eggs.Quota},
		{"a directory below", func(c *client.Client) error {
			_, err := c.Mkdir(bg, deep, "new", client.CreateOptions{})
			return err
		}, eggs.Quota},
		{"a symlink below", func(c *client.Client) error {
			_, err := c.Symlink(bg, deep, "new", "x", client.CreateOptions{})
			return err
		}, eggs.Quota},
		{"one for one", func(c *client.Client) error {
			if err := c.Unlink(bg, deep, "h", 0); err != nil {
				return err
			}
			report(t, c)
			return write(c, top, "i", 1)
		}, eggs.Other},
		{"what was deleted comes back", func(c *client.Client) error {
			all, err := c.Versions(bg, deep, "h")
			if err != nil {
				return err
			}
			return c.Undelete(bg, deep, all[len(all)-1], "h", false)
		}, eggs.Quota},
		{"the quota is given up", func(c *client.Client) error {
			setQuota(t, c, top, 0, 0)
			return write(c, deep, "i", 200_000)
		}, eggs.Other},
	} {
		c := w.Client() // with empty caches
		if err := row.do(c); eggs.KindOf(err) != row.want {
			t.Errorf("%s: %v, want %v", row.say, err, row.want)
		}
		c.Close()
		report(t, w.Client())
	}
}

// TestFullQuota: in a directory that is over its quota, a smaller file can still replace a larger one, in whatever way,
// and a larger one can't.
func TestFullQuota(t *testing.T) {
	for _, below := range []bool{false, true} {
		w, c := smallSpans(t, memcluster.Config{})
		other := mkdir(t, c, eggs.Root, "other")
		top := mkdir(t, c, eggs.Root, "top")
		dir := top
		if below {
			dir = mkdir(t, c, top, "a")
		}
		for _, f := range []struct {
			dir  eggs.InodeID
			name string
			size int
		}{
			{dir, "f", 30_000},
			{dir, "f", 40_000},
			{dir, "f", 35_000},
			{dir, "g", 10_000},
			{dir, "h", 10_000},
			{other, "small", 9_000},
			{other, "large", 36_000},
		} {
			put(t, c, f.dir, f.name, content(f.size))
		}
		setQuota(t, c, top, 50_000, 0)
		undelete := func(i int) func(*client.Client) error {
			return func(c *client.Client) error {
				all, err := c.Versions(bg, dir, "f")
				if err != nil {
					return err
				}
				return c.Undelete(bg, dir, all[i], "f", true)
			}
		}
		for _, row := range []struct {
			say  string
			do   func(c *client.Client) error
			want eggs.Kind
		}{
			{"write a larger one", func(c *client.Client) error { return write(c, dir, "g", 10_001) }, eggs.Quota},
			{"write a smaller one", func(c *client.Client) error { return write(c, dir, "g", 9_999) }, eggs.Other},
			{"move a larger one in", func(c *client.Client) error {
				return c.Rename(bg, other, "large", dir, "f", false)
			}, eggs.Quota},
			{"move a smaller one in", func(c *client.Client) error {
				return c.Rename(bg, other, "small", dir, "h", false)
			}, eggs.Other},
			{"bring a larger one back", undelete(1), eggs.Quota},
			{"bring a smaller one back", undelete(0), eggs.Other},
		} {
			report(t, c)
			c := w.Client() // with empty caches
			if err := row.do(c); eggs.KindOf(err) != row.want {
				t.Errorf("below %v, %s: %v, want %v", below, row.say, err, row.want)
			}
			c.Close()
		}
	}
}

// TestQuotaStopsWriter: a long file below a quota fails with the span that would exceed it, not with its last byte, and
// leaves nothing. The client counts what it has written itself, since no directory knows of that yet.
func TestQuotaStopsWriter(t *testing.T) {
	_, c := smallSpans(t, memcluster.Config{})
	deep := mkdir(t, c, mkdir(t, c, eggs.Root, "top"), "a")
	e, err := c.Lookup(bg, eggs.Root, "top")
	must(t, err)
	const span = 256 << 10
	setQuota(t, c, e.Target, 10*span, 0)
	put(t, c, deep, "first", content(5*span))
	report(t, c)
	f, err := c.Create(bg, deep, "long", client.CreateOptions{})
	must(t, err)
	written := 0
	for err == nil && written < 100 {
		_, err = f.Write(content(span))
		written++
	}
	if !errors.Is(err, eggs.Quota) || written != 6 {
		t.Errorf("%d spans were written: %v", written, err)
	}
	if _, err := f.Close(bg); !errors.Is(err, eggs.Quota) {
		t.Errorf("close: %v", err)
	}
	if _, err := c.Lookup(bg, deep, "long"); !errors.Is(err, eggs.NotExist) {
		t.Errorf("the file is there: %v", err)
	}
	if err := write(c, deep, "short", 5*span); err != nil {
		t.Errorf("what the writer held is not free again: %v", err)
	}
}

// TestQuotas: all quotas on the way up hold, and are shown with what is used of them.
func TestQuotas(t *testing.T) {
	w, c := smallSpans(t, memcluster.Config{})
	a := mkdir(t, c, eggs.Root, "a")
	b := mkdir(t, c, a, "b")
	setQuota(t, c, eggs.Root, 0, 9)
	setQuota(t, c, b, 1000, 0)
	for i := range 3 {
		put(t, c, b, fmt.Sprint(i), content(100))
	}
	report(t, c)
	got, err := w.Client().Quotas(bg, b)
	want := []client.Quota{
		{Dir: b, MaxBytes: 1000, Used: eggs.Usage{Files: 3, Bytes: 300}},
		{Dir: eggs.Root, MaxFiles: 9, Used: eggs.Usage{Files: 3, Directories: 2, Bytes: 300}},
	}
	if err != nil || len(got) != 2 || got[0] != want[0] || got[1] != want[1] {
		t.Errorf("%+v %v, want %+v", got, err, want)
	}
	if got, err := c.Quotas(bg, a); err != nil || len(got) != 1 {
		t.Errorf("above it: %+v %v", got, err)
	}
}

// TestNoQuotaCostsNothing: without a quota, a file is written without a query for quotas.
func TestNoQuotaCostsNothing(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w, c := smallSpans(t, memcluster.Config{Network: inMemory(t)})
		d := mkdir(t, c, eggs.Root, "d")
		put(t, c, d, "warm", content(100))
		before := w.Count(wire.MethodShardQuery)
		for i := range 5 {
			put(t, c, d, fmt.Sprint(i), content(300_000))
		}
		if asked := w.Count(wire.MethodShardQuery) - before; asked != 0 {
			t.Errorf("%d queries", asked)
		}
	})
}
