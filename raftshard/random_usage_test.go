package raftshard

import (
	"pgregory.net/rapid"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// report sends usage reports, unreliably: any earlier report may come now, once more, or never.
func (w *randomShard) report() {
	w.reports = append(w.reports, w.unreported()...)
	if d, ok := pick(w, "report", w.reports); ok {
		w.sendReport(d, rapid.Bool().Draw(w.t, "told"))
	}
	w.sums = append(w.sums, w.listUsage().Retained...)
	if sum, ok := pick(w, "sum", w.sums); ok {
		w.expect("report a sum", w.do(sumVerbs(sum)[:rapid.IntRange(1, 2).Draw(w.t, "verbs")]...), eggs.Other)
	}
}

func (w *randomShard) unreported() []*wire.ChangedDir { return w.listUsage().GetDirs() }

func (w *randomShard) listUsage() *wire.ChangedDirs {
	return w.query(&wire.ShardQuery{
		Query: &wire.ShardQuery_ListUsage{ListUsage: &wire.ListUsage{}},
	}).GetListUsage()
}

// sendReport reports a directory, and may say that its parent knows now.
func (w *randomShard) sendReport(d *wire.ChangedDir, told bool) {
	w.expect("report", w.do(&wire.Verb{Verb: &wire.Verb_ReportUsage{
		ReportUsage: &wire.ReportUsage{Dir: d.Owner, Child: d.Id, Usage: d.Usage},
	}}), eggs.Other)
	if told {
		w.expect("reported", w.do(&wire.Verb{Verb: &wire.Verb_UsageReported{
			UsageReported: &wire.UsageReported{Dir: d.Id, Stamp: d.Usage.Stamp},
		}}), eggs.Other)
	}
}

// checkUsage reports until there is nothing to report. Then each directory has what the model counts.
func (w *randomShard) checkUsage() {
	for round := 0; ; round++ {
		list := w.unreported()
		if len(list) == 0 {
			break
		}
		if round > len(w.dirs) {
			w.t.Fatalf("%d directories are reported forever", len(list))
		}
		for _, d := range list {
			w.sendReport(d, true)
		}
	}
	for _, dir := range w.dirs {
		got := w.query(&wire.ShardQuery{Query: &wire.ShardQuery_Stat{
			Stat: &wire.Stat{Ids: []uint64{dir}},
		}}).GetStat().Attrs[0].Usage
		if want := w.walk(dir); usageOf(got) != want {
			w.t.Fatalf("directory %x says that it has %v; there is %v", dir, usageOf(got), want)
		}
	}
}

func (w *randomShard) walk(dir uint64) (u usage) {
	for _, e := range w.edges[dir] {
		if eggs.InodeID(e.target).IsDir() {
			u = u.plus(usage{dirs: 1}).plus(w.walk(e.target))
		} else {
			u = u.plus(usage{files: 1, bytes: w.size(e.target)})
		}
	}
	return u
}

// checkRetained reports all sums. The top directory then counts the old versions of the model, also those from before
// the cluster's version rose, less what joined files share with their parts.
func (w *randomShard) checkRetained() {
	if !w.risen {
		return
	}
	for l := w.listUsage(); l.Scan || len(l.Retained) > 0; l = w.listUsage() {
		w.expect("scan", w.do(scanVerb), eggs.Other)
		for _, sum := range l.Retained {
			w.expect("report a sum", w.do(sumVerbs(sum)...), eggs.Other)
		}
	}
	view := w.g.mem.View()
	defer view.Close()
	var least, most uint64
	for _, v := range w.past {
		if f, _ := load[FileRecord](view, key1(tableFile, v.Target)); v.Owned {
			most += w.size(v.Target)
			least += w.size(v.Target) * bit(!f.isShared())
		}
	}
	if got := attrOf(view, eggs.InodeID(w.dirs[0])).Usage.GetRetained(); got < least || got > most {
		w.t.Fatalf("%d bytes count as retained; there are %d to %d", got, least, most)
	}
}
