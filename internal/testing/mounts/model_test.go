package mounts

import (
	"maps"
	"path"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"eggsfs/eggs"
)

// model is the reference: what semantics.md and changeable.md of docs/reference promise. Its methods return the
// error that the system call must return.
type model struct {
	dirs   map[string]bool
	files  map[string]*file // published files, by path
	drafts []*draft
	// earlier has, for each write-behind mount, what a path held before the changes that may not be durable yet. A nil
	// file stands for a free name.
	earlier map[*mount]map[string][]*file
	homes   int             // counts the files that have got hard links
	links   int             // counts the links that link(2) has added
	kept    map[string]bool // contents that must be a current, old or unfinished version of some name
	// keptParts must be in some version. An evicted mount may merge its changes before it learns that it has lost them.
	keptParts []string
}

// file is a published file. A changeable one keeps its identity from version to version.
type file struct {
	version
	ino         eggs.InodeID // 0 until a mount has shown it
	home        string       // it is a link, and has nothing else: see model_links_test.go
	anchored    bool         // it has been moved to a home
	linkNumber  int          // of a link: later ones have a higher number
	overwritten bool         // of a write-once file: an O_TRUNC has led to its replacement
	synced      []string     // of a write-once file: the contents that its writer has published after the first fsync(2)
	renumbered  bool         // a mount may show it under a number of its own, after a write conflict or for a reader
}

// draft is a file as the processes on one mount that have it open see it.
type draft struct {
	mount      *mount
	path       string // the name that this mount knows; "": this mount has removed or replaced it
	data       string
	base       *file // nil: a new file, or the replacement of a write-once file
	replaced   *file // the write-once file that it was opened to overwrite
	changeable bool
	dirty      bool        // it has unpublished changes
	replaces   bool        // its name belongs to a published file
	exclusive  bool        // O_EXCL or RENAME_NOREPLACE gave it its name
	reserves   bool        // and that name is still reserved
	failed     bool        // its publish has failed, and the content is an unfinished version
	orphaned   bool        // a publish has found its last link removed
	changedBy  []*openFile // who made the unpublished changes
	opens      int         // open file descriptions
	mutators   int         // those that may write
	writers    int         // those of them that their opener has not closed
	appenders  int         // those of the mutators that have O_APPEND

	// For the rules of write leases: see model_leases_test.go.
	wasWritable bool    // it has been open for writing
	announced   bool    // its only version is the empty one from its creation
	displaced   bool    // another mount has taken its name away
	siblings    []*file // what other drafts of its mount, or the loser of copyTwice, have published under its name

	// Write-once files only.
	finished     bool // it is published and has content, so it can't be written
	synced       bool // fsync(2) has published it, so it becomes changeable if it is written again
	torn         bool // a writer was killed, and nobody has written since
	acknowledged bool // close(2) has told a writer that its content is safe
	blank        bool // it is new, was opened without O_TRUNC and has not changed, so it replaces nothing
	idle         bool // it was opened with O_TRUNC to replace a file, and has not changed, so it replaces no other
	yielded      bool // a blank or idle file's close has found the name taken

	// Changeable files only.
	from version // that the content builds on
	changes
	displaces bool // a new file that was renamed: it replaces the file of that name and is no version of it
	renamed   bool // another mount has renamed the file
}

// openFile is an open file description.
type openFile struct{ *draft }

// optional is an error that a call may or may not return.
type optional struct{ error }

func isChangeable(p string) bool { return strings.HasPrefix(p, changeableDir) }

// isNew reports whether the draft hides whatever the cluster has under its name.
func (d *draft) isNew() bool { return d.dirty && d.base == nil && (d.changeable || !d.replaces) }

func (m *model) pathOf(f *file) string {
	for p, x := range m.files {
		if x == f {
			return p
		}
	}
	return ""
}

func (m *model) anyDraft(match func(*draft) bool) bool { return slices.ContainsFunc(m.drafts, match) }

func (m *model) isReserved(p string, except *mount) bool {
	return m.anyDraft(func(d *draft) bool { return d.reserves && d.path == p && d.mount != except })
}

// observe notes that a mount has seen a name. What other mounts did to it is durable from then on.
func (m *model) observe(by *mount, p string) {
	for other, earlier := range m.earlier {
		if other != by {
			delete(earlier, p)
		}
	}
}

// set gives a name to a file, or removes it if f is nil.
func (m *model) set(by *mount, p string, f *file) {
	if m.homeOf(p) != p || f != nil && f.home != "" {
		m.noteLink(p)
	}
	if m.observe(by, p); by.writeBehind && !isHome(p) {
		m.earlier[by][p] = append(m.earlier[by][p], m.files[p])
	}
	if m.files[p] = f; f == nil {
		delete(m.files, p)
	}
	m.deleteUnnamed()
}

// lookup returns what a new process finds under a name: a draft, a published file, both, or neither.
func (m *model) lookup(by *mount, p string) (*draft, *file) {
	for _, d := range slices.Backward(m.drafts) {
		if d.mount == by && d.path == p && d.dirty && (d.isNew() || d.base != nil) {
			m.followName(d)
		}
		if d.mount == by && d.path == p && d.isNew() {
			return d, nil
		}
	}
	m.observe(by, p)
	p = m.homeOf(p)
	f := m.files[p]
	for _, d := range m.drafts {
		if f != nil && d.mount == by && d.base == f && (d.changeable || d.dirty) {
			if d.changeable {
				d.path = p // also if an unpublished file had replaced it on this mount
				m.refresh(d)
			}
			if d.keepsVersion() {
				f.renumbered = true
				continue
			}
			return d, f
		}
	}
	return nil, f
}

// locate follows renames of a changeable file. It reports false if the file has no name.
func (m *model) locate(d *draft) bool {
	p := m.pathOf(d.base)
	if p == "" || d.path == "" {
		return false
	}
	d.path = p
	return true
}

// refresh switches a changeable file without changes to the newest version.
func (m *model) refresh(d *draft) {
	if d.changeable && !d.dirty && m.locate(d) && !d.keepsVersion() {
		d.data, d.from = d.base.data, d.base.version
	}
}

// draftsAt returns a mount's drafts that have a name, or will get it.
func (m *model) draftsAt(by *mount, p string) (list []*draft) {
	for _, d := range m.drafts {
		if d.mount == by && (!d.changeable || d.base == nil || m.locate(d)) && d.path == p {
			list = append(list, d)
		}
	}
	return list
}

func (m *model) readDir(by *mount, dir string) []string {
	all := slices.Concat(slices.Collect(maps.Keys(m.files)), slices.Collect(maps.Keys(m.dirs)))
	for _, d := range m.drafts {
		if d.mount == by && d.isNew() && (!d.replaces || d.changeable) {
			all = append(all, d.path)
		}
	}
	var names []string
	for _, p := range all {
		if path.Dir(p) == dir {
			names = append(names, path.Base(p))
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func (m *model) open(by *mount, p string, flags uint32) (*openFile, error) {
	if flags&unix.O_EXCL == 0 { // otherwise the kernel refuses the call after its lookup
		m.allowChanges(by, p)
	}
	d, f := m.lookup(by, p)
	exists, exclusive, truncates := d != nil || f != nil, flags&unix.O_EXCL != 0, flags&unix.O_TRUNC != 0
	o := &openFile{draft: d}
	if home := m.homeOf(p); d == nil {
		o.draft = &draft{mount: by, path: home, base: f, changeable: m.mayChange(home), replaces: exists}
	}
	switch {
	case !exists && flags&unix.O_CREAT == 0:
		return nil, eggs.NotExist
	case exclusive && (exists || m.isBeingCreated(p, nil)):
		return nil, eggs.Exist
	case !exists:
		o.beginChange()
		o.exclusive, o.reserves, o.blank = exclusive, exclusive, !exclusive && !truncates
		if o.changeable && announces(flags) {
			m.announce(o.draft)
		}
	case d != nil:
	case o.changeable || f.data == "" || !mayWrite(flags):
		o.data, o.from = f.data, f.version
	case truncates:
		o.base, o.replaced = nil, f
		o.beginChange()
	case flags&unix.O_APPEND != 0:
		return nil, eggs.ReadOnly
	default:
		o.data, o.finished = f.data, true
	}
	if exists && truncates && (o.dirty || o.data != "") {
		o.beginChange()
		o.data, o.changes = "", changes{truncated: true}
		o.idle = d == nil && o.replaced != nil
	}
	if d == nil {
		if o.dirty {
			m.followNames(by, o.path)
		}
		m.drafts = append(m.drafts, o.draft)
	}
	if o.opens++; mayWrite(flags) {
		o.mutators, o.writers = o.mutators+1, o.writers+1
		o.wasWritable = true
	}
	if flags&unix.O_APPEND == 0 {
		return o, nil
	}
	if o.appenders++; truncates && o.changeable && o.base != nil && o.from.data != "" {
		return o, m.publish(o.draft) // or it would discard what other mounts append from now on
	}
	return o, nil
}

func (o *openFile) beginChange() {
	if !o.dirty {
		o.changes, o.changedBy = changes{}, nil
	}
	o.dirty, o.torn, o.changedBy = true, false, append(o.changedBy, o)
	o.blank, o.idle, o.yielded = false, false, false
}

func (o *openFile) write(off int, p string, appends bool) error {
	if o.finished {
		return eggs.ReadOnly
	}
	if !o.changeable && !o.dirty {
		o.displaced = o.displaced && !o.synced // writes to a removed file are not kept
		o.changeable = o.synced && o.path != ""
		o.synced = o.changeable
	}
	if o.beginChange(); appends {
		off = len(o.data)
	}
	o.record(off, len(p), len(o.data), appends)
	o.data = overwrite(o.data, off, p)
	return nil
}

// close is the opener's close of its last descriptor. It reports whether the draft must be published.
func (o *openFile) close(flags uint32, killed bool) (publishes bool) {
	if !mayWrite(flags) {
		return false
	}
	o.writers--
	switch wrote := slices.Contains(o.changedBy, o); {
	case !o.dirty:
		return false
	case o.changeable:
		return wrote
	case wrote && killed:
		o.torn = !o.acknowledged
	case wrote:
		o.torn, o.acknowledged = false, true
	}
	return o.writers == 0 && !o.torn
}

// release ends an open file description. Content that is unpublished after the last one becomes an unfinished version.
func (m *model) release(d *draft, flags uint32) {
	if mayWrite(flags) {
		d.mutators--
	}
	if flags&unix.O_APPEND != 0 {
		d.appenders--
	}
	if d.opens--; d.opens > 0 {
		return
	}
	m.drafts = slices.DeleteFunc(m.drafts, func(x *draft) bool { return x == d })
	m.keep(d)
}

// keep notes that unpublished content has become an unfinished version of its name.
func (m *model) keep(d *draft) {
	hasName := d.path != "" && (d.orphaned || len(m.namesOf(d.path)) > 0)
	if d.dirty && d.data != "" && (hasName || d.displaced) {
		m.kept[d.data] = true
	}
}

func (m *model) publish(d *draft) error {
	m.followName(d)
	if !d.dirty || d.path == "" {
		return nil
	}
	if d.orphaned = len(m.namesOf(d.path)) == 0; d.orphaned || d.changeable && d.base != nil && !m.locate(d) {
		return m.orphanError(d)
	}
	m.followOverwrites(d)
	f := m.files[d.path]
	if d.blank && !d.changeable && (d.yielded || f != nil || m.isReserved(d.path, d.mount)) {
		d.yielded, d.replaces = true, true
		return nil
	}
	if d.idle && (d.yielded || f != nil && f != d.replaced) {
		d.yielded = true
		return nil
	}
	// A sibling has got the name by a rename, so no exclusive operation wins it twice.
	if d.exclusive && (f != nil && !slices.Contains(d.siblings, f) || m.isReserved(d.path, d.mount)) {
		m.keep(d)
		d.fail()
		return eggs.Exist
	}
	if m.observe(d.mount, d.path); d.changeable && f != nil && !d.displaces {
		if d.from.number != f.number {
			d.rebase(f.version)
		}
		f.version = d.next()
		if d.synced {
			f.synced = append(f.synced, f.data)
		}
		f.renumbered = f.renumbered || d.base == nil
	} else {
		if d.base != nil && !d.changeable { // if that still has a name, the draft has its node
			d.base.renumbered = true
		}
		if f != nil && d.origin() != nil && !d.displaces {
			f.overwritten = true
		}
		f = &file{version: d.next()}
		m.set(d.mount, d.path, f)
	}
	for _, other := range m.draftsAt(d.mount, d.path) {
		// After a rename, all other files of the name were opened later. On a local disk they are the renamed file.
		related := slices.Contains(other.siblings, d.origin()) || slices.Contains(d.siblings, other.origin())
		sameFile := d.displaces || other.origin() == d.origin() || related
		if other != d && other.dirty && !other.changeable && sameFile {
			other.siblings = append(other.siblings, f)
		}
		if other.replaces = true; !other.dirty && !other.changeable {
			other.path = ""
		}
	}
	d.base, d.dirty, d.exclusive, d.reserves, d.displaces = f, false, false, false, false
	d.from, d.acknowledged, m.kept[d.data] = f.version, false, true
	d.announced = false
	return nil
}

// fail drops a file whose publish has failed for good.
func (d *draft) fail() { d.path, d.dirty, d.reserves, d.failed = "", false, false, true }

// orphanError is the result of publishing a file that another mount has removed.
func (m *model) orphanError(d *draft) error {
	if d.synced && d.base != nil && d.base.overwritten {
		return eggs.Stale
	}
	if d.renamed { // and then removed, which a mount can't tell from a move unless it had noticed the rename
		return optional{eggs.Stale}
	}
	return nil
}

func (m *model) unlinkDrafts(by *mount, p string) {
	for _, d := range m.draftsAt(by, p) {
		d.path, d.reserves = "", false
	}
}

// unlink removes a name that lookup has found. Removing a new file uncovers one that another mount has published.
func (m *model) unlink(by *mount, p string) error {
	d, _ := m.lookup(by, p)
	m.followNames(by, p)
	if m.unlinkDrafts(by, p); d == nil || d.replaces {
		m.endLink(by, p)
		m.set(by, p, nil)
	}
	return nil
}

// isNewLog reports whether a draft, which may be nil, is a new changeable file that is open for appending, and has not
// been written otherwise.
func (d *draft) isNewLog() bool {
	return d != nil && d.changeable && d.isNew() && d.appenders > 0 && len(d.written) == 0
}

// rename renames what lookup has found. The rename of a new file is invisible to other mounts, unless that is a log.
func (m *model) rename(by *mount, from, to string, noReplace bool) error {
	d, f := m.lookup(by, from)
	m.followNames(by, from)
	m.followNames(by, to)
	if d != nil && (d.announced || d.synced && d.changeable) { // or an empty or partial file would replace a complete one
		if err := m.publish(d); err != nil {
			return err
		}
	}
	if noReplace && m.isBeingCreated(to, by) {
		return eggs.Exist
	}
	moved := m.draftsAt(by, from)
	m.unlinkDrafts(by, to)
	if f == nil {
		if d.replaces {
			m.set(by, from, nil)
		}
		d.path, d.replaces, d.displaces = to, m.files[to] != nil, true
		d.exclusive, d.reserves, d.blank, d.idle = noReplace, noReplace, false, false
		if d.isNewLog() && d.appenders == d.mutators {
			m.endLink(by, to)
			return m.publish(d)
		}
		return nil
	}
	for _, d := range moved {
		d.path = to
	}
	for _, d := range m.drafts {
		d.renamed = d.renamed || d.base == f && d.mount != by
		if !d.changeable && d.origin() == m.files[from] && d.path != "" && path.Dir(from) != path.Dir(to) {
			d.path = to // its lease moves at once
		}
	}
	m.endLink(by, to)
	m.set(by, to, m.files[from])
	m.set(by, from, nil)
	return nil
}

func (m *model) mkdir(p string) error {
	m.dirs[p] = true
	return nil
}

func (m *model) rmdir(by *mount, p string) error {
	if len(m.readDir(by, p)) > 0 || m.anyDraft(func(d *draft) bool { return path.Dir(d.path) == p }) {
		return eggs.NotEmpty
	}
	delete(m.dirs, p)
	return nil
}
