package snapshotcmd

import (
	"context"
	"errors"
	"path"

	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/treesync"
)

// maxPolicyRows bounds the differences in the JSON of `eggs snapshot restore`. Standard error has all.
const maxPolicyRows = 10_000

// policyRow is a tag that has changed since the snapshot.
type policyRow struct {
	cli.PathField
	Present  string `json:"present"` // before the restore
	Snapshot string `json:"snapshot"`
	Restored bool   `json:"restored"`
}

// notePolicy reports a difference at an absolute path. One that stays is shown even with --quiet.
func (r *snapshotRestore) notePolicy(d treesync.PolicyDifference) {
	switch p := cli.Quoted(d.Path); {
	case !d.Restored:
		r.o.Warn("%s: the policy %s stays; the snapshot has %s", p, d.Present, d.Snapshot)
	case r.dryRun:
		r.o.Say("%s: the policy %s would be reset to %s", p, d.Present, d.Snapshot)
	default:
		r.o.Say("%s: the policy %s is reset to %s", p, d.Present, d.Snapshot)
	}
	if len(r.result.Policies) < maxPolicyRows {
		row := policyRow{cli.FieldOf(d.Path), d.Present.String(), d.Snapshot.String(), d.Restored}
		r.result.Policies = append(r.result.Policies, row)
	}
}

// noteInheritedPolicies reports the changed tags of the directories from which the restored path inherits. A restore
// does not change these directories.
func (r *snapshotRestore) noteInheritedPolicies(ctx context.Context, at *livePlace) error {
	if at.path == "/" || at.present != nil && at.present.IsVolume() {
		return nil
	}
	for dir, p := at.dir, at.dirPath; dir != 0; p = path.Dir(p) {
		is, err := r.c.Stat(ctx, dir)
		if err != nil {
			return cli.ErrorAt(p, err)
		}
		was, err := r.source.View.Stat(ctx, dir)
		if err != nil && !errors.Is(err, eggs.NotExist) { // a newer directory has had no tags
			return cli.ErrorAt(p, err)
		}
		for _, d := range treesync.ComparePolicies(p, is.Policies, was.Policies) {
			r.notePolicy(d)
		}
		if is.IsVolume() {
			break
		}
		dir = is.Owner
	}
	return nil
}
