package membership

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/display"
	"eggsfs/internal/model/safety"
	"eggsfs/wire"
)

// minRedundantNodes is the size of the smallest cluster that keeps a majority without any one of its nodes.
const minRedundantNodes = 3

// MissingRedundancy returns why CheckStop might not allow the stop of some node, or "" if it would allow that of any
// one. It uses the counts in the nodes' reports, so its cost does not grow with the number of files.
//
// It returns "" for a cluster that is too small ever to allow a stop, since waiting would not help.
func (v *View) MissingRedundancy(ctx context.Context) string {
	return v.missingRedundancy(func() (eggs.Policies, error) { return v.rootPolicies(ctx) })
}

func (v *View) missingRedundancy(rootPolicies func() (eggs.Policies, error)) string {
	var members []uint64
	for _, n := range v.Facts.GetNodes() {
		if n.Removed {
			continue
		}
		members = append(members, n.Id)
		// The shards may not have noticed yet, and their counts would then be too low.
		if v.responding[n.Id] == nil && !n.Lost {
			advice := fmt.Sprintf("node %s does not answer: start it or, if its data directory is gone, run "+
				"'eggs node remove --lost %[1]s'", display.ShortID(n.Id))
			return safety.WithRemovalWarning(advice, v.Facts, n.Id)
		}
	}
	if len(members) < minRedundantNodes {
		return ""
	}
	for _, id := range members {
		if verdict, detail := v.majoritiesWithout([]uint64{id}, true); verdict != OK {
			return fmt.Sprintf("without node %s, %s", display.ShortID(id), detail)
		}
	}
	if why := cmp.Or(v.filesAtRisk(v.status.Safety), v.uncheckedDisk(nil), imminentRestart(v.status, nil)); why != "" {
		return why
	}
	policies, err := rootPolicies()
	if err != nil {
		return "the root's policy could not be read: " + err.Error()
	}
	for _, id := range members {
		if verdict, detail := v.writesWithout([]uint64{id}, policies.Span); verdict != OK {
			return fmt.Sprintf("without node %s, writes %s", display.ShortID(id), detail)
		}
	}
	return ""
}

// filesAtRisk returns why the stop of a node might make a file unreadable, or "". Files that are unreadable already
// don't count, as in CheckStop.
func (v *View) filesAtRisk(s *wire.Safety) string {
	least := eggs.Shards - len(slices.DeleteFunc(slices.Clone(v.stopped), func(g eggs.GroupID) bool {
		return g == eggs.CDCGroup
	}))
	atRisk, unreadable := s.GetAtRisk().GetFiles(), s.GetLost().GetFiles()+s.GetUnavailable().GetFiles()
	switch {
	case atRisk > unreadable:
		return display.Count(atRisk-unreadable, "file") + " would not survive the loss of a node: see 'eggs status'"
	case int(s.GetShards()) < least || s.GetShards() > eggs.Shards || s.GetIncomplete() > 0:
		return "the files at risk are not counted yet"
	case s.GetReported() > 0:
		return unverifiedText(s.GetReported())
	}
	return ""
}
