package client_test

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/model/lease"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/seed"
	"eggsfs/wire"
)

// blockFile is the content of a file that is too large to be inline.
var blockFile = content(20_000)

// withUploads runs f with a client that has stored one file of blocks, and so has its lease and ids.
func withUploads(t *testing.T, timeout time.Duration, f func(x *writeBehindTest)) {
	withDisks(t, 3, timeout, f)
}

// withDisks is withUploads with so many disks in each of the three nodes.
func withDisks(t *testing.T, disks int, timeout time.Duration, f func(x *writeBehindTest)) {
	bubble.Run(t, func(t *testing.T) {
		w := memcluster.New(t, memcluster.Config{Disks: disks, Network: inMemory(t)})
		x := &writeBehindTest{T: t, w: w, other: w.ClientWith(client.Options{Lease: true})}
		x.wb = w.ClientWith(client.Options{WriteBehind: true, Timeout: timeout})
		x.dir = mkdir(t, x.wb, eggs.Root, "dir")
		x.upload("first")
		x.ok(x.wb.Sync(bg))
		f(x)
	})
}

func (x *writeBehindTest) upload(name string) eggs.InodeID {
	x.Helper()
	return put(x.T, x.wb, x.dir, name, blockFile)
}

// openWindow stores a file after which 40 of blockFile may be pending.
func (x *writeBehindTest) openWindow() {
	put(x.T, x.wb, mkdir(x.T, x.wb, eggs.Root, "large"), "file", make([]byte, 2<<20))
	x.ok(x.wb.Sync(bg))
}

// wantUploaded checks that another client finds n files in a directory, all complete.
func (x *writeBehindTest) wantUploaded(dir eggs.InodeID, n int) {
	x.Helper()
	list, _, _, err := x.other.ReadDir(bg, dir, 0, 1000, true)
	x.ok(x.count(n, len(list), err))
	for _, e := range list {
		wantContent(x.T, x.other, e.Target, blockFile)
	}
}

func (x *writeBehindTest) eachDisk(f func(*memcluster.Disk)) {
	for _, d := range x.w.Disks() {
		f(d)
	}
}

// TestUploadsShareRequests: the files of a batch take two log entries together, also in several directories and with
// O_EXCL, and stay in the lease cache.
func TestUploadsShareRequests(t *testing.T) {
	withUploads(t, time.Minute, func(x *writeBehindTest) {
		dirs := []eggs.InodeID{x.dir, mkdir(x.T, x.wb, eggs.Root, "next")}
		if dirs[0].Shard() != dirs[1].Shard() {
			t.Fatal("the directories are in two shards")
		}
		x.dir = dirs[1]
		x.upload("first")
		x.openWindow()
		entries := func() uint64 { return x.w.Groups()[x.dir.Shard().Group()] }
		before := entries()
		for i := range 10 {
			for n, dir := range dirs {
				w, err := x.wb.Create(bg, dir, fmt.Sprint(i), client.CreateOptions{Mode: 0o644, Exclusive: n == 1})
				x.ok(err)
				mustWrite(x.T, w, blockFile)
				mustClose(x.T, w)
			}
		}
		x.ok(x.count(20, x.wb.Pending(), nil))
		x.ok(x.wb.Sync(bg))
		if n := entries() - before; n != 2 {
			t.Errorf("20 files took %d log entries", n)
		}
		queries := x.w.Count(wire.MethodShardQuery)
		for _, dir := range dirs {
			cached, err := x.wb.Lookup(bg, dir, "7")
			x.ok(err)
			cachedDir, err := x.wb.Stat(bg, dir)
			x.ok(x.count(queries, x.w.Count(wire.MethodShardQuery), err))
			stored, err := x.other.Lookup(bg, dir, "7")
			x.ok(err)
			storedDir, err := x.other.Stat(bg, dir)
			if x.ok(err); cached.Time != stored.Time || cached.Target != stored.Target ||
				cached.Attr.Mtime != stored.Attr.Mtime || cachedDir.Mtime != storedDir.Mtime {
				t.Errorf("the cache has %v in %v, and the shard %v in %v", cached, cachedDir, stored, storedDir)
			}
			x.wantUploaded(dir, 11)
			queries = x.w.Count(wire.MethodShardQuery)
		}
	})
}

// TestPendingUploadIsUsable: while its blocks are being written, a file can be read, changed, renamed, replaced and
// removed without waiting. Others then see the same.
func TestPendingUploadIsUsable(t *testing.T) {
	withUploads(t, time.Minute, func(x *writeBehindTest) {
		x.eachDisk(func(d *memcluster.Disk) { d.Slow(100 * time.Millisecond) })
		kept, moved, removed, replaced := x.upload("kept"), x.upload("moved"), x.upload("removed"), x.upload("again")
		time.Sleep(2 * client.BatchDelay) // their spans are initiated
		immediate := within(x.T, 0)
		mode, then := uint32(0o600), eggs.Time(77)
		_, err := x.wb.SetAttr(bg, kept, client.SetAttr{Mode: &mode, Mtime: &then})
		x.ok(err)
		x.ok(x.wb.Rename(bg, x.dir, "moved", x.dir, "new", false))
		x.ok(x.wb.Unlink(bg, x.dir, "removed", removed))
		again := x.upload("again")
		for _, c := range []*client.Client{x.wb, x.other} {
			for name, id := range map[string]eggs.InodeID{"kept": kept, "new": moved, "again": again, "removed": 0} {
				if e, _ := c.Lookup(bg, x.dir, name); e.Target != id {
					t.Errorf("%s is %v, want %v", name, e.Target, id)
				}
			}
			a, err := c.Stat(bg, kept)
			if x.ok(err); a.Mode != mode || a.Mtime != then || a.Size != int64(len(blockFile)) || a.Transient {
				t.Errorf("the file has %+v", a)
			}
			for _, id := range []eggs.InodeID{kept, moved, removed, replaced, again} {
				wantContent(x.T, c, id, blockFile)
			}
			if c == x.wb {
				immediate()
			}
		}
		x.wantDeferred(8)
	})
}

// TestRemovalAfterFailedUpload: a program copies a file and removes or replaces the original, and the copy cannot be
// stored. The original stays, the copy never appears, and Sync reports the loss once.
func TestRemovalAfterFailedUpload(t *testing.T) {
	replace := func(x *writeBehindTest, dir eggs.InodeID) error {
		w, err := x.wb.Create(bg, dir, "original", client.CreateOptions{})
		x.ok(err)
		_, err = w.Close(bg)
		return err
	}
	for how, remove := range map[string]func(x *writeBehindTest, dir eggs.InodeID) error{
		"unlink":  func(x *writeBehindTest, dir eggs.InodeID) error { return x.wb.Unlink(bg, dir, "original", 0) },
		"replace": replace,
		"rename": func(x *writeBehindTest, dir eggs.InodeID) error {
			return x.wb.Rename(bg, dir, "spare", dir, "original", false)
		},
		"move": func(x *writeBehindTest, dir eggs.InodeID) error {
			return x.wb.Rename(bg, eggs.Root, "spare", dir, "original", false)
		},
	} {
		for _, when := range []string{"pending", "pending, without a lease", "failed"} {
			t.Run(how+"/"+when, func(t *testing.T) {
				withUploads(t, time.Hour, func(x *writeBehindTest) {
					dir := mkdir(x.T, x.wb, eggs.Root, "source")
					put(x.T, x.wb, eggs.Root, "spare", nil)
					put(x.T, x.wb, dir, "spare", nil)
					original := put(x.T, x.wb, dir, "original", []byte("data"))
					x.ok(x.wb.Sync(bg))
					x.eachDisk(func(d *memcluster.Disk) { d.Fail(eggs.E("test", eggs.NoSpace, "")) })
					if strings.HasSuffix(when, "lease") {
						_, err := x.other.Stat(bg, dir)
						x.ok(err)
					}
					lost := x.upload("copy")
					if when == "failed" {
						_, err := x.wb.Versions(bg, x.dir, "first") // it waits for the upload
						x.ok(err)
					}
					if err := remove(x, dir); err != nil || when != "pending" {
						wantKind(x.T, err, eggs.IO)
					}
					wantKind(x.T, x.wb.Sync(bg), eggs.IO)
					x.ok(x.wb.Sync(bg))
					for _, c := range []*client.Client{x.wb, x.other} {
						if e, err := c.Lookup(bg, dir, "original"); e.Target != original {
							t.Errorf("the original is gone: %v", err)
						}
						_, err := c.Lookup(bg, x.dir, "copy")
						wantKind(x.T, err, eggs.NotExist)
						if data, err := contentOf(c, lost); err == nil {
							t.Errorf("the lost file has %d bytes", len(data))
						}
					}
					x.ok(remove(x, dir))
					x.ok(x.wb.Sync(bg))
				})
			})
		}
	}
}

// TestFailedUploadIsReportedAtClose: the client's Close names the file. Its blocks are left to the collector at once.
func TestFailedUploadIsReportedAtClose(t *testing.T) {
	withUploads(t, time.Hour, func(x *writeBehindTest) {
		x.eachDisk(func(d *memcluster.Disk) { d.Fail(eggs.E("test", eggs.NoSpace, "")) })
		x.upload("lost")
		time.Sleep(time.Minute)
		x.eachDisk(func(d *memcluster.Disk) { d.Fail(nil) })
		if err := x.wb.Close(); eggs.KindOf(err) != eggs.IO || !strings.Contains(err.Error(), "create lost") {
			t.Errorf("Close: %v", err)
		}
		collectAll(x.T, x.other)
		x.ok(x.count(0, int(memcluster.Count(x.T, x.other).Transient), nil))
		x.wantUploaded(x.dir, 1)
	})
}

// TestCloseWaitsWithFewDisks: if an upload may well fail, Close waits for it and returns its error.
func TestCloseWaitsWithFewDisks(t *testing.T) {
	withUploads(t, time.Hour, func(x *writeBehindTest) {
		x.eachDisk(func(d *memcluster.Disk) { x.w.SetDisk(bg, x.other, d.ID, "draining") })
		w, err := x.wb.Create(bg, x.dir, "file", client.CreateOptions{})
		x.ok(err)
		mustWrite(x.T, w, blockFile)
		_, err = w.Close(bg)
		wantKind(x.T, err, eggs.NoSpace)
		x.ok(x.wb.Sync(bg))
	})
}

// TestPendingUploadSurvivesOutage: the cluster is down for much longer than the client's timeout.
func TestPendingUploadSurvivesOutage(t *testing.T) {
	for what, outage := range map[string]func(x *writeBehindTest) (end func()){
		"quorum": func(x *writeBehindTest) func() { return x.w.Freeze() },
		"disks": func(x *writeBehindTest) func() {
			x.eachDisk(func(d *memcluster.Disk) { d.Stall(true) })
			return func() { x.eachDisk(func(d *memcluster.Disk) { d.Stall(false) }) }
		},
	} {
		t.Run(what, func(t *testing.T) {
			withUploads(t, time.Second, func(x *writeBehindTest) {
				x.upload("a")
				x.upload("b")
				end := outage(x)
				time.Sleep(40 * time.Second)
				x.ok(x.count(2, x.wb.Pending(), nil))
				end()
				for x.wb.Pending() > 0 {
					time.Sleep(time.Second)
				}
				x.ok(x.wb.Sync(bg))
				x.wantUploaded(x.dir, 3)
			})
		})
	}
}

// TestRecallWithHungDisk: a disk of every pending span hangs. Another client still sees all files at its first request.
func TestRecallWithHungDisk(t *testing.T) {
	withUploads(t, time.Minute, func(x *writeBehindTest) {
		x.openWindow()
		for i := range 36 {
			x.upload(fmt.Sprint(i))
		}
		x.ok(x.count(36, x.wb.Pending(), nil))
		x.w.Disks()[0].Stall(true)
		inTime := within(x.T, 2*lease.Trust)
		list, _, _, err := x.other.ReadDir(bg, x.dir, 0, 1000, true)
		x.ok(x.count(37, len(list), err))
		inTime()
		x.w.Disks()[0].Stall(false)
		x.wantUploaded(x.dir, 37)
	})
}

// TestRecallWithoutSpareDisk: each pending span needs all disks, and one hangs or its node dies. The spans become
// narrower, so another client still sees all files at its first request.
func TestRecallWithoutSpareDisk(t *testing.T) {
	for disks, data := range map[int][]byte{1: blockFile, 2: content(1 << 20)} {
		for what, fault := range map[string]func(x *writeBehindTest){
			"hung disk": func(x *writeBehindTest) { x.w.Disks()[0].Stall(true) },
			"dead node": func(x *writeBehindTest) {
				x.w.Nodes[(x.w.Leader(x.dir.Shard().Group())+1)%len(x.w.Nodes)].Stop()
			},
		} {
			t.Run(fmt.Sprint(disks, "/", what), func(t *testing.T) {
				withDisks(t, disks, time.Minute, func(x *writeBehindTest) {
					x.openWindow()
					put(x.T, x.wb, x.dir, "a", data)
					put(x.T, x.wb, x.dir, "b", data)
					x.ok(x.count(2, x.wb.Pending(), nil))
					fault(x)
					inTime := within(x.T, 2*lease.Trust)
					list, _, _, err := x.other.ReadDir(bg, x.dir, 0, 1000, true)
					x.ok(x.count(3, len(list), err))
					inTime()
					x.w.Disks()[0].Stall(false)
					e, err := x.other.Lookup(bg, x.dir, "b")
					x.ok(err)
					wantContent(x.T, x.other, e.Target, data)
				})
			})
		}
	}
}

// TestRemovalWaitsForLink: the shard of a copy is down, before or after its blocks are written. The removal of the
// original in another shard neither returns nor takes effect until the copy has its name.
func TestRemovalWaitsForLink(t *testing.T) {
	for what, data := range map[string][]byte{"blocks": blockFile, "inline": []byte("data")} {
		for _, leased := range []bool{true, false} {
			t.Run(fmt.Sprint(what, "/", leased), func(t *testing.T) {
				withUploads(t, time.Hour, func(x *writeBehindTest) {
					source := x.dir
					for i := 0; source.Shard() == x.dir.Shard(); i++ {
						source = mkdir(x.T, x.other, eggs.Root, fmt.Sprint("source", i))
					}
					time.Sleep(time.Minute)
					put(x.T, x.wb, source, "original", data)
					x.ok(x.wb.Sync(bg))
					if !leased {
						_, err := x.other.Stat(bg, source)
						x.ok(err)
					}
					x.eachDisk(func(d *memcluster.Disk) { d.Slow(2 * client.BatchDelay) })
					put(x.T, x.wb, x.dir, "copy", data)
					if x.ok(x.count(1, x.wb.Pending(), nil)); what == "blocks" {
						time.Sleep(2 * client.BatchDelay) // they are being written
					}
					g := x.dir.Shard().Group()
					leader := x.w.Leader(g)
					x.w.Lead(g, memcluster.Nobody)
					removed := make(chan error, 1)
					go func() { removed <- x.wb.Unlink(bg, source, "original", 0) }()
					time.Sleep(5 * time.Second)
					if _, err := x.other.Lookup(bg, source, "original"); err != nil || len(removed) > 0 {
						x.Errorf("the original: %v; Unlink has returned: %v", err, len(removed) > 0)
					}
					x.w.Lead(g, leader)
					x.ok(<-removed)
					x.ok(x.wb.Sync(bg))
				})
			})
		}
	}
}

// TestRecallSendsAwaitedLinks: a recall of the original's directory does not wait for the batch of the copy. More
// unlinks than may be in flight don't keep the link from being sent.
func TestRecallSendsAwaitedLinks(t *testing.T) {
	withUploads(t, time.Minute, func(x *writeBehindTest) {
		source := mkdir(x.T, x.wb, eggs.Root, "source")
		if source.Shard() != x.dir.Shard() {
			x.Fatal("the directories are in two shards")
		}
		const files = 300
		for i := range files {
			put(x.T, x.wb, source, fmt.Sprint(i), nil)
		}
		x.ok(x.wb.Sync(bg))
		x.upload("copy")
		for i := range files {
			x.ok(x.wb.Unlink(bg, source, fmt.Sprint(i), 0))
		}
		x.ok(x.count(files+1, x.wb.Pending(), nil))
		inTime := within(x.T, client.BatchDelay/2)
		x.wantUploaded(source, 0)
		inTime()
		x.wantUploaded(x.dir, 2)
	})
}

// TestRecallWithSlowDisks: a program writes faster than the disks. It is slowed to their rate, so that another client
// sees every file that was closed.
func TestRecallWithSlowDisks(t *testing.T) {
	const files, perFile = 200, 40 * time.Millisecond
	withUploads(t, time.Minute, func(x *writeBehindTest) {
		x.eachDisk(func(d *memcluster.Disk) { d.SlowPuts(perFile) })
		concurrent := within(x.T, files*perFile*4/3) // the disks are rarely idle
		for i := range files {
			x.upload(fmt.Sprint(i))
		}
		list, _, _, err := x.other.ReadDir(bg, x.dir, 0, 1000, true)
		x.ok(x.count(files+1, len(list), err))
		concurrent()
		x.wantDeferred(files + 1)
	})
}

// TestJoinedLinkIsRefused: another client takes one name of a batch after the lease is lost. Only that file is lost,
// and it is kept as an unfinished version.
func TestJoinedLinkIsRefused(t *testing.T) {
	withUploads(t, time.Minute, func(x *writeBehindTest) {
		c := &cable{Network: x.w.Network}
		x.wb = x.w.ClientWith(client.Options{WriteBehind: true, Network: c})
		x.dir = mkdir(x.T, x.wb, eggs.Root, "alone")
		x.eachDisk(func(d *memcluster.Disk) { d.Slow(2 * client.BatchDelay) })
		x.upload("a")
		refused := x.upload("b")
		x.upload("c")
		time.Sleep(2 * client.BatchDelay) // their blocks are being written
		g := x.dir.Shard().Group()
		leader := x.w.Leader(g)
		x.w.Lead(g, memcluster.Nobody)
		time.Sleep(2 * client.BatchDelay) // their link is being retried
		c.cut.Store(true)
		x.w.Lead(g, leader)
		winner := put(x.T, x.other, x.dir, "b", nil)
		c.cut.Store(false)
		wantKind(x.T, x.wb.Sync(bg), eggs.IO)
		if _, lost := x.wb.Deferred(); lost != 1 {
			t.Errorf("%d changes are lost", lost)
		}
		time.Sleep(time.Second) // for the archive
		wantContent(x.T, x.other, refused, blockFile)
		x.ok(x.other.Unlink(bg, x.dir, "b", winner))
		x.wantUploaded(x.dir, 2)
	})
}

// TestFenceOfJoinedLinks: links that were acknowledged under a lock fail after an eviction, also in one request.
func TestFenceOfJoinedLinks(t *testing.T) {
	withDelegate(t, func(x *delegateTest) {
		x.wantLock(x.wb, "db", true, wholeFile)
		time.Sleep(idle) // it returns the delegation
		x.put("first")
		x.ok(x.wb.Sync(bg))
		x.evict()
		x.put("journal")
		x.put("index")
		x.ok(x.count(2, x.wb.Pending(), nil))
		wantKind(x.T, x.wb.Sync(bg), eggs.IO)
		wantTree(x.T, x.other, x.dir, "first=first")
	})
}

// TestManyLargeWriters: however many programs write files of 4 MiB at once, only some files are in memory.
func TestManyLargeWriters(t *testing.T) {
	withUploads(t, time.Minute, func(x *writeBehindTest) {
		x.eachDisk(func(d *memcluster.Disk) { d.Discard() })
		data, writers := content(4<<20), seed.Sample(t, 32, 200)
		var all sync.WaitGroup
		var open, peak atomic.Int64
		errs := make([]error, writers)
		for i := range writers {
			all.Go(func() {
				w, err := x.wb.Create(bg, x.dir, fmt.Sprint(i), client.CreateOptions{})
				if errs[i] = err; err != nil {
					return
				}
				_, errs[i] = w.Write(data)
				if n := open.Add(1) + int64(x.wb.Pending()); n > peak.Load() {
					peak.Store(n)
				}
				time.Sleep(time.Millisecond)
				open.Add(-1)
				_, err = w.Close(bg)
				errs[i] = errors.Join(errs[i], err)
			})
		}
		all.Wait()
		x.ok(errors.Join(append(errs, x.wb.Sync(bg))...))
		if peak.Load() > 24 {
			t.Errorf("%d files were in memory", peak.Load())
		}
		x.wantDeferred(uint64(writers) + 1)
	})
}

// TestSyncDoesNotSplitNextBatch: a Sync that waits for a batch in flight must not have a later batch sent early.
func TestSyncDoesNotSplitNextBatch(t *testing.T) {
	withUploads(t, time.Minute, func(x *writeBehindTest) {
		x.eachDisk(func(d *memcluster.Disk) { d.Slow(100 * time.Millisecond) })
		x.upload("in flight")
		time.Sleep(2 * client.BatchDelay)
		x.ok(x.wb.Sync(bg))
		put(x.T, x.wb, x.dir, "later", nil)
		time.Sleep(client.BatchDelay / 2)
		x.ok(x.count(1, x.wb.Pending(), nil))
	})
}

// TestPendingUploadKeepsLease: a file is closed at any age of the lease, and its upload outlasts that. Another client
// must wait for it. No change renews a lease.
func TestPendingUploadKeepsLease(t *testing.T) {
	withUploads(t, time.Minute, func(x *writeBehindTest) {
		x.eachDisk(func(d *memcluster.Disk) { d.Slow(200 * time.Millisecond) })
		for age := time.Duration(0); age < lease.Trust; age += lease.Trust / 16 {
			time.Sleep(time.Second) // the lease expires
			x.dir = mkdir(x.T, x.wb, eggs.Root, age.String())
			put(x.T, x.wb, x.dir, "renews", nil)
			x.ok(x.wb.Unlink(bg, x.dir, "renews", 0))
			x.ok(x.wb.Sync(bg))
			time.Sleep(age)
			x.upload("file")
			x.ok(x.count(1, x.wb.Pending(), nil))
			time.Sleep(2 * client.BatchDelay)
			x.wantUploaded(x.dir, 1)
		}
	})
}

// TestReplacedHolderKeepsLease: a change with an unknown outcome replaces the holder. Other clients still wait for the
// changes that are pending under the old one's leases, and no longer than those take.
func TestReplacedHolderKeepsLease(t *testing.T) {
	const upload = 4 * lease.Lapse
	for _, delay := range []time.Duration{0, 2 * lease.Lapse} {
		withUploads(t, time.Minute, func(x *writeBehindTest) {
			x.eachDisk(func(d *memcluster.Disk) { d.Slow(upload) })
			x.upload("file")
			x.wb.ReplaceHolder()
			acknowledged := within(x.T, upload+lease.Trust/2)
			time.Sleep(delay)
			x.ok(x.count(1, x.wb.Pending(), nil))
			list, _, _, err := x.other.ReadDir(bg, x.dir, 0, 10, false)
			x.ok(x.count(2, len(list), err))
			acknowledged()
		})
	}
}

// TestRecallOfReplacedHolder: the new holder's change of a file recalls it from the old holder, which must not wait
// for that change.
func TestRecallOfReplacedHolder(t *testing.T) {
	withUploads(t, time.Minute, func(x *writeBehindTest) {
		x.eachDisk(func(d *memcluster.Disk) { d.Slow(lease.MaxFlush) })
		x.upload("slow")
		x.wb.ReplaceHolder()
		next := mkdir(x.T, x.wb, eggs.Root, "next")
		file := put(x.T, x.wb, next, "file", nil)
		time.Sleep(client.OverdueAfter * 7 / 8) // the batch has gone ahead without the upload
		x.ok(x.count(1, x.wb.Pending(), nil))
		mode := uint32(0o600)
		_, err := x.wb.SetAttr(bg, file, client.SetAttr{Mode: &mode})
		x.ok(x.count(2, x.wb.Pending(), err))
		prompt := within(x.T, lease.Trust)
		e, err := x.other.Lookup(bg, next, "file")
		prompt()
		if x.ok(err); e.Attr.Mode != mode {
			x.Errorf("the mode is %o", e.Attr.Mode)
		}
	})
}

// TestWriteBehindSharesSyncs: a program writes a file of 110 KB each millisecond. Its three copies take at most 0.4 syncs.
func TestWriteBehindSharesSyncs(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		const files = 200
		w := memcluster.New(t, memcluster.Config{Network: inMemory(t)})
		c := w.ClientWith(client.Options{WriteBehind: true})
		dir, data := mkdir(t, c, eggs.Root, "d"), content(110_000)
		for _, d := range w.Disks() {
			d.Slow(2 * time.Millisecond)
		}
		for i := range files {
			put(t, c, dir, fmt.Sprint(i), data)
			time.Sleep(time.Millisecond)
		}
		must(t, c.Sync(bg))
		syncs := 0
		for _, d := range w.Disks() {
			syncs += d.Syncs()
		}
		if w.Blocks() != 3*files || syncs > files*4/10 {
			t.Errorf("%d files took %d blocks and %d syncs", files, w.Blocks(), syncs)
		}
	})
}
