package mutants

import (
	"slices"

	"eggsfs/internal/testing/patch"
)

// Harness are the planted bugs that the fault harness must find.
var Harness = []patch.Patch{
	{
		Name: "ack-early", // a change is acknowledged before it is committed
		Cuts: slices.Concat(
			patch.Replace("internal/raft/raftgroup/pipeline.go",
				"\tif l.takeEarly(a, done) {\n",
				"\tif OFF && len(a.Entries) > 0 {\n\t\treturn f, l.presume(f)\n\t}\n\tif l.takeEarly(a, done) {\n"),
			patch.Replace("internal/raft/raftgroup/pipeline.go",
				"func (l *pipeline) reserve(f *pipelinedAppend) error {\n",
				presume+"func (l *pipeline) reserve(f *pipelinedAppend) error {\n"),
		),
	},
	{
		Name: "stale-read", // a leader answers reads without asking whether it still is one
		Cuts: slices.Concat(
			patch.Replace("internal/raft/raftgroup/leadership.go", "if g.noQuorum.Load() {",
				"if g.noQuorum.Load() && !(op == opRead && OFF) {"),
			patch.Replace("internal/raft/raftgroup/read.go", "if len(m.voters) > 1 || !m.votes {",
				"if (len(m.voters) > 1 || !m.votes) && !OFF {"),
		),
	},
	{
		Name: "skip-sync", // the log is not synced before an entry counts as stored
		Cuts: patch.Replace("internal/raft/raftlog/journal.go", "if j.noSync {\n\t\treturn nil\n\t}\n\tfor {",
			"if j.noSync || OFF {\n\t\treturn nil\n\t}\n\tfor {"),
	},
	forgetReply,
	publishFlush,
	dropLock,
	{
		Name: "no-block-crc", // a client takes a block's bytes without checking them
		Cuts: slices.Concat(
			patch.Replace("internal/client/blockio/block.go", "erasure.CheckPages(table, part); bad >= 0 {",
				"erasure.CheckPages(table, part); bad >= 0 && !OFF {"),
			patch.Replace("internal/client/blockio/span_read.go", "sr.checksum() != sr.span.CRC {",
				"sr.checksum() != sr.span.CRC && !OFF {"),
		),
	},
	hastyAnswer, hastySync,
	stalePages,
	lostAppend,
}

// presume counts an append as stored once it was sent. A follower that lacks what came before has refused it, and
// hears the truth with the next one.
const presume = `var missed sync.Map // transports whose follower lacks an entry

func (l *pipeline) presume(f *pipelinedAppend) error {
	if _, ok := missed.LoadAndDelete(l.t); ok {
		f.finish(errNoAnswer)
		return nil
	}
	*f.resp = raft.AppendEntriesResponse{
		RPCHeader: l.p.name.header, Term: f.args.Term, Success: true,
		LastLog: f.args.Entries[len(f.args.Entries)-1].Index,
	}
	err := l.t.send(l.p, f.args, func(b []byte, err error) {
		var x raft.AppendEntriesResponse
		if err != nil || parseAppended(b, &l.p.name, &x) != nil || !x.Success {
			missed.Store(l.t, true)
		}
	})
	if err != nil {
		missed.Store(l.t, true)
	}
	f.finish(nil)
	return nil
}

`
