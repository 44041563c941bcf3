package client_test

import (
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/wait"
	"eggsfs/wire"
)

// TestIndeterminateReservation: an exclusive create whose outcome is unknown may have reserved the name. The client
// must release it, since nobody else can. Otherwise others would get Exist for two hours.
func TestIndeterminateReservation(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := memcluster.New(t, memcluster.Config{Network: inMemory(t)})
		c, other := w.ClientWith(client.Options{Timeout: time.Second}), w.Client()
		put(t, c, eggs.Root, "a", nil)
		w.Lose(wire.MethodShard, 1<<30)
		exclusive := client.CreateOptions{Exclusive: true}
		_, err := c.Create(bg, eggs.Root, "lock", exclusive)
		wantKind(t, err, eggs.Indeterminate)
		w.Calm()
		wait.Until(t, "the name is released", func() bool {
			wr, err := other.Create(bg, eggs.Root, "lock", exclusive)
			if err != nil {
				wantKind(t, err, eggs.Exist)
				return false
			}
			wr.Abort()
			return true
		})
	})
}

// TestCommittedButNotReadBack: a change of attributes is committed, but reading them back fails. That must not be a
// Timeout, which would mean that nothing was done.
func TestCommittedButNotReadBack(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := memcluster.New(t, memcluster.Config{Network: inMemory(t)})
		c := w.ClientWith(client.Options{Timeout: time.Second})
		id := put(t, c, eggs.Root, "a", nil)
		w.Refuse(wire.MethodShardQuery, 1<<30, eggs.E("test", eggs.Unavailable, "no majority"))
		mode, when := uint32(0o600), eggs.Time(7)
		_, err := c.SetAttr(bg, id, client.SetAttr{Mode: &mode})
		wantKind(t, err, eggs.Indeterminate)
		_, err = c.Mkdir(bg, eggs.Root, "d", client.CreateOptions{Mtime: when})
		wantKind(t, err, eggs.Indeterminate)
		w.Calm()
		if a, err := c.Stat(bg, id); err != nil || a.Mode != mode {
			t.Fatal(a, err)
		}
	})
}

// TestTimesOf1970: the first instant of 1970 is a time like any other, and what archives often have. cp -p sets it
// before it closes the file.
func TestTimesOf1970(t *testing.T) {
	_, c := smallSpans(t, memcluster.Config{})
	for _, size := range []int{0, 50, 5000, 600_000} {
		wr, err := c.Create(bg, eggs.Root, "f", client.CreateOptions{})
		must(t, err)
		mustWrite(t, wr, content(size))
		zero := eggs.Time(0)
		wr.SetAttr(client.SetAttr{Mtime: &zero, Atime: &zero})
		mustClose(t, wr)
		if a, err := c.Stat(bg, wr.ID()); err != nil || a.Mtime != 0 || a.Atime != 0 {
			t.Errorf("%d bytes: mtime %v, atime %v, %v", size, a.Mtime, a.Atime, err)
		}
	}
}

// TestNamesInARemovedDirectory: a program whose working directory another client has removed gets NotExist, as POSIX
// specifies, and not ReadOnly.
func TestNamesInARemovedDirectory(t *testing.T) {
	w, c := newCluster(t, memcluster.Config{})
	d, e := mkdir(t, c, eggs.Root, "d"), mkdir(t, c, eggs.Root, "e")
	put(t, c, e, "f", nil)
	open, err := c.Create(bg, d, "open", client.CreateOptions{Unregistered: true})
	must(t, err)
	must(t, w.Client().Rmdir(bg, eggs.Root, "d"))
	_, mkdirErr := c.Mkdir(bg, d, "x", client.CreateOptions{})
	_, symlinkErr := c.Symlink(bg, d, "x", "y", client.CreateOptions{})
	_, createErr := c.Create(bg, d, "x", client.CreateOptions{Exclusive: true})
	_, closeErr := open.Close(bg)
	for what, err := range map[string]error{
		"mkdir": mkdirErr, "symlink": symlinkErr, "exclusive create": createErr, "close": closeErr,
		"rmdir": c.Rmdir(bg, d, "x"), "unlink": c.Unlink(bg, d, "x", 0), "exchange": c.Exchange(bg, d, "x", "y"),
		"rename within": c.Rename(bg, d, "x", d, "y", false), "rename into it": c.Rename(bg, e, "f", d, "f", false),
	} {
		if eggs.KindOf(err) != eggs.NotExist {
			t.Errorf("%s: %v", what, err)
		}
	}
}

// TestWalkThroughAFile: a path that continues below a file is NotDir, whatever follows.
func TestWalkThroughAFile(t *testing.T) {
	_, c := newCluster(t, memcluster.Config{})
	put(t, c, eggs.Root, "f", nil)
	for _, path := range []string{"/f/.", "/f/..", "/f/../f", "/f/g"} {
		if a, err := c.Walk(bg, path); eggs.KindOf(err) != eggs.NotDir {
			t.Errorf("%s: %v, %v", path, a.ID, err)
		}
	}
}

// TestLongExclusiveWrite: a writer keeps a name that it took with O_EXCL as long as it writes, also when that takes
// more than two hours. Guard: a writer renews the reservation, and not only its file's deadline.
func TestLongExclusiveWrite(t *testing.T) {
	w, c := smallSpans(t, memcluster.Config{})
	exclusive := client.CreateOptions{Exclusive: true}
	wr, err := c.Create(bg, eggs.Root, "dump", exclusive)
	must(t, err)
	for i := range 6 { // three hours
		mustWrite(t, wr, content(300_000))
		w.Advance(30 * time.Minute)
		client.KeepWriters(c, time.Now().Add(time.Duration(i+1)*30*time.Minute))
	}
	_, err = w.Client().Create(bg, eggs.Root, "dump", exclusive)
	wantKind(t, err, eggs.Exist)
	mustClose(t, wr)
}
