package gc

import (
	"fmt"
	"slices"
	"strings"
	"sync"

	"eggsfs/eggs"
	"eggsfs/internal/display"
)

// Report says what was collected, and what had to be left.
type Report struct {
	Versions    int `json:"versions"`        // old versions and deletion markers of names
	Directories int `json:"directories"`     // removed directories
	Files       int `json:"files"`           // files without a name
	Spans       int `json:"spans"`           // spans of blocks
	Blocks      int `json:"blocks"`          // blocks erased
	Links       int `json:"links,omitempty"` // hard links whose removal was finished
	// Deferred counts the blocks that silent or failing disks will erase when they work again.
	Deferred int `json:"deferred_blocks,omitempty"`

	Failed int  `json:"failed"`           // steps
	Locked bool `json:"locked,omitempty"` // object locks kept versions from being purged
	// Retained says that named snapshots kept versions or directories from being purged.
	Retained bool     `json:"retained,omitempty"`
	Reasons  []string `json:"reasons"` // of these, in words, without repetition
}

// maxReasons bounds a report: a person reads it.
const maxReasons = 20

// Any reports whether anything was collected.
func (r Report) Any() bool { return r.Versions+r.Directories+r.Files+r.Spans+r.Blocks+r.Links > 0 }

// String is the report in words.
func (r Report) String() string {
	s := fmt.Sprintf("collected %s, %s, %s and %s", display.Count(r.Versions, "old version"),
		display.Count(r.Directories, "directory"), display.Count(r.Files, "file"), display.Count(r.Blocks, "block"))
	if r.Links > 0 {
		s += "; finished the removal of " + display.Count(r.Links, "hard link")
	}
	if r.Deferred > 0 {
		s += "; silent or failing disks will erase " + display.Count(r.Deferred, "block") + " when they work again"
	}
	if r.Failed > 0 {
		s += "; " + display.Count(r.Failed, "step") + " failed"
	}
	if len(r.Reasons) > 0 {
		s += ": " + strings.Join(r.Reasons, "; ")
	}
	return s
}

// Add sums two reports.
func (r *Report) Add(o Report) {
	r.Versions += o.Versions
	r.Directories += o.Directories
	r.Files += o.Files
	r.Spans += o.Spans
	r.Blocks += o.Blocks
	r.Links += o.Links
	r.Deferred += o.Deferred
	r.Failed += o.Failed
	r.Locked, r.Retained = r.Locked || o.Locked, r.Retained || o.Retained
	for _, why := range o.Reasons {
		r.reason(why)
	}
}

// follow adds the report of the next round over the same things: only its failures remain.
func (r *Report) follow(next Report) {
	r.Failed = 0
	r.Add(next)
}

// err is nil unless the collection had to leave something.
func (r Report) err(op string) error {
	switch {
	case r.Failed > 0:
		return eggs.E(op, eggs.Unavailable, r.String())
	case r.Locked || r.Retained:
		return eggs.E(op, eggs.Permission, r.String())
	}
	return nil
}

func (r *Report) reason(why string) {
	if len(r.Reasons) < maxReasons && !slices.Contains(r.Reasons, why) {
		r.Reasons = append(r.Reasons, why)
	}
}

// tally is a Report that many goroutines add to.
type tally struct {
	failedDisks sync.Map // by id: when it last failed erases

	mu sync.Mutex
	r  Report
}

func (t *tally) add(f func(r *Report)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	f(&t.r)
}

func (t *tally) report() Report {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.r
}

// check notes the result of a step. It is not a failure if another collector has done the step, or a client has
// changed the object.
func (t *tally) check(err error) {
	if k := eggs.KindOf(err); err == nil || refused(err) || k == eggs.Canceled || k == eggs.NotEmpty {
		return
	}
	t.fail(err)
}

func (t *tally) fail(err error) {
	t.add(func(r *Report) {
		r.Failed++
		r.reason(err.Error())
	})
}
