package raftshard

import (
	"testing"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// TestProtocol13Logs is TestProtocol7Logs for protocol 13. The files of the resulting state then get hard links.
//
// The binary of commit f8aa0a38 wrote the checksums. The entries are random verbs on names, versions, object locks and
// shared spans, mixed with the verbs and fields of protocol 14 and with ids of anchors, which that binary does not
// know. The file is never regenerated.
func TestProtocol13Logs(t *testing.T) {
	eachLog(t, "testdata/protocol13.log.gz", func(t *testing.T, log string) {
		shard, mem := eggs.Root.Shard(), replayLog(t, log)
		g := &soloGroup{mem: mem, machine: NewMachine(shard, nil)}
		mem.Reopen(g.machine)
		x := &linkShard{bench: &bench{g: g, shard: shard}, t: t, dir: uint64(eggs.Root)}
		x.s = New(Config{Shard: shard, Group: g, Machine: g.machine})
		x.session = x.want(succeeds, &wire.Verb{Verb: &wire.Verb_OpenSession{OpenSession: &wire.OpenSession{}}}).
			Results[0].GetSessionOpened().Session
		linked := 0
		for _, e := range x.list(&wire.ReadDir{Attrs: true}) {
			if e.ObjectLock != nil || e.Attr == nil {
				continue
			}
			text, _ := x.text(e.Target, 0, 0)
			first := x.anchor(e.Name)
			second := x.addLink(e.Name+" again", first)
			x.want(succeeds, unlinkVerb(x.dir, e.Name), dropVerb(first), forgetVerb(first))
			x.wantFile(first.Id, text, 0)
			x.wantFile(second.Id, text, 1)
			linked++
		}
		if linked == 0 {
			t.Error("the log has left no file to link")
		}
	})
}
