package client_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/model/lease"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/needs"
)

// pinner is a mount whose kernel looks a directory up again and again.
type pinner struct {
	mu                sync.Mutex
	name, permissions time.Time // until when the kernel may use them
}

func (p *pinner) run(ctx context.Context, c *client.Client, dir eggs.InodeID, name string, sub eggs.InodeID) {
	for ; ctx.Err() == nil; time.Sleep(time.Millisecond) {
		_, _ = c.Lookup(ctx, dir, name)
		a, _ := c.Stat(ctx, sub)
		p.mu.Lock()
		if left := c.PinName(dir, name, sub); left > 0 {
			p.name = time.Now().Add(left)
		}
		before := client.DirPermissions{Dir: sub, Mode: 0o755, UID: 0, GID: 0}
		if left := c.PinPermissions(before); left > 0 && a.Mode == before.Mode {
			p.permissions = time.Now().Add(left)
		}
		p.mu.Unlock()
	}
}

// cached reports what the kernel may use now.
func (p *pinner) cached() (name, permissions bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return time.Now().Before(p.name), time.Now().Before(p.permissions)
}

// TestChangesOutlastPins: when a change of a directory's name or permissions returns, no other kernel has the old
// ones. That takes at most half a second, and other changes and the pinner's own ones don't wait.
func TestChangesOutlastPins(t *testing.T) {
	needs.Time(t)
	type dirs struct{ parent, sub, elsewhere eggs.InodeID }
	set := func(s client.SetAttr) func(*client.Client, dirs) error {
		return func(c *client.Client, d dirs) error { _, err := c.SetAttr(bg, d.sub, s); return err }
	}
	for name, x := range map[string]struct {
		change              func(*client.Client, dirs) error
		ofName, permissions bool
	}{
		"chmod":                       {change: set(client.SetAttr{Mode: new(uint32(0o700))}), permissions: true},
		"chown":                       {change: set(client.SetAttr{UID: new(uint32(7))}), permissions: true},
		"touch":                       {change: set(client.SetAttr{MtimeNow: true})},
		"chmod and chown to the same": {change: set(client.SetAttr{Mode: new(uint32(0o755)), UID: new(uint32(0))})},
		"rename": {ofName: true, change: func(c *client.Client, d dirs) error {
			return c.Rename(bg, d.parent, "sub", d.parent, "new", false)
		}},
		"move": {ofName: true, change: func(c *client.Client, d dirs) error {
			return c.Rename(bg, d.parent, "sub", d.elsewhere, "sub", false)
		}},
		"move onto a directory": {ofName: true, change: func(c *client.Client, d dirs) error {
			return c.Rename(bg, d.parent, "sub", d.elsewhere, "empty", false)
		}},
		"a neighbour": {change: func(c *client.Client, d dirs) error {
			_, err := c.Mkdir(bg, d.parent, "other", client.CreateOptions{})
			return err
		}},
	} {
		for _, by := range []string{"another client", "write-behind", "in a busy directory", "the pinner"} {
			t.Run(name+", "+by, func(t *testing.T) {
				bubble.Run(t, func(t *testing.T) {
					w := memcluster.New(t, memcluster.Config{Network: inMemory(t)})
					begun := time.Now()
					o := client.Options{Lease: true, Clock: func() time.Duration { return time.Since(begun) }}
					mount := w.ClientWith(o)
					o.WriteBehind = by == "write-behind"
					changer := w.ClientWith(o)
					d := dirs{parent: memcluster.Mkdir(t, changer, eggs.Root, "dir")}
					d.elsewhere = memcluster.Mkdir(t, changer, eggs.Root, "elsewhere")
					empty := memcluster.Mkdir(t, changer, d.elsewhere, "empty")
					sub, err := changer.Mkdir(bg, d.parent, "sub", client.CreateOptions{Mode: 0o755})
					must(t, err)
					d.sub = sub.ID
					var p, ofTarget pinner
					var running sync.WaitGroup
					ctx, stop := context.WithCancel(bg)
					running.Go(func() { p.run(ctx, mount, d.parent, "sub", d.sub) })
					running.Go(func() { ofTarget.run(ctx, mount, d.elsewhere, "empty", empty) })
					defer running.Wait()
					defer stop()
					time.Sleep(time.Second)
					for i := 0; i < 200 && by == "in a busy directory" || i == 0; i++ { // it is then not leased
						memcluster.Put(t, changer, d.sub, fmt.Sprint(i), 1)
						time.Sleep(2 * time.Millisecond)
					}
					if name, permissions := p.cached(); !name || !permissions {
						t.Fatalf("the kernel caches the name: %t, the permissions: %t", name, permissions)
					}
					if by == "the pinner" {
						changer = mount
					}
					start := time.Now()
					must(t, x.change(changer, d))
					limit := 50 * time.Millisecond
					if by != "the pinner" && (x.ofName || x.permissions) {
						limit = 500 * time.Millisecond
						if name, permissions := p.cached(); name && x.ofName || permissions && x.permissions {
							t.Error("the kernel still has the old state")
						}
					}
					if took := time.Since(start); took > limit {
						t.Errorf("the change took %v, want at most %v", took, limit)
					}
				})
			})
		}
	}
}

// TestOnlyFirstChangeWaits: chmod -R waited for each directory of a tree that another mount kept walking.
func TestOnlyFirstChangeWaits(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := memcluster.New(t, memcluster.Config{Network: inMemory(t)})
		begun := time.Now()
		o := client.Options{Lease: true, Clock: func() time.Duration { return time.Since(begun) }}
		mount, changer := w.ClientWith(o), w.ClientWith(o)
		var running sync.WaitGroup
		ctx, stop := context.WithCancel(bg)
		defer running.Wait()
		defer stop()
		var dirs []eggs.InodeID
		pinners := make([]pinner, 10)
		for i := range pinners {
			sub, err := changer.Mkdir(bg, eggs.Root, fmt.Sprint(i), client.CreateOptions{Mode: 0o755})
			must(t, err)
			dirs = append(dirs, sub.ID)
			running.Go(func() { pinners[i].run(ctx, mount, eggs.Root, fmt.Sprint(i), sub.ID) })
		}
		time.Sleep(time.Second)
		start := time.Now()
		for _, dir := range dirs {
			_, err := changer.SetAttr(bg, dir, client.SetAttr{Mode: new(uint32(0o700))})
			must(t, err)
		}
		if took := time.Since(start); took < 100*time.Millisecond || took > 500*time.Millisecond {
			t.Errorf("%d changes took %v, want one wait", len(dirs), took)
		}
		time.Sleep(lease.PinPause + time.Second)
		if name, _ := pinners[0].cached(); !name {
			t.Error("the mount does not pin again")
		}
	})
}
