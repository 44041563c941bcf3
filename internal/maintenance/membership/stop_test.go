package membership

import (
	"strings"
	"testing"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/health"
	"eggsfs/internal/maintenance/repair"
	"eggsfs/wire"
)

// threeNodes returns a healthy cluster of nodes 1 to 3 with two disks each. Node 1 leads all groups.
func threeNodes() *View {
	v := &View{
		Facts: &wire.Facts{}, status: &client.ClusterStatus{Routes: &wire.Routes{}},
		served: map[uint64]*wire.DiskStatus{},
	}
	voters := []uint64{1, 2, 3}
	for g := range uint32(eggs.Groups) {
		v.Facts.Groups = append(v.Facts.Groups, &wire.PutReplicas{Group: g, Voters: voters})
	}
	for _, id := range voters {
		n, state := &wire.NodeStatus{Id: id, Ready: true, Protocol: wire.MaxVersion}, "follower"
		if id == 1 {
			state = "leader"
		}
		for g := range uint32(eggs.Groups) {
			n.Groups = append(n.Groups, &wire.GroupStatus{Group: g, State: state, Leader: 1, Voters: voters})
		}
		for _, d := range []uint64{10 * id, 10*id + 1} {
			v.served[d] = &wire.DiskStatus{Id: d}
			v.status.Routes.Disks = append(v.status.Routes.Disks,
				&wire.RouteDisk{Id: d, Node: id, Writable: true, Free: 1 << 30})
		}
		v.status.Nodes = append(v.status.Nodes, n)
	}
	return v
}

// TestMajoritiesWithout: only a voter that could acknowledge a write now counts towards a majority.
func TestMajoritiesWithout(t *testing.T) {
	for _, x := range []struct {
		name   string
		change func(*View)
		stop   []uint64
		want   Verdict
	}{
		{"one of three", func(*View) {}, []uint64{1}, OK},
		{"two of three", func(*View) {}, []uint64{2, 3}, Refused},
		{"another is down", func(v *View) { v.status.Nodes = v.status.Nodes[:2] }, []uint64{2}, Refused},
		{"it is the one that is down", func(v *View) { v.status.Nodes = v.status.Nodes[:2] }, []uint64{3}, OK},
		{"another is starting", func(v *View) { v.status.Nodes[2].Ready = false }, []uint64{2}, Refused},
		{"another lacks a replica", func(v *View) {
			v.status.Nodes[2].Groups = v.status.Nodes[2].Groups[1:]
		}, []uint64{2}, Refused},
		{"a leader has a fourth voter that is down", func(v *View) {
			v.status.Nodes[0].Groups[7].Voters = []uint64{1, 2, 3, 4}
		}, []uint64{2}, Refused},
		{"no leader answers", func(v *View) { v.status.Nodes = v.status.Nodes[1:] }, []uint64{1}, Unknown},
	} {
		v := threeNodes()
		x.change(v)
		if got, detail := v.majoritiesWithout(x.stop, false); got != x.want {
			t.Errorf("%s: %s (%s), want %s", x.name, got, detail, x.want)
		}
	}
}

// TestWritesWithout: narrower spans are acceptable, and failing writes are not.
func TestWritesWithout(t *testing.T) {
	for _, x := range []struct {
		class  eggs.SpanClass
		want   Verdict
		detail string
	}{
		{eggs.SpanClass{Parity: eggs.Parity{D: 2, P: 1}}, OK, "full width"},
		{eggs.SpanClass{Parity: eggs.Parity{D: 4, P: 2}}, OK, "as 2+2 instead of 4+2"},
		{eggs.SpanClass{Parity: eggs.Parity{D: 1, P: 1}, Class: eggs.ClassFlash}, Refused, "0 disks"},
	} {
		v := threeNodes()
		for _, d := range v.status.Routes.Disks[:2] {
			d.Class = uint32(eggs.ClassFlash)
		}
		got, detail := v.writesWithout([]uint64{1}, eggs.SpanPolicy{x.class})
		if got != x.want || !strings.Contains(detail, x.detail) {
			t.Errorf("%+v: %s (%s), want %s (%s)", x.class, got, detail, x.want, x.detail)
		}
	}
}

// TestJudgeFiles: counts that may be too low never allow a stop.
func TestJudgeFiles(t *testing.T) {
	one := repair.Tally{Files: 1}
	for _, x := range []struct {
		cost repair.OutageCost
		want Verdict
	}{
		{repair.OutageCost{Degraded: one}, OK},
		{repair.OutageCost{Unverified: 1}, Unknown},
		{repair.OutageCost{Unreadable: one, Unverified: 1}, Refused},
	} {
		r := &StopReport{}
		got, detail := judgeFiles(x.cost)
		r.add("files", got, detail)
		r.add("writes", OK, "")
		if r.Verdict != x.want || r.OK != (x.want == OK) {
			t.Errorf("%+v: %+v, want %s", x.cost, r, x.want)
		}
	}
}

// TestClassWarnings: ok-to-stop read only the root's policy, and had no objection to stopping the only node with flash.
func TestClassWarnings(t *testing.T) {
	v := threeNodes()
	for i, d := range v.status.Routes.Disks {
		if d.Class = uint32(eggs.ClassHDD); i < 2 {
			d.Class = uint32(eggs.ClassFlash)
		}
	}
	if got := v.classWarnings([]uint64{1}); len(got) != 1 || !strings.HasPrefix(got[0], "0 of 2 writable flash disks") {
		t.Errorf("without the only node with flash: %q", got)
	}
	if got := v.classWarnings([]uint64{2}); got != nil {
		t.Errorf("without one of two nodes with hard disks: %q", got)
	}
}

// TestDamagedNodeIsNoVoter: with another node stopped, each read of the damaged place would stop the cluster.
func TestDamagedNodeIsNoVoter(t *testing.T) {
	v := threeNodes()
	v.status.Nodes[0].Problems = []*wire.Problem{{Code: "state-damaged"}}
	for i, want := range []Verdict{OK, Refused} {
		if got, detail := v.majoritiesWithout([]uint64{v.status.Nodes[i].Id}, false); got != want {
			t.Errorf("node %d: %s (%s), want %s", i, got, detail, want)
		}
	}
}

// A group that bugs have taken its majority must not block the upgrade that corrects them. Any other group counts.
func TestStoppedGroups(t *testing.T) {
	stop := func(program string, nodes ...int) *View {
		v := threeNodes()
		for _, i := range nodes {
			v.status.Nodes[i-1].Groups[7].State, v.status.Nodes[i-1].Version = health.StateStopped, program
		}
		v.status.Nodes[0].Version = "corrected"
		return FromStatus(nil, v.status)
	}
	for _, x := range []struct {
		name      string
		view      *View
		node      uint64
		upgrading bool
		want      Verdict
	}{
		{"the majority is lost", stop("", 1, 2), 3, false, OK},
		{"the group needs the node", stop("corrected", 3), 2, false, Refused},
		{"it has the stopped replica", stop("corrected", 3), 3, false, OK},
		{"the probe, with one program", stop("corrected", 3), 2, true, Refused},
		{"the probe, before the last node is upgraded", stop("old", 3), 2, true, OK},
		{"ok-to-stop, at that time", stop("old", 3), 2, false, Refused},
	} {
		if got, detail := x.view.majoritiesWithout([]uint64{x.node}, x.upgrading); got != x.want {
			t.Errorf("%s: %s (%s), want %s", x.name, got, detail, x.want)
		}
	}
}

// A node that has not learnt of a stopped group stays unready, and ok-to-stop kept refusing the next node.
func TestUnreadyBesideStoppedGroup(t *testing.T) {
	for _, x := range []struct {
		name   string
		change func(v *View, unready *wire.NodeStatus)
		votes  bool
	}{
		{"as it is", func(*View, *wire.NodeStatus) {}, true},
		{"a replica is far behind", func(v *View, _ *wire.NodeStatus) { v.status.Nodes[0].Groups[9].Committed = 1e6 }, false},
		{"its data directory is stalled", func(_ *View, n *wire.NodeStatus) { n.DataStalled = true }, false},
		{"no group is stopped", func(v *View, _ *wire.NodeStatus) { v.stopped = nil }, false},
	} {
		v := threeNodes()
		v.status.Nodes[2].Ready, v.stopped = false, []eggs.GroupID{7}
		x.change(v, v.status.Nodes[2])
		if got, detail := v.majoritiesWithout([]uint64{2}, false); (got == OK) != x.votes {
			t.Errorf("%s: %s (%s)", x.name, got, detail)
		}
	}
}

// Two nodes would be away together. And beside a group that was about to stop again, the count of files hung.
func TestStopBesideRetries(t *testing.T) {
	v := threeNodes()
	v.status.Nodes[2].RetryDue = 1
	for node, want := range map[uint64]Verdict{2: Unknown, 3: OK} {
		r := &StopReport{}
		r.add("metadata", OK, "")
		r.awaitRestart(imminentRestart(v.status, []uint64{node}))
		if r.Verdict != want || r.Checks[0].Verdict != want || r.OK != (want == OK) {
			t.Errorf("node %d: %+v, want %s", node, r, want)
		}
	}
	v.status.Nodes[0].Groups[7].State = "candidate"
	r, err := v.CheckStop(t.Context(), []uint64{3}, true) // it has no client to ask
	if err != nil || r.OK || !strings.Contains(r.Checks[1].Detail, "not counted") {
		t.Errorf("without a leader: %+v, %v", r, err)
	}
}
