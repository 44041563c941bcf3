package main

import (
	"os"
	"strings"
	"testing"
	"time"

	"eggsfs/internal/testing/require"
)

func TestMain(m *testing.M) {
	if subprocess(os.Args[1:]) != nil { // started by a test
		os.Exit(run(os.Args[1:]))
	}
	os.Exit(m.Run())
}

// TestShared: each phase gets a row. Two mounts that don't see each other's files get a rate only for their creates.
func TestShared(t *testing.T) {
	mount := func() system { return system{name: "plain", dir: t.TempDir(), pids: func() []int { return nil }} }
	one, apart := mount(), mount()
	require.NoError(t, os.Mkdir(apart.dir+"/shared", 0o755))
	for failure, mounts := range map[string][2]system{"": {one, one}, "no such file": {mount(), apart}} {
		e := &env{rep: &Report{}, short: true, begin: time.Now()}
		require.NoError(t, e.sharedOn(t.Context(), "p", mounts))
		for _, phase := range sharedPhases {
			row, fails := e.rep.find("plain.shared."+phase.action), failure != "" && phase.action != "create"
			if fails && !strings.Contains(row.Failed, failure) || !fails && (row.Failed != "" || row.Values[0] <= 0) {
				t.Errorf("%s: %+v", phase.action, row)
			}
		}
	}
	if left, err := os.ReadDir(one.dir + "/shared"); err != nil || len(left) > 0 {
		t.Errorf("left: %v, %v", left, err)
	}
}
