package mirror

import (
	"context"
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/mirrors"
	"eggsfs/internal/display"
	"eggsfs/internal/maintenance/treesync"
	"eggsfs/wire"
)

// The names of snapshots begin with these.
const (
	roundPrefix   = "mirror-"
	beforeFollow  = "before-follow-"
	beforeResync  = "before-resync-"
	beforeRemoval = "before-removal-"
)

// undoPrefix precedes a round's name in the temporary snapshot of a half-applied tree, so that no reader takes it for a
// round.
const undoPrefix = "undo-"

// restoring is the record's round while the base is being restored. No snapshot can have this name.
const restoring = "(restore)"

// location identifies the source or the replica.
type location struct {
	cluster uint64
	root    eggs.InodeID
}

// pairPrefix returns "mirror-PAIR-", which is the same in both directions.
func pairPrefix(a, b location) string {
	both := []string{fmt.Sprintf("%x/%x", a.cluster, uint64(a.root)), fmt.Sprintf("%x/%x", b.cluster, uint64(b.root))}
	slices.Sort(both)
	sum := sha256.Sum256([]byte(strings.Join(both, " ")))
	return fmt.Sprintf("%s%x-", roundPrefix, sum[:6])
}

// pairPrefixOf returns the pairPrefix in the name of a round. It is "" for "" and for restoring.
func pairPrefixOf(name string) string { return name[:strings.LastIndexByte(name, '-')+1] }

// pairsOf returns the present pairPrefix, and those of the record's rounds. They differ after a cluster was restored
// from a backup or the source was replaced.
func pairsOf(m *wire.Mirror, present string) []string {
	all := []string{present, pairPrefixOf(m.Base), pairPrefixOf(m.Round)}
	return slices.DeleteFunc(all, func(prefix string) bool { return prefix == "" })
}

// isOfPair reports whether a snapshot is a round with one of these prefixes, or one of their temporary snapshots.
func isOfPair(name string, prefixes []string) bool {
	name = strings.TrimPrefix(name, undoPrefix)
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
}

// isRoundName reports whether a name has the form of a round's. A user's "mirror-old" does not, and must not become a
// base: all snapshots with its prefix would be pruned.
var isRoundName = regexp.MustCompile(`^` + roundPrefix + `[0-9a-f]{12}-[0-9a-f]{12}$`).MatchString

func newRoundName(prefix string) string { return fmt.Sprintf("%s%012x", prefix, rand.Uint64()>>16) }

// base is a round's snapshots on both sides. The zero value is no base.
type base struct{ source, replica client.NamedSnapshot }

// treeOf returns the tree of a snapshot. That of the zero value does not exist.
func treeOf(c *client.Client, s client.NamedSnapshot) treesync.Tree {
	if s.Root == 0 {
		return treesync.Tree{}
	}
	return treesync.Tree{View: c.InSnapshot(s), Root: s.Root}
}

func findSnapshot(all []client.NamedSnapshot, match func(client.NamedSnapshot) bool) (client.NamedSnapshot, bool) {
	if i := slices.IndexFunc(all, match); i >= 0 {
		return all[i], true
	}
	return client.NamedSnapshot{}, false
}

// findRecorded returns the source's snapshot that the record names.
func findRecorded(all []client.NamedSnapshot, name string, time int64) (client.NamedSnapshot, bool) {
	return findSnapshot(all, func(s client.NamedSnapshot) bool { return s.Name == name && int64(s.Time) == time })
}

func findReplicaBase(all []client.NamedSnapshot, m *wire.Mirror) (client.NamedSnapshot, bool) {
	return findSnapshot(all, func(s client.NamedSnapshot) bool { return s.Name == m.Base && s.Epoch == m.BaseEpoch })
}

// findSaved returns the snapshot of a kind that the mirror has created since its base.
func findSaved(all []client.NamedSnapshot, m *wire.Mirror, prefix string) (client.NamedSnapshot, bool) {
	return findSnapshot(all, func(s client.NamedSnapshot) bool {
		return strings.HasPrefix(s.Name, prefix) && s.Key == "" && int64(s.Time) >= m.Since && s.Epoch > m.BaseEpoch
	})
}

// remove removes a snapshot unless it is gone.
func remove(ctx context.Context, c *client.Client, s client.NamedSnapshot) error {
	if err := c.RemoveRoutineSnapshot(ctx, s); eggs.KindOf(err) != eggs.NotExist {
		return err
	}
	return nil
}

// prune removes the pair's snapshots that the record does not name, unless they are held. The record must have been
// stored since they were listed. What fails is left to the next round.
func (r *round) prune(ctx context.Context) {
	record := r.record()
	obsolete := func(s client.NamedSnapshot) bool {
		return isOfPair(s.Name, r.pairs) && !s.Held && s.Name != record.Base && s.Name != record.Round
	}
	removed := func(ctx context.Context, c *client.Client, s client.NamedSnapshot) bool {
		err := remove(ctx, c, s)
		if eggs.KindOf(err) == eggs.Permission && !mirrors.IsFenced(err) {
			r.leftovers = append(r.leftovers, s.Name)
			return true
		}
		if err != nil && ctx.Err() == nil {
			r.log.Warn("cannot remove the snapshot of an earlier round yet", "snapshot", s.Name,
				"error", display.ErrorText(err))
		}
		return err == nil
	}
	r.sources = slices.DeleteFunc(r.sources, func(s client.NamedSnapshot) bool {
		return obsolete(s) && removed(ctx, r.cfg.Source, s)
	})
	r.replicas = slices.DeleteFunc(r.replicas, func(s client.NamedSnapshot) bool {
		return obsolete(s) && removed(r.replica.w.Context(ctx), r.cfg.Replica, s)
	})
}

// reportLeftovers names the snapshots that prune may not remove. After a change of direction the former replica has one
// that belongs to its cluster key.
func (r *round) reportLeftovers() {
	logged := r.leftover
	r.leftover, r.report.Leftover = map[string]bool{}, r.leftovers
	for _, name := range r.leftovers {
		if r.leftover[name] = true; !logged[name] {
			r.log.Warn("the source has a snapshot of an earlier round that belongs to another key, and retains space: "+
				"run `eggs snapshot remove DIR NAME` there with the cluster key", "snapshot", name)
		}
	}
}
