package mounts

import (
	"fmt"
	"io"
	"path"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// fileJob is what a program does with each file of a burst.
type fileJob struct {
	name   string
	exists bool // before the burst
	run    func(p *process, name string)
}

var fileJobs = []fileJob{
	{"O_TRUNC", false, func(p *process, name string) { p.put(name, createOver, "new") }},
	{"O_EXCL", false, func(p *process, name string) { p.put(name, createNew, "new") }},
	{"mkstemp and rename", false, func(p *process, name string) {
		p.put(name+".tmp", unix.O_RDWR|unix.O_CREAT|unix.O_EXCL, "new")
		p.ok(p.rename(name+".tmp", name, 0))
	}},
	{"overwrite", true, func(p *process, name string) { p.put(name, createOver, "new") }},
	{"append", true, func(p *process, name string) { p.put(name, unix.O_WRONLY|unix.O_APPEND, "new") }},
	{"move", true, func(p *process, name string) {
		p.ok(p.rename(name, path.Join(otherDirLike(name), path.Base(name)), 0))
	}},
	{"link", true, func(p *process, name string) { p.ok(p.link(name, name+".link")) }},
}

// requests counts what mounts have sent.
type requests struct{ commits, queries int }

func (r requests) minus(x requests) requests {
	return requests{r.commits - x.commits, r.queries - x.queries}
}

func (s *scenario) requests() requests {
	count := s.cluster.Count
	return requests{count(wire.MethodShard) + count(wire.MethodCdc), count(wire.MethodShardQuery)}
}

// burst returns the requests that the only mount sends for a job on n files, until it is idle again.
func (s *scenario) burst(job fileJob, n int) requests {
	data := "old"
	if job.name == "append" && !isChangeable(s.top) {
		data = "" // a write-once file with content refuses it
	}
	names := make([]string, n)
	for i := range names {
		names[i] = s.newName(s.top, "file")
		if job.exists {
			s.makeFile(names[i], data)
		}
	}
	time.Sleep(idleTime)
	before := s.requests()
	s.onEachMount(func(p *process) {
		for _, name := range names {
			job.run(p, name)
		}
	})
	time.Sleep(idleTime)
	return s.requests().minus(before)
}

// TestRequestsOfLeases checks that write leases cost no request for each file, if a mount is alone in its directory.
func TestRequestsOfLeases(t *testing.T) {
	needs.Time(t)
	const (
		files    = 64
		perBurst = 8 // for the registration, its heartbeats, and batches of write-behind that are cut differently
	)
	for _, top := range []string{writeOnceDir, changeableDir} {
		for _, writeBehind := range []bool{false, true} {
			for _, job := range fileJobs {
				t.Run(fmt.Sprintf("%s/write-behind=%t/%s", path.Base(top), writeBehind, job.name), func(t *testing.T) {
					sent := map[protocol]requests{}
					for _, p := range protocols {
						bubble.Run(t, func(t *testing.T) {
							s := newScenario(t, 1, p, io.Discard)
							s.top, s.machines = top, []*machine{s.boot(writeBehind)}
							sent[p] = s.burst(job, files)
							require.NoError(t, s.end())
						})
					}
					t.Logf("%d files: %+v", files, sent)
					if more := sent[withLeases].minus(sent[withoutLeases]); max(more.commits, more.queries) > perBurst {
						t.Errorf("leases add %+v, want at most %d of each", more, perBurst)
					}
				})
			}
		}
	}
}
