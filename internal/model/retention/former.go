package retention

import (
	"time"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// Former is a snapshot policy that a file with hard links has had. It retains the versions that were replaced until
// it ended.
type Former struct {
	Policy eggs.SnapshotPolicy
	Ended  eggs.Time
}

// ResolveFormer returns the former policies of an anchor. policyIn returns the present policy of a directory.
func ResolveFormer(
	listed []*wire.FormerPolicy, policyIn func(dir eggs.InodeID) (eggs.Policies, error),
) (all []Former, err error) {
	for _, f := range listed {
		p := PolicyOf(f.Snapshot)
		if f.Dir != 0 {
			in, err := policyIn(eggs.InodeID(f.Dir))
			switch {
			case eggs.KindOf(err) == eggs.NotExist: // a directory that has been collected retains nothing
				continue
			case err != nil:
				return nil, err
			}
			p = in.Snapshot
		}
		all = append(all, Former{p, eggs.Time(f.Until)})
	}
	return all, nil
}

// PolicyAt returns the policy for a version that was replaced at a time.
func PolicyAt(present eggs.SnapshotPolicy, former []Former, replaced eggs.Time) eggs.SnapshotPolicy {
	for _, f := range former {
		if replaced <= f.Ended {
			present = Longer(present, f.Policy)
		}
	}
	return present
}

// Longer returns a policy that keeps what either keeps.
func Longer(a, b eggs.SnapshotPolicy) eggs.SnapshotPolicy {
	return eggs.SnapshotPolicy{KeepFor: max(a.KeepFor, b.KeepFor), KeepVersions: max(a.KeepVersions, b.KeepVersions)}
}

// PolicyOf converts a tag, which may be nil.
func PolicyOf(tag *wire.SnapshotPolicy) eggs.SnapshotPolicy {
	return eggs.SnapshotPolicy{KeepFor: time.Duration(tag.GetKeepForNs()), KeepVersions: tag.GetKeepVersions()}
}
