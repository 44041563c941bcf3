package whole

import (
	"bytes"
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/cut"
	"eggsfs/internal/maintenance/gc"
	"eggsfs/internal/mount/spool"
	"eggsfs/internal/mount/vfs"
	"eggsfs/internal/testing/memnet"
	"eggsfs/raftshard"
	"eggsfs/wire"
)

// The properties of files in use, as the failures of TestModel and TestYears name them.
const (
	openIsSafe     = "open files are as safe as the status says"
	jobSucceeds    = "a job ends without an error, and with what it has written"
	backupRestores = "a backup restores the files that were in use"
)

const (
	jobTree         = "lab"
	jobRetention    = week
	jobWriteBytes   = eggs.MaxInline + 1000
	uploadSpanBytes = 16 << 10
)

// job is a program on a machine of its own, whose files stay open while things happen to the cluster. It draws nothing
// from the run's random numbers.
type job struct {
	*model
	mount  *writingMount
	source *rand.ChaCha8
	rounds int

	stream, log, table *jobFile // write-once; appended to; changed in place
	journal            *jobFile // write-once, and published by each fsync(2)

	upload   *jobFile // through the client library
	uploader client.Writer
}

type jobFile struct {
	dir    eggs.InodeID
	name   string
	flags  uint32
	node   eggs.InodeID
	handle *vfs.Handle
	data   []byte
}

// makeJobTree makes a directory with the policies of the installation guide and a quota, and a write-once one in it.
// Small spans get the layout of large ones.
func (m *model) makeJobTree() {
	home, err := m.client.Mkdir(m.ctx, eggs.Root, jobTree, client.CreateOptions{Mode: 0o755})
	m.must(err)
	m.must(m.client.SetPolicy(m.ctx, home.ID, &wire.Policies{
		Files:    &wire.FilesPolicy{Changeable: true},
		Snapshot: &wire.SnapshotPolicy{KeepForNs: int64(jobRetention)},
		Quota:    &wire.QuotaPolicy{MaxBytes: 32 << 20},
		Span:     &wire.SpanPolicy{Classes: []*wire.SpanClass{{MaxSize: largeSpanBytes, D: 4, P: 2}}},
	}, 0))
	raw, err := m.client.Mkdir(m.ctx, home.ID, "raw", client.CreateOptions{Mode: 0o755})
	m.must(err)
	m.must(m.client.SetPolicy(m.ctx, raw.ID, &wire.Policies{Files: &wire.FilesPolicy{}}, 0))
}

func (m *model) startJob() {
	j := &job{model: m, source: rand.NewChaCha8([32]byte{byte(m.clients)})}
	j.mount = m.newMount(client.Config{Timeout: client.NoTimeout},
		&spool.Limits{FileMemory: 2 * jobWriteBytes, TotalMemory: 1 << 30, SpillDir: m.dir, SpillMax: 1 << 30})
	m.note("a job starts on %s", j.mount.name)
	home, raw := m.lookUpOn(j.mount, "/"+jobTree), m.lookUpOn(j.mount, "/"+jobTree+"/raw")
	j.stream = j.create(raw, "stream", os.O_WRONLY)
	j.journal = j.create(raw, "journal", os.O_WRONLY)
	j.log = j.create(home, "log", os.O_WRONLY|os.O_APPEND)
	j.table = j.create(home, "table", os.O_RDWR)
	j.write(j.table, 0, 2*jobWriteBytes)
	j.startUpload()
	j.work()
	m.job = j
}

func (j *job) create(dir eggs.InodeID, name string, flags int) *jobFile {
	f, fs := &jobFile{dir: dir, name: name + "-" + j.mount.name, flags: uint32(flags)}, j.mount.fs
	e, h, err := fs.Create(fs.Context(), writerProcess, dir, f.name, uint32(flags|os.O_CREATE), 0o644)
	j.succeeds("create", f, err)
	f.node, f.handle = e.ID, h
	return f
}

func (j *job) succeeds(call string, f *jobFile, err error) {
	j.t.Helper()
	if err != nil {
		j.holds(jobSucceeds, fmt.Errorf("%s of %s: %w", call, f.name, err))
	}
}

// change gives a file's expected content n new bytes at an offset, and returns them.
func (j *job) change(f *jobFile, at, n int) []byte {
	f.data = append(f.data, make([]byte, max(0, at+n-len(f.data)))...)
	_, _ = j.source.Read(f.data[at : at+n])
	return f.data[at : at+n]
}

func (j *job) write(f *jobFile, at, n int) {
	j.succeeds("write", f, f.handle.Write(writerProcess, j.change(f, at, n), int64(at), f.flags, false))
}

// appendToStream ends with a checkpoint, by another program's fsync(2). The writer's own would publish the stream.
func (j *job) appendToStream(n int) {
	j.write(j.stream, len(j.stream.data), n)
	fs := j.mount.fs
	reader, err := fs.Open(fs.Context(), vfs.Caller{}, j.stream.node, uint32(os.O_RDONLY))
	j.succeeds("open", j.stream, err)
	defer reader.Release()
	j.succeeds("fsync", j.stream, reader.Fsync())
}

// commit publishes a version of the table and of the journal by fsync(2), and one of the log by writeback.
func (j *job) commit() {
	j.rounds++
	j.write(j.table, j.rounds%2*jobWriteBytes/2, jobWriteBytes)
	j.succeeds("fsync", j.table, j.table.handle.Fsync())
	j.write(j.journal, len(j.journal.data), jobWriteBytes/4)
	j.succeeds("fsync", j.journal, j.journal.handle.Fsync())
	j.write(j.log, len(j.log.data), jobWriteBytes/4)
	j.mount.fs.Poll()
}

// work gives each file new blocks.
func (j *job) work() {
	j.continueUpload()
	j.appendToStream(jobWriteBytes)
	j.commit()
}

func (j *job) startUpload() {
	j.upload = &jobFile{dir: j.stream.dir, name: "upload-" + j.mount.name}
	var err error
	j.uploader, err = j.mount.client.Create(j.ctx, j.upload.dir, j.upload.name,
		client.CreateOptions{Mode: 0o644, MaxSpan: uploadSpanBytes})
	j.succeeds("create", j.upload, err)
	j.continueUpload()
}

func (j *job) continueUpload() {
	_, err := j.uploader.Write(j.change(j.upload, len(j.upload.data), uploadSpanBytes))
	j.succeeds("write", j.upload, err)
}

func (j *job) endUpload() {
	_, err := j.uploader.Close(j.ctx)
	j.succeeds("close", j.upload, err)
	j.holds(jobSucceeds, j.compare(*j.upload))
}

// end closes the files, checks them and deletes them.
func (j *job) end() {
	j.note("the job ends")
	j.endUpload()
	for _, f := range []*jobFile{j.stream, j.journal, j.log, j.table} {
		j.succeeds("close", f, f.handle.Flush(writerProcess, 0))
		f.handle.Release()
		j.holds(jobSucceeds, j.compare(*f))
	}
	j.mount.fs.Close()
	j.must(j.mount.client.Close())
	for _, f := range []*jobFile{j.stream, j.journal, j.log, j.table, j.upload} {
		j.must(j.client.Unlink(j.ctx, f.dir, f.name, 0))
	}
	j.model.job = nil
}

// compare returns an error unless the published files have their expected content.
func (m *model) compare(files ...jobFile) error {
	for _, f := range files {
		a, err := m.client.Lookup(m.ctx, f.dir, f.name)
		if err != nil {
			return err
		}
		got, err := readFile(m.ctx, m.client, a.Target)
		if err != nil {
			return fmt.Errorf("%s: %w", f.name, err)
		}
		if !bytes.Equal(got, f.data) {
			return fmt.Errorf("%s has %d bytes that differ from the %d written", f.name, len(got), len(f.data))
		}
	}
	return nil
}

// loseNetwork cuts the job's machine off for longer than a checkpoint lives. Only a mount outlasts that.
func (j *job) loseNetwork() {
	j.note("%s is cut off", j.mount.name)
	set := func(p memnet.Path) {
		for _, s := range j.Servers {
			j.Net.Set(s.host.IP, j.mount.name, p)
			j.Net.Set(j.mount.name, s.host.IP, p)
		}
	}
	j.endUpload()
	j.write(j.stream, len(j.stream.data), 100)
	j.write(j.table, 0, 100)
	set(memnet.Path{Cut: true})
	time.Sleep(130 * time.Second) // its checkpoints are archived early
	j.collect()
	j.skipClocks(5 * time.Hour)
	j.collect()
	j.Net.Down(j.mount.name)
	set(memnet.Path{})
	j.startUpload()
	j.work()
}

// changeAround commits before and after a backup, so that only the backup can keep its versions from being thinned.
// It returns the files as the backup has them.
func (j *job) changeAround(backUp func()) (saved []jobFile) {
	j.commit()
	j.commit()
	for _, f := range []*jobFile{j.journal, j.log, j.table} {
		saved = append(saved, jobFile{dir: f.dir, name: f.name, data: slices.Clone(f.data)})
	}
	backUp()
	j.commit()
	j.commit()
	return saved
}

// collect is `eggs gc`. The nodes' collectors have pauses that skipped time does not end.
func (m *model) collect() {
	_, err := gc.NewCollector(gc.Config{Client: m.client}).CollectAll(m.ctx)
	m.must(err)
}

// risk returns an error if a span of an open file lacks a block, or would not survive the loss of a node.
func (j *job) risk() error {
	before := j.storedBlocks()
	spans := j.storedSpans()
	after := j.storedBlocks() // blocks may move meanwhile
	for f, some := range spans {
		for _, s := range some {
			what := fmt.Sprintf("%s (%v at %d)", f.name, eggs.InodeID(s.File), s.Offset)
			parity, onNode := len(s.Blocks)-int(s.D), map[*Server]int{}
			for i, b := range s.Blocks {
				d := cmp.Or(before[b], after[b])
				if d == nil {
					return fmt.Errorf("%s lacks its block on disk %s", what, eggs.DiskID(s.Disks[i]))
				}
				onNode[d.server]++
				if parity < 2 || onNode[d.server] > parity {
					return fmt.Errorf("%s has %d+%d, with %d blocks on %s", what, s.D, parity, onNode[d.server], d.server)
				}
			}
		}
	}
	return nil
}

// storedSpans returns the certified spans of the open files.
func (j *job) storedSpans() map[*jobFile][]*wire.SurveySpan {
	spans := map[*jobFile][]*wire.SurveySpan{}
	for _, f := range []*jobFile{j.journal, j.log, j.table} {
		a, err := j.client.Lookup(j.ctx, f.dir, f.name)
		j.must(err)
		for _, s := range j.spansOf(version{id: a.Target, path: f.name}) {
			span := &wire.SurveySpan{File: uint64(a.Target), Offset: uint64(s.Offset), D: uint32(s.Parity.D), Blocks: s.BlockIDs()}
			for _, b := range s.Blocks {
				span.Disks = append(span.Disks, b.Disk)
			}
			spans[f] = append(spans[f], span)
		}
	}
	spans[j.stream] = j.unpublishedSpans(j.stream)
	if len(spans[j.stream]) == 0 || len(spans[j.table]) == 0 {
		j.failf("the stream has %d spans with blocks, and the table %d", len(spans[j.stream]), len(spans[j.table]))
	}
	spans[j.upload] = j.unpublishedSpans(j.upload)
	return spans
}

// unpublishedSpans returns the certified spans of the files under construction that are meant for a name, and of the
// files whose spans they share. It surveys the shard, and so does not depend on what maintenance covers.
func (j *job) unpublishedSpans(f *jobFile) []*wire.SurveySpan {
	transient, _, _, err := j.client.ListTransient(j.ctx, f.dir.Shard(), 0, 1000, false)
	j.must(err)
	q := &wire.SurveyGroup{Group: uint32(f.dir.Shard()), Parts: raftshard.SurveyBlocks}
	live, held := map[uint64]bool{}, map[uint64]bool{}
	for _, t := range transient {
		live[uint64(t.ID)] = t.Name == f.name && !t.Expired
		q.Find = append(q.Find, uint64(t.ID))
	}
	var spans []*wire.SurveySpan
	j.must(cut.SurveyNow(j.ctx, j.client, q, func() { spans = nil }, func(part *wire.Survey) error {
		spans = append(spans, part.Spans...)
		for i, holder := range part.Holders {
			held[holder] = held[holder] || live[part.Sharers[i]]
		}
		return nil
	}))
	return slices.DeleteFunc(spans, func(s *wire.SurveySpan) bool {
		needed := live[s.File] || held[s.File]
		return s.Unfinished || !needed
	})
}
