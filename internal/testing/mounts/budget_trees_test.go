package mounts

import (
	"cmp"
	"fmt"
	"math"
	"path"
	"slices"
	"strings"
	"time"

	"eggsfs/internal/mount/vfs"
)

const (
	treeFiles = 600 // in 65 directories

	// workPerFile is what the kernel and a program spend on a file. Prefetching needs that time to get ahead.
	workPerFile = 300 * time.Microsecond
)

// makeTreeDirs makes 65 directories on three levels, and returns names for files in them.
func (b budget) makeTreeDirs(top string) (files []string) {
	b.makeDir(top)
	var leaves []string
	for i := range 4 {
		b.makeDir(fmt.Sprint(top, "/", i))
		for j := range 15 {
			leaves = append(leaves, fmt.Sprint(top, "/", i, "/", j))
			b.makeDir(leaves[len(leaves)-1])
		}
	}
	for i := range treeFiles { // not in the order of their names
		files = append(files, fmt.Sprint(leaves[i/10], "/", i*7%10))
	}
	return files
}

// treeWalker visits files in the order of inode numbers, as cp does, and counts the calls that wait for the cluster.
type treeWalker struct {
	visit func(p *process, name string)
	waits int
}

func (w *treeWalker) count(f func()) {
	begun := time.Now()
	if f(); time.Since(begun) > 0 {
		w.waits++
	}
}

func (w *treeWalker) walk(p *process, dir string) {
	var all []vfs.DirEntry
	var d *vfs.Dir
	w.count(func() {
		node, err := p.stat(dir)
		p.ok(err)
		d = p.fs.OpenDir(node)
	})
	defer d.Close()
	add := func(e vfs.DirEntry) bool { all = append(all, e); return true }
	w.count(func() {
		p.ok(p.call(func() error { return d.ReadPlus(p.request(), 0, add, func(vfs.Entry) {}) }, "list %s", dir))
	})
	all = all[2:]
	slices.SortFunc(all, func(a, b vfs.DirEntry) int { return cmp.Compare(a.Node.Ino(), b.Node.Ino()) })
	for _, e := range all {
		if name := path.Join(dir, e.Name); e.Node.IsDir() {
			w.walk(p, name)
		} else {
			w.count(func() { w.visit(p, name) })
			p.ok(p.call(func() error { time.Sleep(workPerFile); return nil }, "work"))
		}
	}
}

// walkTree checks the costs for each file, and the waits of the whole tree.
func (b budget) walkTree(name, top string, maxWaits int, visit func(*process, string)) {
	w := treeWalker{visit: visit}
	all := b.run("", 1, 1, on(top, w.walk))
	b.table.check(name, 0.1, costs{math.NaN(), all[1] / treeFiles, all[2] / treeFiles, all[3] / treeFiles})
	if b.t.Logf("%s: %d waits, %.0f queries", name, w.waits, all[3]); w.waits > maxWaits {
		b.t.Errorf("%s waits more than %d times", name, maxWaits)
	}
}

// trees shows that programs which walk a tree wait for directories, and not for files.
func (b budget) trees() {
	b.dirPerShard(2)
	plain, source := b.makeTreeDirs("/plain"), b.makeTreeDirs("/source")
	links, moved := b.makeTreeDirs("/links"), b.makeTreeDirs("/moved")
	for i := range treeFiles {
		b.makeFile(plain[i], strings.Repeat("x", 3901))
		from, name := b.find(path.Dir(source[i])).Target, path.Base(source[i])
		b.makeFile(source[i], "moved")
		b.observed(b.observer.Rename(b.t.Context(), from, name, b.find(path.Dir(moved[i])).Target, name, false))
		b.makeFile(source[i], "linked")
		_, err := b.observer.Link(b.t.Context(), from, name, b.find(path.Dir(links[i])).Target, name)
		b.observed(err)
	}
	time.Sleep(idleTime)
	b.mount(1, true)
	const renewals = 3 // one for each node, after a pause
	for _, top := range []string{"/links", "/moved"} {
		b.walkTree("cold du of "+top, top, 50, doStat)
		b.walkTree("warm du of "+top, top, renewals, doStat)
	}
	b.walkTree("cold cp -a", "/plain", 60, func(p *process, name string) { p.get(name) })
	b.walkTree("chmod -R, write-behind", "/plain", 70, doChmod)
}
