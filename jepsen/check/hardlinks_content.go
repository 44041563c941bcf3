package check

import (
	"fmt"
	"slices"

	"eggsfs/jepsen/history"
)

// checkContent checks each read of HardLinks against the writes through all names of its file.
func (h *linkHistory) checkContent(check string) Verdict {
	checked := 0
	for _, op := range h.ops {
		if !op.reads() || op.mayBeTorn() {
			continue
		}
		if fault := op.contentFault(); fault != "" {
			return bad(check, op.excerpt(), "%s on mount %d has the records %v: %s", op.Name, op.Other, op.Lines,
				fault)
		}
		checked++
	}
	return good(check, "%d reads: no wrong byte, and no acknowledged write is lost", checked)
}

// mayBeTorn reports whether a read may show a part of a write. Only changeable files do: during the write, or after an
// overwrite has failed.
func (op *linkOp) mayBeTorn() bool {
	partial := op.Damage != "" || len(op.Lines) == 0
	return op.file.mayHavePolicy(true, 0, op.End) && slices.ContainsFunc(op.file.ops, func(w *linkOp) bool {
		switch {
		case !w.writes():
			return false
		case w.Op == "append":
			return w.overlaps(op) && op.Flag && (partial || w.Other == op.Other && w.mayHaveMoved())
		case w.Outcome == history.Unknown && w.Begin < op.End:
			// Later appends may follow a truncation whose write never came.
			return w.overlaps(op) || partial || op.file.writerOf(op.Lines[0]).Op == "append"
		}
		return w.overlaps(op)
	})
}

// mayHaveMoved reports whether an append overlaps another mount's write. Its own mount has then shown it at one offset,
// and later at another.
func (op *linkOp) mayHaveMoved() bool {
	return slices.ContainsFunc(op.file.ops, func(w *linkOp) bool {
		return w.writes() && w.Other != op.Other && w.overlaps(op)
	})
}

// writerOf returns the operation that wrote a record into the file, or an empty one.
func (f *linkedFile) writerOf(record uint64) *linkOp {
	for _, w := range f.ops {
		if w.writes() && slices.Contains(w.Lines, record) {
			return w
		}
	}
	return &linkOp{}
}

// published returns the time from which every mount must show a record or a later overwrite: the acknowledgement of its
// write, or the first read by another mount.
func (f *linkedFile) published(record uint64) int64 {
	w := f.writerOf(record)
	at := w.done()
	for _, r := range f.ops {
		if r.reads() && r.Other != w.Other && slices.Contains(r.Lines, record) {
			at = min(at, r.End)
		}
	}
	return at
}

// contentFault describes what is wrong with the content that a read has returned, if anything.
func (op *linkOp) contentFault() string {
	f := op.file
	if op.Damage != "" {
		return op.Damage
	}
	if len(op.Lines) == 0 {
		return "the file is empty"
	}
	base := f.writerOf(op.Lines[0])
	for i, record := range op.Lines {
		switch w := f.writerOf(record); {
		case !w.writes() || w.Begin > op.End:
			return fmt.Sprintf("nobody has written record %d into this file", record)
		case slices.Index(op.Lines, record) != i:
			return fmt.Sprintf("record %d is there twice", record)
		case i == 0 && (w.Op == "append" || w.Lines[0] != record):
			return "the beginning of the file is lost"
		case w != base && (w.Op != "append" || f.published(record) < base.Begin):
			return fmt.Sprintf("record %d belongs to another version", record)
		}
	}
	since := f.published(op.Lines[0])
	for _, w := range f.ops {
		if !w.writes() || w != base && w.Begin < since {
			continue
		}
		for _, record := range w.Lines {
			if f.published(record) < op.Begin && !slices.Contains(op.Lines, record) {
				return fmt.Sprintf("record %d, written through %s, is lost", record, w.Name)
			}
		}
	}
	return ""
}

// checkModes checks that each read of HardLinks shows the mode of the last chmod through any name.
func (h *linkHistory) checkModes(check string) Verdict {
	chmods := 0
	for _, op := range h.ops {
		if op.Op == "chmod" && op.Outcome == history.OK {
			chmods++
		}
		if op.reads() && !slices.Contains(h.possibleModes(op), op.List[Mode]) {
			return bad(check, op.excerpt(), "%s on mount %d has the mode %o, and should have one of %o", op.Name,
				op.Other, op.List[Mode], h.possibleModes(op))
		}
	}
	return good(check, "%d changes of mode show through all names", chmods)
}

func (h *linkHistory) possibleModes(read *linkOp) []uint64 {
	modes, late := []uint64{CreateMode}, []uint64(nil)
	for _, c := range read.file.ops {
		switch {
		case c.Op != "chmod" || c.Outcome == history.Fail || c.Begin > read.End:
		case c.Outcome == history.Unknown:
			late = append(late, c.Value)
		case c.End < read.Begin && !h.mayBeLate(c, read):
			modes = []uint64{c.Value}
		default:
			modes = append(modes, c.Value)
		}
	}
	return append(modes, late...)
}

// mayBeLate reports whether a read may miss a chmod, because that overlaps a write. The new version gets the mode only
// before the write returns. It may never get it from another mount if the write fails, or either has write-behind.
func (h *linkHistory) mayBeLate(chmod, read *linkOp) bool {
	return slices.ContainsFunc(chmod.file.ops, func(w *linkOp) bool {
		mayMiss := w.Outcome == history.Unknown || h.faults.behind[w.Other] || h.faults.behind[chmod.Other]
		return w.writes() && w.overlaps(chmod) && (w.overlaps(read) || mayMiss && w.Other != chmod.Other)
	})
}
