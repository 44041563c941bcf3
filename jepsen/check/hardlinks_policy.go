package check

import (
	"slices"
	"time"
)

// policyDelay is how long a mount may use a policy that it has cached, plus a second.
const policyDelay = int64(6 * time.Second)

// InChangeableDir reports whether a name of HardLinks is in a directory with changeable files: one with an odd number.
func InChangeableDir(name string) bool { return len(name) > 1 && name[1] == '/' && name[0]%2 == 1 }

// mayHavePolicy reports whether the file's oldest name may have been in a directory with a policy between two times.
func (f *linkedFile) mayHavePolicy(changeable bool, from, to int64) bool {
	return slices.ContainsFunc(f.names, func(n *linkName) bool {
		outranks := func(l *hardLink) bool { return l.from < n.link.begun && l.until > min(to, n.gone) }
		return n.changeable == changeable && n.begun <= to && n.gone >= from && !slices.ContainsFunc(f.links, outranks)
	})
}

func (op *linkOp) isRefusedAppend() bool { return op.Op == "append" && op.Kind == "EROFS" }

// checkPolicies checks that the oldest name of a file decides whether it can be appended to, through any name.
func (h *linkHistory) checkPolicies(check string) Verdict {
	decided := 0
	for _, op := range h.ops {
		accepted := op.Op == "append" && op.done() != never
		if !accepted && !op.isRefusedAppend() {
			continue
		}
		since := op.Begin - policyDelay
		mayHaveEmptied := func(w *linkOp) bool { return w.writes() && w.Op != "append" && w.done() == never }
		switch {
		case op.file.mayHavePolicy(accepted, since, op.End):
		case !accepted:
			return bad(check, op.excerpt(), "the oldest name of %s is changeable, and an append got EROFS", op.Name)
		case !slices.ContainsFunc(op.file.ops, mayHaveEmptied): // an empty file may be filled
			return bad(check, op.excerpt(), "the oldest name of %s is write-once, and it was appended to", op.Name)
		}
		if InChangeableDir(op.Name) != accepted && !op.file.mayHavePolicy(!accepted, since, op.End) {
			decided++
		}
	}
	return good(check, "the oldest name has decided %d appends through a name with another policy", decided)
}
