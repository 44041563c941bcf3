package raftshard

import (
	"eggsfs/eggs"
	"eggsfs/internal/raft/statestore"
	"eggsfs/wire"
)

// checkJoins rejects a request whose JoinFile verbs could bypass a snapshot policy. As with Reject, that is an error
// and not a reply.
//
// JoinFile moves content into a file under construction, which no policy protects: Scrap or its deadline destroys it.
// So the same request must link that file in the same directory, or the directory must keep nothing. Only its own
// policy counts, since a shard does not know what a directory inherits. The S3 gateway sets one on each upload.
//
// The leader checks this, and not Apply, because replicas of earlier releases would apply the entry.
func (p *preparation) checkJoins() error {
	allowed := uint64(0) // the directory that passed last; a request usually names only one
	for i, v := range p.req.Verbs {
		j := v.GetJoinFile()
		if j == nil || j.Dir == allowed || linksJoined(p.req.Verbs[i+1:], j) {
			continue
		}
		if p.checkKeepsNothing(p.view.reader(), j) != nil {
			view, err := p.fresh() // a new leader may not have applied the policy yet
			if err != nil {
				return err
			}
			err = p.checkKeepsNothing(view, j)
			view.Close()
			if err != nil {
				return &eggs.Error{Op: "raftshard.JoinFile", Err: err}
			}
		}
		allowed = j.Dir
	}
	return nil
}

// linksJoined reports whether the verbs that follow a JoinFile link its file in the same directory. A link that follows
// another version does not count, since the collector thins out such versions.
func linksJoined(rest []*wire.Verb, j *wire.JoinFile) bool {
	for _, v := range rest {
		if j.File == 0 && v.GetConstruct() != nil {
			return false // from here on, 0 names another file
		}
		if l := v.GetLinkFile(); l != nil && l.File == j.File {
			return l.Dir == j.Dir && l.Follows == 0
		}
	}
	return false
}

// checkKeepsNothing fails unless the directory of a JoinFile has a snapshot policy of its own that keeps nothing.
func (p *preparation) checkKeepsNothing(r statestore.Reader, j *wire.JoinFile) error {
	dir := eggs.InodeID(j.Dir)
	d, ok := load[DirectoryRecord](r, key1(tableDirectory, dir))
	if !ok || !p.sees(d.Volume) {
		return fail(eggs.NotExist, dir, "", "")
	}
	own, err := policies(dir, d.Policies)
	if err != nil {
		return err
	}
	if s := own.Snapshot; s == nil || s.KeepForNs != 0 || s.KeepVersions != 0 {
		return fail(eggs.Permission, dir, j.Name, "a client key must link the joined file in the same request and "+
			"directory, unless the directory's own snapshot policy keeps nothing")
	}
	return nil
}
