package wire

import (
	"testing"

	"eggsfs/eggs"
)

// TestCommonVersion: two peers speak the newest version that both know, and a peer without a common version gets an
// error. A binary and the next are never without one, or no cluster could be upgraded while it works.
func TestCommonVersion(t *testing.T) {
	hello := func(least, most uint32) *Hello { return &Hello{MinVersion: least, MaxVersion: most} }
	for _, row := range []struct {
		mine, theirs *Hello
		want         uint32
	}{
		{hello(2, 3), hello(2, 3), 3},
		{hello(2, 3), hello(3, 4), 3},
		{hello(2, 3), hello(1, 2), 2},
		{hello(2, 3), hello(4, 5), 0},
		{hello(1, 1), hello(1, 2), 1},
	} {
		if a, b := row.mine.Common(row.theirs), row.theirs.Common(row.mine); a != row.want || b != row.want {
			t.Errorf("%v and %v speak %d and %d, want %d", row.mine, row.theirs, a, b, row.want)
		}
	}
	mine, next := NewHello(0, 0, ""), hello(MaxVersion, MaxVersion+1)
	if mine.Common(next) != MaxVersion || checkHello(mine, next) != nil {
		t.Errorf("%v does not speak with the next version", mine)
	}
}

// TestVersionOfCluster: a node's binary knows the cluster's version, and until that is known it writes what
// every binary understands that may be a member.
func TestVersionOfCluster(t *testing.T) {
	for _, row := range []struct {
		cluster, least, most uint32
		want                 eggs.Kind
	}{
		{0, 1, 1, eggs.Other},
		{3, 2, 3, eggs.Other},
		{2, 2, 3, eggs.Other},
		{4, 2, 3, eggs.Version},
		{1, 2, 3, eggs.Version},
	} {
		if err := CheckCluster(row.cluster, row.least, row.most); eggs.KindOf(err) != row.want {
			t.Errorf("%+v: %v", row, err)
		}
	}
	defer func(least, most uint32) { MinVersion, MaxVersion = least, most }(MinVersion, MaxVersion)
	MinVersion, MaxVersion = 2, 3
	for cluster, want := range map[uint32]uint32{0: 2, 2: 2, 3: 3, 4: 3} {
		if got := Writes(cluster); got != want {
			t.Errorf("in a cluster of version %d entries are written in %d, want %d", cluster, got, want)
		}
	}
	for version, want := range map[uint32]eggs.Kind{1: eggs.Other, 3: eggs.Other, 4: eggs.Version} {
		if err := CheckEntry(version); eggs.KindOf(err) != want {
			t.Errorf("an entry of version %d: %v", version, err)
		}
	}
}
