package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/maintenance/clusterfacts"
	"eggsfs/internal/node/datadir"
	"eggsfs/internal/node/placer"
	"eggsfs/internal/progress"
	"eggsfs/wire"
)

// dropCheckTime is how long the coordinator and the leaders may take to confirm that replicas can be deleted.
const dropCheckTime = 4 * time.Second

// hostGroups starts or drops replicas here, durably, for one caller at a time. Other requests go on meanwhile: a
// replica may take seconds to close when other nodes do not answer.
func (n *Node) hostGroups(ctx context.Context, r *wire.HostGroup) error {
	select {
	case n.replicas.changing <- struct{}{}:
		defer func() { <-n.replicas.changing }()
	case <-ctx.Done():
		return &eggs.Error{Op: "node.HostGroup", Kind: eggs.Busy, Err: ctx.Err()}
	}
	var add, drop []int
	var err error
	facts := n.router.Facts()
	_ = n.dir.Update(func(id *datadir.Identity) bool {
		add, drop, err = toHost(id, r, facts)
		return false // rememberGroups writes it
	})
	if err != nil {
		return err
	}
	drop, resume, refused := n.releasable(ctx, drop)
	defer resume()
	gone := make([]int, 0, len(drop))
	for _, g := range drop {
		if err = n.replicas.drop(eggs.GroupID(g)); err != nil && eggs.KindOf(err) != eggs.NotExist {
			break
		}
		gone, err = append(gone, g), nil
	}
	if err = errors.Join(err, n.rememberGroups(add, gone)); err != nil {
		return err
	}
	return errors.Join(refused, n.addGroups(add))
}

// toHost returns the replicas that a request starts and drops. It refuses late requests: a drop that was decided before
// the replica was last hosted, and a start that would give a voter an empty replica and so erase its votes. It
// notes in id the version at which each replica is hosted.
func toHost(id *datadir.Identity, r *wire.HostGroup, facts *wire.Facts) (add, drop []int, err error) {
	if id.Hosted == nil {
		id.Hosted = map[int]uint64{}
	}
	for _, g := range r.Groups {
		g := int(g)
		held, record := slices.Contains(id.Groups, g), clusterfacts.Group(facts, uint32(g))
		switch {
		case g >= eggs.Groups:
			text := fmt.Sprintf("group %d: there are %d", g, eggs.Groups)
			return nil, nil, eggs.E("node.HostGroup", eggs.Invalid, text)
		case r.Drop && r.Version <= id.Hosted[g]:
			return nil, nil, &eggs.Error{
				Op: "node.HostGroup", Name: "group " + eggs.GroupID(g).String(), Kind: eggs.Stale,
				Err: fmt.Errorf("a drop decided at version %d, hosted at %d", r.Version, id.Hosted[g]),
			}
		case !r.Drop && !held && record.GetVersion() > r.Version && slices.Contains(record.Voters, uint64(id.NodeID())):
			return nil, nil, &eggs.Error{
				Op: "node.HostGroup", Name: "group " + eggs.GroupID(g).String(), Kind: eggs.Stale,
				Err: fmt.Errorf("a start decided at version %d, recorded as a voter at %d", r.Version, record.Version),
			}
		case r.Drop && held && !slices.Contains(drop, g):
			drop = append(drop, g)
		case !r.Drop:
			if !held && !slices.Contains(add, g) {
				add = append(add, g)
			}
			id.Hosted[g] = max(id.Hosted[g], r.Version)
		}
	}
	return add, drop, nil
}

// rememberGroups writes into node.json which replicas this node has.
func (n *Node) rememberGroups(add, gone []int) error {
	return n.dir.Update(func(id *datadir.Identity) bool {
		id.Groups = slices.Concat(id.Groups, add)
		id.Groups = slices.DeleteFunc(id.Groups, func(g int) bool { return slices.Contains(gone, g) })
		slices.Sort(id.Groups)
		return true
	})
}

// releasable returns those of the groups whose replica this node may delete, and an error for the others. A request to
// drop can arrive arbitrarily late, so the node relies on two current answers instead: neither the coordinator's record
// nor the group's leader may name it as a member.
//
// The replicas that it returns are suspended, so they can't rejoin before they are deleted. The caller calls resume.
func (n *Node) releasable(ctx context.Context, groups []int) (free []int, resume func(), refused error) {
	var resumes []func()
	resume = func() {
		for _, r := range resumes {
			r()
		}
	}
	if len(groups) == 0 {
		return nil, resume, nil
	}
	ctx, cancel := progress.WithTimeout(ctx, dropCheckTime)
	defer cancel()
	facts, err := n.queryFacts(ctx)
	if err != nil {
		return nil, resume, &eggs.Error{Op: "node.DropReplica", Name: "the coordinator's records", Err: err}
	}
	suspended := map[int]func(){}
	for _, g := range groups {
		switch here, err := n.replicas.Group(eggs.GroupID(g)), placer.CheckUnrecorded(uint64(n.id), facts, uint32(g)); {
		case err != nil:
			refused = err
		case here == nil: // an earlier call dropped it, and failed before it wrote node.json
			free = append(free, g)
		default:
			suspended[g] = here.Suspend()
		}
	}
	leaders := placer.AskLeaders(ctx, n.callNode, n.replicas.leadersOf(suspended))
	for g, resumeOne := range suspended {
		replica := n.replicas.Group(eggs.GroupID(g)).Status()
		if err := placer.CheckRemoved(uint64(n.id), replica, leaders[uint32(g)]); err != nil {
			resumeOne()
			refused = err
			continue
		}
		free, resumes = append(free, g), append(resumes, resumeOne)
	}
	return free, resume, refused
}
