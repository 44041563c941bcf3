package mounts

import (
	"errors"
	"fmt"
	"slices"

	"golang.org/x/sys/unix"

	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

const (
	jobDays   = 6  // less than the retention, so that the budget erases the inputs
	jobPeriod = 15 // days from the start of one job to that of the next
	jobHost   = "10.0.1.1"
)

// job runs for days on a mount of its own. Its inputs lose their names as soon as it has opened them.
type job struct {
	inputs  []jobInput
	unmount func()
	*kernel
}

type jobInput struct {
	*descriptor
	path, data string
	content    *storedContent
}

// runJob starts a job, has it read its inputs each day, and ends it after jobDays.
func (h *home) runJob(round int) {
	switch day := h.day%jobPeriod - 2; {
	case round != 0 || day < 0 || day > jobDays:
	case day == 0:
		h.startJob()
	case day < jobDays:
		h.readInputs()
	default:
		h.readInputs()
		h.endJob()
	}
}

// startJob opens a changeable and a write-once input. One is then deleted and the other replaced, in turns.
func (h *home) startJob() {
	writeOnce := &wire.Policies{Files: &wire.FilesPolicy{}}
	require.NoError(h.t, h.admin.SetPolicy(h.t.Context(), h.parent("once/input"), writeOnce, 0))
	h.job = &job{}
	h.job.kernel, h.job.unmount = h.mount(jobHost, false)
	for i, p := range []string{"data/input", "once/input"} {
		in := jobInput{path: p, data: h.large()}
		h.save(p, in.data)
		h.succeeds("sync", p, h.fs.Sync())
		var err error
		in.descriptor, err = h.job.open(homeProcess, h.parent(p), h.path(p), unix.O_RDONLY)
		h.succeeds("open", p, err)
		in.content = h.files[p]
		in.content.names++ // the disks may hold it until the close
		if (i+h.day/jobPeriod)%2 == 0 {
			h.remove(p)
		} else {
			h.save(p+".tmp", h.random(100))
			h.rename(p+".tmp", p)
		}
		h.job.inputs = append(h.job.inputs, in)
	}
	h.succeeds("sync", "", h.fs.Sync())
	h.job.fs.Poll()
}

func (h *home) readInputs() {
	for _, in := range h.job.inputs {
		if err := in.check(h); err != nil {
			h.holds(jobsReadInputs, fmt.Errorf("%s: %w", h.path(in.path), err))
		}
	}
}

// check asks for the size, and reads the part that is due on this day. No cache has that yet.
func (in jobInput) check(h *home) error {
	a, err := in.handle.GetAttr(h.t.Context())
	if err != nil {
		return err
	}
	p := make([]byte, len(in.data)/jobDays)
	off := h.day % jobDays * len(p)
	n, view, err := in.handle.Read(p, int64(off))
	got := p[:n]
	if view != nil {
		got = slices.Concat(view.Slices...)
		view.Release()
	}
	if err == nil && (a.Size != int64(len(in.data)) || string(got) != in.data[off:][:len(p)]) {
		err = errors.New("it has another content")
	}
	return err
}

// endJob also fails a month whose budget has spared the inputs anyway.
func (h *home) endJob() {
	for _, in := range h.job.inputs {
		a, err := h.admin.Stat(h.t.Context(), in.handle.Published())
		if erased := a.Transient || errors.Is(err, eggs.NotExist); !erased && h.hasBudget {
			h.t.Errorf("on day %d the budget has not erased %s: %v", h.day+1, h.path(in.path), err)
		}
		in.handle.Release()
		in.content.names--
		in.content.ended = h.age()
	}
	h.job.inputs = nil
	h.pause(budgetLag) // with the mount, so that its closes have to free the inputs
	h.stopJob()
}

func (m *month) stopJob() {
	if m.job != nil {
		m.job.unmount()
		m.job = nil
	}
}
