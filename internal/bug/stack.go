package bug

import (
	"context"
	"runtime"
	"runtime/pprof"
	"slices"
	"strconv"
	"strings"
)

const (
	module    = "eggsfs/"
	catchFunc = module + "internal/bug.(*Log).Catch"

	// store calls the state machines back, so only a bug in itself is one in shared code.
	store = module + "internal/raft/statestore."

	maxFrames = 256 // a deeper panic ends the process
	samples   = 4   // of a goroutine that may loop, and be in shared code only at times
)

// shared is the code whose memory and locks all groups of a node use.
var shared = []string{
	"github.com/cockroachdb/pebble", "github.com/hashicorp/", module + "client.", module + "gossip.",
	module + "internal/client/", module + "internal/node", module + "internal/raft/raftgroup.(*Group)",
	module + "internal/raft/raftlog.", module + "internal/model/lease.(*Streams)",
}

// stack has the names of functions, the innermost first.
type stack []string

// panicking returns the stack of the caller's panic.
func panicking() (s stack) {
	var pcs [maxFrames]uintptr
	frames := runtime.CallersFrames(pcs[:runtime.Callers(0, pcs[:])])
	for more := true; more; {
		var f runtime.Frame
		f, more = frames.Next()
		s = append(s, f.Function)
	}
	return s[slices.Index(s, "runtime.gopanic")+1:]
}

// contained describes a bug at the top of the stack. It returns nil if shared code lies between that and Catch.
func (s stack) contained() *Error {
	e := &Error{}
	for i, f := range s {
		switch {
		case f == catchFunc:
			e.stack = s[:i]
			return e
		case slices.ContainsFunc(shared, func(prefix string) bool { return strings.HasPrefix(f, prefix) }):
			return nil
		case e.Func != "" || !strings.HasPrefix(f, module) || strings.HasPrefix(f, module+"internal/bug.(*Log)"):
		case strings.HasPrefix(f, store):
			return nil
		default:
			e.Func = strings.TrimPrefix(f, module)
		}
	}
	return nil
}

// Label names the calling goroutine for Hung.
func Label(name string) {
	pprof.SetGoroutineLabels(pprof.WithLabels(context.Background(), pprof.Labels("job", name)))
}

// Hung is for a labelled goroutine whose call of Catch does not return. It records that as a bug, unless the goroutine
// is in shared code, where it may wait for a disk.
func (l *Log) Hung(label string) *Error {
	if l == nil {
		return nil
	}
	for range samples {
		s, trace := labelled(label)
		if e := s.contained(); e != nil {
			e.Hung = true
			l.count(e)
			l.write(e.Func+" does not return", trace)
			return e
		}
		runtime.Gosched()
	}
	return nil
}

// labelled returns the stack of the goroutine that has a label, and is within Catch.
func labelled(label string) (s stack, trace string) {
	var profile strings.Builder
	_ = pprof.Lookup("goroutine").WriteTo(&profile, 1)
	for trace := range strings.SplitSeq(profile.String(), "\n\n") {
		if !strings.Contains(trace, strconv.Quote(label)) || !strings.Contains(trace, catchFunc) {
			continue
		}
		for line := range strings.Lines(trace) { // a frame is "# ADDRESS FUNCTION+OFFSET FILE:LINE"
			if f := strings.Fields(line); len(f) >= 4 && f[0] == "#" && strings.HasPrefix(f[1], "0x") {
				name, _, _ := strings.Cut(f[2], "+0x")
				s = append(s, name)
			}
		}
		return s, trace
	}
	return nil, ""
}
