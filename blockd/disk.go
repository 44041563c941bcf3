package blockd

import (
	"cmp"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/blockstore/disk"
	"eggsfs/internal/blockstore/diskqueue"
	"eggsfs/internal/blockstore/scrub"
	"eggsfs/internal/blockstore/segment"
	"eggsfs/wire"
)

// service is one disk: a block service.
type service struct {
	config  DiskConfig
	node    eggs.NodeID
	report  func(level, text string)
	diskDir *disk.Dir // nil when it could not be opened
	id      eggs.DiskID
	volume  *volume
	journal *journal // nil when it is damaged or can't be written
	marks   marks
	blocks  atomic.Int64 // in files
	slots   *slots
	queue   *diskqueue.Queue
	stats   counters
	bad     badBlocks
	probe   probe
	hang    hangState
	seeks   atomic.Bool // see Server.measure
	opened  time.Time

	lifetime

	segments *segment.Store                 // nil when it could not be opened; the disk is gone then
	scrubber atomic.Pointer[scrub.Scrubber] // nil until the disk scrubs itself

	// duplicate means that the disk's id is served from another directory. The status then has no id, so that the other
	// directory is not considered failed.
	duplicate atomic.Bool
	// spaceless means that the disk is gone, read-only or retired. It has no share of its volume then: none of its
	// space can be filled, and rebalancing could free none.
	spaceless atomic.Bool

	shards  [eggs.Shards]shardDir
	commits groupCommit

	mu        sync.Mutex
	gone      error                 // why the disk is not served
	readOnly  error                 // why it takes no writes
	unlinking map[eggs.BlockID]int  // erased by the journal: how many erases are unlinking it
	unlinked  map[eggs.ShardID]bool // directories with unlinks that are not synced
	lost      map[eggs.BlockID]bool // blocks that proved unreadable, up to maxUnreadable
}

// reloadAfter is the pause after a failure to load a disk, which costs far more than to find it missing.
const reloadAfter = time.Minute

// openService opens a disk. A disk that cannot be opened is one that is gone.
func openService(c Config, dc DiskConfig, cache *segment.Cache, report func(level, text string)) *service {
	setDefault(&dc.countsFrom, defaultCountsFrom)
	s := &service{
		config: dc, node: c.Node, report: report, id: dc.Want, ended: make(chan struct{}),
		unlinking: map[eggs.BlockID]int{}, unlinked: map[eggs.ShardID]bool{},
		lost: map[eggs.BlockID]bool{}, queue: diskqueue.New(),
		slots: newSlots(max(c.MaxRequests/2, 1)), // a disk that hangs must leave slots to the others
	}
	if dc.Refuse != nil {
		s.setGone(dc.Refuse)
		return s
	}
	if c.TestFault != nil {
		dc.fault = func(op, _ string) error { return c.TestFault(dc.Path, op) }
	}
	f, err := disk.Open(disk.Options{
		Path: dc.Path, Want: dc.Want, Cluster: c.Cluster, Node: c.Node, Adopt: c.Adopt, Ancestor: c.Ancestor,
		Fault: dc.fault,
	})
	if err != nil {
		s.setGone(err)
		return s
	}
	s.diskDir, s.id, s.opened = f, f.Identity().Disk, time.Now()
	if err := f.WriteError(); err != nil {
		s.setReadOnly(err)
	}
	if err = s.openSegments(c, cache); err == nil { // first, because the journal erases what they replay
		err = s.load()
	}
	if err != nil {
		if !disk.IsShortage(err) {
			s.retryAt = time.Now().Add(reloadAfter)
		}
		s.setGone(err)
		s.close()
	}
	return s
}

// readOnlyAfter makes the disk read-only if err, from a step of opening it, is a failure of the disk. It returns err if
// that is a shortage, after which the disk is opened again.
func (s *service) readOnlyAfter(err error) error {
	if err != nil && !disk.IsShortage(err) {
		s.setReadOnly(err)
		return nil
	}
	return err
}

// createLayout creates the journal and the directory of the blocks, if the disk is new.
func (s *service) createLayout() error {
	_, err := s.diskDir.Stat(journalName)
	if errors.Is(err, eggs.NotExist) {
		if _, err := s.diskDir.Stat(blocksName); errors.Is(err, eggs.NotExist) {
			if err := createJournal(s.diskDir); err != nil {
				return err
			}
		}
	}
	return s.diskDir.Mkdir(blocksName)
}

// load reads the journal and the directories. A disk that can't be written is loaded all the same.
func (s *service) load() error {
	if err := s.loadBadBlocks(); err != nil {
		return err
	}
	if err := s.readOnlyAfter(s.createLayout()); err != nil {
		return err
	}
	names, err := s.diskDir.Names(blocksName)
	if err != nil {
		return err
	}
	if len(names) > 0 { // a kill may have left the last ones unsynced
		if err := s.readOnlyAfter(s.diskDir.SyncDir(blocksName)); err != nil {
			return err
		}
	}
	for i := range s.shards {
		s.shards[i].counted = true
	}
	for _, n := range names {
		if i, ok := shardOf(n); ok {
			s.shards[i].made, s.shards[i].counted = true, false
		}
	}
	var erased []eggs.BlockID
	s.journal, err = openJournal(s.diskDir, func(r record) {
		if r.kind == kindErased {
			erased = append(erased, r.id)
		}
		_ = s.marks.note(r, 2*maxTombstones) // the limit is for new ones
	})
	if err := s.readOnlyAfter(err); err != nil { // the erases before any damage still count
		return err
	}
	slices.SortFunc(erased, func(a, b eggs.BlockID) int { return cmp.Compare(listKey(a), listKey(b)) }) // fewer seeks
	if err = s.replay(erased); errors.Is(err, eggs.NoSpace) {
		err = s.replay(erased) // the other unlinks may have freed space
	}
	if s.serving(true) != nil {
		return nil
	}
	return s.readOnlyAfter(err)
}

// replay repeats the unlinks of the journal, all of them even if one fails, and returns the first error.
func (s *service) replay(erased []eggs.BlockID) (first error) {
	for _, id := range erased {
		first = cmp.Or(first, s.segments.Replay(id), s.removeFile(id))
		if s.shards[id.Shard()].made { // an earlier unlink may not be durable
			s.unlinked[id.Shard()] = true
		}
	}
	return first
}

func shardOf(name string) (eggs.ShardID, bool) {
	for i := range eggs.Shards {
		if dirOf(eggs.ShardID(i)) == blocksName+"/"+name {
			return eggs.ShardID(i), true
		}
	}
	return 0, false
}

// serving fails with Kind BadDisk if the disk is not served or, for a write, takes none.
func (s *service) serving(write bool) error {
	s.mu.Lock()
	err := s.gone
	if err == nil && write {
		err = s.readOnly
	}
	s.mu.Unlock()
	if err == nil {
		return nil
	}
	return &eggs.Error{Op: "blockd.Disk", Kind: eggs.BadDisk, Err: err, Disks: []eggs.DiskID{s.id}}
}

// checkPresent stops serving the disk if it is no longer there, and returns the error of the check. Kind Busy means
// that the process lacks descriptors or memory for the moment, which says nothing about the disk.
func (s *service) checkPresent() error {
	err := s.diskDir.Check()
	if err != nil && eggs.KindOf(err) != eggs.Busy {
		s.setGone(err)
	}
	return err
}

// checkDevice is checkPresent after an I/O error. The file system of an unplugged drive may stay mounted, and answer
// from the page cache. Its blocks would then count as damaged, and the disk as read-only until a restart.
func (s *service) checkDevice() error {
	s.diskDir.UncacheIdentity()
	return s.checkPresent()
}

func (s *service) setGone(err error) {
	s.mu.Lock()
	first := s.gone == nil
	if first {
		s.gone = err
		close(s.ended)
		s.spaceless.Store(true)
	}
	s.mu.Unlock()
	level := "error"
	if err == errReleased {
		level = "info"
	}
	if first {
		s.report(level, "disk "+s.name()+" is not served: "+err.Error())
	}
}

func (s *service) setReadOnly(err error) {
	s.mu.Lock()
	first := s.readOnly == nil
	if first {
		s.readOnly = err
		s.probe.doubted.Store(true)
		s.spaceless.Store(true)
	}
	s.mu.Unlock()
	if first {
		s.report("error", "disk "+s.name()+" takes no more writes: "+err.Error())
	}
}

func (s *service) name() string {
	if s.id == 0 {
		return s.config.Path
	}
	return s.id.String() + " at " + s.config.Path
}

// noteError records an error that a healthy disk would not give, and returns the
// error for the client. A full disk is healthy.
func (s *service) noteError(err error) error {
	switch eggs.KindOf(err) {
	case eggs.NoSpace:
		return &eggs.Error{Op: "blockd.Disk", Err: err, Disks: []eggs.DiskID{s.id}}
	case eggs.Busy, eggs.Unavailable:
		return err
	case eggs.IO:
		s.setReadOnly(err)
	}
	_ = s.checkDevice()
	return &eggs.Error{Op: "blockd.Disk", Kind: eggs.BadDisk, Err: err, Disks: []eggs.DiskID{s.id}}
}

// maxSilence is how long a disk may be silent before it gets no new blocks.
const maxSilence = 2 * time.Second

// blockCount returns the number of blocks, in files and in segments.
func (s *service) blockCount() uint64 {
	n := uint64(max(s.blocks.Load(), 0))
	if s.segments != nil {
		n += uint64(max(s.segments.Blocks(), 0))
	}
	return n
}

// status returns the disk's state. It returns in time even when the disk hangs.
func (s *service) status(stall time.Duration) *wire.DiskStatus {
	st := &wire.DiskStatus{
		Id: uint64(s.id), Path: s.config.Path, Class: uint32(s.config.Class),
		Node: uint64(s.node), Blocks: s.blockCount(), Device: s.config.Device,
	}
	loading := false
	if s.duplicate.Load() {
		st.Id = 0
	}
	var space disk.Space
	var silent, readsHung, hung time.Duration
	if s.serving(false) == nil {
		loading = s.segments.Loading()
		space, silent = s.probeDisk(probeTimeout)
		activity := s.diskDir.Activity()
		silent = min(silent, activity.Silence) // otherwise the probe only waits its turn
		readsHung, hung = s.hang.times(activity)
		st.HungNs, st.Seeks = int64(hung), s.seeks.Load()
		st.LostBlocks = s.segments.Losses.Pending()
		st.Corrupting = s.bad.corrupting.Load()
	}
	s.mu.Lock()
	err := s.gone
	if err == nil {
		if !s.spaceless.Load() {
			share := s.volume.share(space)
			st.Capacity, st.Free, st.NoInodes = share.Capacity, share.Free, space.NoInodes
			st.Headroom = headroom(st.Capacity, st.Blocks)
		}
		st.Opened, st.BadBlocks = s.opened.UnixNano(), s.bad.requests.Load()
		if scrubber := s.scrubber.Load(); scrubber != nil {
			st.Scrub = scrubber.Status()
			st.BadBlocks += scrubber.Stats().Bad
		}
		if errors.Is(s.readOnly, syscall.EROFS) { // which file met that is of no interest
			st.ReadOnly = syscall.EROFS.Error()
		} else if s.readOnly != nil {
			st.ReadOnly = s.readOnly.Error()
		}
	}
	s.mu.Unlock()
	if err == nil && (silent > stall || readsHung > lostAfter) {
		err = errors.New(hangCause(max(silent, readsHung)))
	}
	// A disk that is slow to answer can still be read; new blocks go elsewhere long before it is given up.
	st.Writable = err == nil && st.ReadOnly == "" && silent < maxSilence && hung == 0 && !loading
	if err != nil {
		st.Error = err.Error()
	}
	return st
}

func (s *service) close() {
	if s.segments != nil {
		s.segments.Close(s.serving(true) == nil)
	}
	if s.journal != nil {
		s.journal.close()
	}
	if s.diskDir != nil {
		s.diskDir.Close()
	}
}
