package adminlog

import (
	"cmp"
	"fmt"
	"path"
	"reflect"
	"strings"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/display"
	"eggsfs/internal/maintenance/membership"
	"eggsfs/internal/model/auth"
	"eggsfs/internal/model/policytags"
	"eggsfs/wire"
)

// change is what a request does. The zero value is nothing administrative.
type change struct {
	text      string
	dir       eggs.InodeID // whose path follows the text; may be 0
	name      string       // in dir; may be empty
	uncertain bool
}

func changef(format string, args ...any) change { return change{text: fmt.Sprintf(format, args...)} }

func (c change) at(dir uint64, name string) change {
	c.dir, c.name = eggs.InodeID(dir), name
	return c
}

// describe returns the text of the event. dirPath is empty if it is not known.
func (c change) describe(dirPath string) string {
	text := c.text
	if c.dir != 0 {
		if dirPath == "" {
			text += " directory"
		}
		text += " " + display.Quote(path.Join(cmp.Or(dirPath, c.dir.String()), c.name))
	}
	if c.uncertain {
		return "outcome unknown: " + text
	}
	return text
}

// changes has a row for each request, verb and operation that may be administrative. TestChangesAreComplete lists all
// others, so whoever adds one must decide.
var changes = index(
	rowOf(setPolicy), rowOf(evict),
	rowOf(makeVolume), rowOf(removeVolume), rowOf(putKey), rowOf(putMirror),
	rowOf(makeSnapshot), rowOf(removeSnapshot), rowOf(holdSnapshot), rowOf(schedule),
	rowOf(putNode), rowOf(removeNode), rowOf(putDisk), rowOf(putCluster),
	rowOf(func(r *wire.AddDisk) change { return changef("added disk %s", display.Quote(r.Path)) }),
	rowOf(func(*wire.ChangeKey) change { return changef("advanced the rotation of the cluster key") }),
	rowOf(func(*wire.EraseLeaked) change { return changef("began to erase leaked blocks") }),
	rowOf(func(r *wire.Notice) change { return change{text: r.Text} }),
)

type row struct {
	of       reflect.Type
	describe func(any) change
}

func rowOf[M any](describe func(M) change) row {
	return row{reflect.TypeFor[M](), func(m any) change { return describe(m.(M)) }}
}

func index(rows ...row) map[reflect.Type]func(any) change {
	byType := map[reflect.Type]func(any) change{}
	for _, r := range rows {
		byType[r.of] = r.describe
	}
	return byType
}

// eachChange calls f for the administrative changes of a request, with the actor that they name. What a mirror repeats
// in its replica is not one.
func eachChange(req wire.Message, f func(change, *wire.Actor)) {
	visit := func(m any, claim *wire.Actor) {
		if describe := changes[reflect.TypeOf(m)]; describe != nil {
			if c := describe(m); c.text != "" {
				f(c, claim)
			}
		}
	}
	switch r := req.(type) {
	case *wire.ShardRequest:
		for _, v := range r.Verbs {
			if r.MirrorToken == 0 {
				visit(v.GetVerb(), v.GetActor())
			}
		}
	case *wire.CdcRequest:
		if r.MirrorToken == 0 || r.GetPutMirror() != nil {
			visit(r.Op, r.Actor)
		}
	default:
		visit(req, nil)
	}
}

func setPolicy(v *wire.Verb_SetPolicy) change {
	tags := policytags.FormatChange(v.SetPolicy.GetPolicies(), v.SetPolicy.GetClear())
	if tags == "" {
		return change{}
	}
	return changef("set policy %s on", tags).at(v.SetPolicy.GetDir(), "")
}

func evict(v *wire.Verb_Evict) change {
	if dir := v.Evict.GetDir(); dir != 0 {
		return changef("evicted client %016x from", v.Evict.Client).at(dir, "")
	}
	return changef("evicted client %016x", v.Evict.GetClient())
}

func makeVolume(op *wire.CdcRequest_Mkdir) change {
	m := op.Mkdir
	if m.GetNewVolume() == nil {
		return change{}
	}
	return changef("created a volume with %s at", policytags.FormatChange(m.NewVolume, 0)).at(m.Dir, m.Name)
}

func removeVolume(op *wire.CdcRequest_Rmdir) change {
	if !op.Rmdir.GetVolume() {
		return change{}
	}
	return changef("removed volume").at(op.Rmdir.Dir, op.Rmdir.Name)
}

func putKey(op *wire.CdcRequest_PutKey) change {
	k := op.PutKey.GetKey()
	name := display.Quote(cmp.Or(k.GetName(), auth.KeyID(k.GetId()).String()))
	switch {
	case op.PutKey.GetRevoke():
		return changef("revoked key %s", name)
	case k.GetVolume() != 0:
		return changef("issued %s key %s for volume", k.Role, name).at(k.Volume, "")
	}
	return changef("issued %s key %s", k.GetRole(), name)
}

func putMirror(op *wire.CdcRequest_PutMirror) change {
	m := op.PutMirror.GetMirror()
	switch op.PutMirror.GetChange() {
	case wire.PutMirror_CREATE:
		return changef("created a mirror of %s at", display.Quote(m.GetSourcePath())).at(m.GetVolume(), "")
	case wire.PutMirror_REMOVE:
		return changef("ended the mirror at").at(m.GetVolume(), "")
	}
	return change{} // the progress of a round
}

func makeSnapshot(op *wire.CdcRequest_MakeSnapshot) change {
	return onSnapshot("created", op.MakeSnapshot.GetName(), op.MakeSnapshot.GetRoot())
}

func removeSnapshot(op *wire.CdcRequest_RemoveSnapshot) change {
	return onSnapshot("removed", op.RemoveSnapshot.GetName(), op.RemoveSnapshot.GetRoot())
}

func holdSnapshot(op *wire.CdcRequest_HoldSnapshot) change {
	h := op.HoldSnapshot
	return onSnapshot(choose(h.GetRelease(), "released", "held"), h.GetName(), h.GetRoot())
}

func onSnapshot(verb, name string, root uint64) change {
	return changef("%s snapshot %s of", verb, display.Quote(name)).at(root, "")
}

func schedule(op *wire.CdcRequest_ScheduleSnapshots) change {
	s := op.ScheduleSnapshots
	if len(s.GetPeriods()) == 0 {
		return changef("removed the snapshot schedule of").at(s.GetRoot(), "")
	}
	var periods []string
	for _, p := range s.Periods {
		periods = append(periods, fmt.Sprintf("%s=%d", p.GetName(), p.GetKeep()))
	}
	return changef("set snapshot schedule %s on", strings.Join(periods, " ")).at(s.Root, "")
}

func putNode(op *wire.CdcRequest_PutNode) change {
	n, mask := op.PutNode.GetNode(), op.PutNode.GetMask()
	id := display.ShortID(n.GetId())
	switch {
	case mask&membership.MaskLost != 0:
		return changef("declared node %s lost", id)
	case mask&membership.MaskDraining != 0:
		return changef("%s draining node %s", choose(n.GetDraining(), "began", "stopped"), id)
	}
	return changef("changed node %s", id)
}

func removeNode(op *wire.CdcRequest_RemoveNode) change {
	return changef("removed node %s", display.ShortID(op.RemoveNode.GetId()))
}

func putDisk(op *wire.CdcRequest_PutDisk) change {
	d, mask := op.PutDisk.GetDisk(), op.PutDisk.GetMask()
	id := display.ShortID(d.GetId())
	switch {
	case mask&membership.MaskRetired != 0:
		return changef("retired disk %s", id)
	case mask&membership.MaskDiskDraining != 0:
		return changef("%s draining disk %s", choose(d.GetDraining(), "began", "stopped"), id)
	case mask&membership.MaskNoWrite != 0:
		return changef("%s writes to disk %s", choose(d.GetNoWrite(), "stopped", "allowed"), id)
	}
	return changef("changed disk %s", id)
}

func putCluster(op *wire.CdcRequest_PutCluster) change {
	c := op.PutCluster
	var settings []string
	if c.GetReplicas() != 0 {
		settings = append(settings, fmt.Sprint("replicas=", c.Replicas))
	}
	if after := time.Duration(c.GetRetireAfterNs()); after != 0 {
		settings = append(settings, "retire-after="+choose(after < 0, "never", display.Duration(after)))
	}
	if c.GetRebalance() != wire.PutCluster_UNSET {
		settings = append(settings, "rebalance="+strings.ToLower(c.Rebalance.String()))
	}
	if len(settings) == 0 { // it only wakes the collectors
		return change{}
	}
	return changef("set %s for the cluster", strings.Join(settings, " "))
}

func choose(condition bool, yes, no string) string {
	if condition {
		return yes
	}
	return no
}
