package mounts

import (
	"cmp"
	"errors"
	"fmt"
	"path"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/mount/vfs"
)

// homeUser is what happens in a home in each round, besides the editing of texts.
type homeUser struct {
	name           string
	programs       []func(h *home, round int)
	dailySnapshots bool
}

var homeUsers = []homeUser{
	{name: "ada", programs: []func(*home, int){(*home).replaceCheckpoint, (*home).updateDatabase}},
	{name: "bob", programs: []func(*home, int){(*home).runJob, (*home).numberCheckpoints}, dailySnapshots: true},
	{name: "eve", programs: []func(*home, int){(*home).build, (*home).relinkEnvironment, (*home).download}},
}

const (
	keptSnapshots = 7
	homeProcess   = 1
	writeSize     = 256 << 10 // bytes of one write(2)
)

// home is a directory, its mount, and a record of what its programs have stored.
type home struct {
	*month
	homeUser
	*kernel
	id   eggs.InodeID
	host string

	files            map[string]*storedContent // by their paths in the home
	contents         []*storedContent
	texts            []deletedText // oldest first
	snapshots        []client.NamedSnapshot
	droppedSnapshots int
}

// storedContent is one version of a file.
type storedContent struct {
	size        int
	names       int
	ended       time.Duration // the month's age when it lost its last name
	inSnapshots int           // the number of the last snapshot that shows it, from 1
}

type deletedText struct {
	path, data string
	day        int
}

// sizes returns the bytes of the current files, of those that have ended within budgetLag, and of the other ones in
// snapshots.
func (h *home) sizes() (current, recent, retained int) {
	for _, c := range h.contents {
		switch {
		case c.names > 0:
			current += c.size
		case h.age()-c.ended <= budgetLag:
			recent += c.size
		case c.inSnapshots > h.droppedSnapshots:
			retained += c.size
		}
	}
	return current, recent, retained
}

func (h *home) newContent(size int) *storedContent {
	h.contents = append(h.contents, &storedContent{size: size})
	return h.contents[len(h.contents)-1]
}

// record notes that a path has a content, or none.
func (h *home) record(p string, c *storedContent) {
	if old := h.files[p]; old != nil {
		old.names--
		old.ended = h.age()
		delete(h.files, p)
	}
	if c != nil {
		c.names++
		h.files[p] = c
	}
}

func (h *home) work(round int) {
	h.editText(round)
	for _, program := range h.programs {
		program(h, round)
	}
	h.succeeds("sync", "", h.fs.Sync())
	h.forget()
}

// editText saves a text twice and deletes it, early and late in a day, so that no snapshot has it. The late one goes
// with its directory.
func (h *home) editText(round int) {
	if round != 0 && round != roundsPerDay-1 {
		return
	}
	p := fmt.Sprint("notes/", h.day, ".txt")
	if round != 0 {
		p = fmt.Sprint("paper", h.day, "/draft.tex")
	}
	h.save(p, h.random(1000))
	data := h.random(oneOf(h.rng, 3000, 2*stripeUnit))
	h.save(p, data)
	h.remove(p)
	if round != 0 {
		h.remove(path.Dir(p))
	}
	h.texts = append(h.texts, deletedText{p, data, h.day})
}

// large returns a content of 1.1 to 1.5 MiB.
func (h *home) large() string { return h.random((70 + h.rng.IntN(27)) * stripeUnit) }

// replaceCheckpoint keeps one name. It truncates the file on some days, and renames a new one on the others.
func (h *home) replaceCheckpoint(int) {
	if h.day%2 == 0 {
		h.save("run/last.pt", h.large())
		return
	}
	h.save("run/last.tmp", h.large())
	h.rename("run/last.tmp", "run/last.pt")
}

// numberCheckpoints writes two, and keeps the last three.
func (h *home) numberCheckpoints(round int) {
	for i := range 2 {
		n := 2*(h.day*roundsPerDay+round) + i
		h.save(fmt.Sprint("run/step-", n, ".pt"), h.large())
		if n >= 3 {
			h.remove(fmt.Sprint("run/step-", n-3, ".pt"))
		}
	}
}

// updateDatabase commits as SQLite does with a rollback journal.
func (h *home) updateDatabase(int) {
	const db, size = "db/main.sqlite", 12 * stripeUnit
	if h.files[db] == nil {
		h.save(db, h.random(size))
	}
	d, err := h.openPath(db, unix.O_RDWR)
	h.succeeds("open", db, err)
	h.save(db+"-journal", h.random(2*pageSize))
	for range 2 {
		h.succeeds("write", db, h.write(d, h.rng.IntN(size/pageSize)*pageSize, h.random(pageSize)))
	}
	h.succeeds("fsync", db, d.handle.Fsync())
	h.record(db, h.newContent(size))
	h.remove(db + "-journal")
	h.succeeds("close", db, h.close(d))
}

// build compiles two of eight objects, and links a program.
func (h *home) build(int) {
	for range 2 {
		h.save(fmt.Sprint("src/target/", h.rng.IntN(8), ".o"), h.random(2*stripeUnit))
	}
	if h.files["src/target/app"] != nil {
		h.remove("src/target/app")
	}
	h.save("src/target/app", h.large())
}

// relinkEnvironment replaces an environment of hard links to a package cache, twice a day. The removed links of a week
// exceed the budget by their sizes, but free nothing. Each day one package is upgraded.
func (h *home) relinkEnvironment(round int) {
	const packages, size = 4, 24 * stripeUnit
	if round >= 2 {
		return
	}
	n := 2*h.day + round
	for i := range packages {
		cached := fmt.Sprint("pkgs/", i, ".so")
		if round == 0 && i == h.day%packages && h.files[cached] != nil {
			h.remove(cached)
		}
		if h.files[cached] == nil {
			h.save(cached, h.random(size))
		}
		h.link(cached, fmt.Sprint("envs/", n, "/", i, ".so"))
	}
	if n == 0 {
		return
	}
	for i := range packages {
		h.remove(fmt.Sprint("envs/", n-1, "/", i, ".so"))
	}
	h.remove(fmt.Sprint("envs/", n-1))
}

// download tries once a day to store more than the quota, and removes the part that it has got.
func (h *home) download(round int) {
	const p = "downloads/data.tar"
	if round != 1 {
		return
	}
	d, err := h.openPath(p, unix.O_WRONLY|unix.O_CREAT|unix.O_TRUNC)
	h.succeeds("create", p, err)
	size := 0
	for ; err == nil && size <= homeQuota; size += writeSize {
		err = h.write(d, size, h.random(writeSize))
	}
	if err = cmp.Or(err, h.close(d)); !errors.Is(err, eggs.Quota) {
		h.holds("the download exceeds the quota", fmt.Errorf("after %d bytes: %v", size, err))
	}
	h.record(p, h.newContent(size))
	if _, err := h.lookup(homeProcess, h.path(p)); errors.Is(err, eggs.NotExist) {
		h.record(p, nil)
		return
	}
	h.remove(p)
}

// random returns a part of the month's noise, since generating each content would take a tenth of the test's time.
func (h *home) random(n int) string { return h.noise[h.rng.IntN(len(h.noise)-n):][:n] }

func (h *home) path(p string) string { return path.Join("/home", h.name, p) }

func (h *home) succeeds(call, p string, err error) {
	if err != nil {
		h.holds(onlyDownloadFails, fmt.Errorf("%s %s: %w", call, h.path(p), err))
	}
}

var homeCaller = vfs.Caller{PID: homeProcess}

// parent returns the directory of a path, as mkdir -p leaves it.
func (h *home) parent(p string) eggs.InodeID {
	dir := path.Dir(p)
	e, err := h.lookup(homeProcess, h.path(dir))
	if errors.Is(err, eggs.NotExist) {
		e, err = h.fs.Mkdir(homeCaller, h.parent(dir), path.Base(dir), 0o755)
		h.lookups[e.ID]++
	}
	h.succeeds("mkdir", dir, err)
	return e.ID
}

func (h *home) openPath(p string, flags uint32) (*descriptor, error) {
	return h.open(homeProcess, h.parent(p), h.path(p), flags)
}

func (h *home) close(d *descriptor) error {
	h.kernel.remove(func(other *descriptor) bool { return other == d })
	defer d.handle.Release()
	return d.handle.Flush(homeCaller, homeProcess)
}

// save is the shell's >.
func (h *home) save(p, data string) {
	d, err := h.openPath(p, unix.O_WRONLY|unix.O_CREAT|unix.O_TRUNC)
	h.succeeds("open", p, err)
	for at := 0; at < len(data) && err == nil; at += writeSize {
		err = h.write(d, at, data[at:min(at+writeSize, len(data))])
	}
	h.succeeds("write", p, cmp.Or(err, h.close(d)))
	h.record(p, h.newContent(len(data)))
}

// remove is unlink(2) or rmdir(2).
func (h *home) remove(p string) {
	e, err := h.lookup(homeProcess, h.path(p))
	h.succeeds("stat", p, err)
	if e.ID.IsDir() {
		err = h.fs.Rmdir(h.fs.Context(), homeCaller, h.parent(p), path.Base(p))
	} else {
		err = h.fs.Unlink(homeCaller, h.parent(p), path.Base(p))
	}
	h.succeeds("remove", p, err)
	h.record(p, nil)
}

func (h *home) rename(from, to string) {
	err := h.fs.Rename(h.fs.Context(), homeCaller, h.parent(from), path.Base(from), h.parent(to), path.Base(to), 0)
	h.succeeds("rename", from, err)
	h.record(to, h.files[from])
	h.record(from, nil)
}

func (h *home) link(from, to string) {
	e, err := h.lookup(homeProcess, h.path(from))
	h.succeeds("stat", from, err)
	e, err = h.fs.Link(homeCaller, e.ID, h.parent(to), path.Base(to))
	h.succeeds("link", to, err)
	h.lookups[e.ID]++
	h.record(to, h.files[from])
}
