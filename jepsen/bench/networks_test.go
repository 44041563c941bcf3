package main

import (
	"errors"
	"strings"
	"testing"
	"time"

	"eggsfs/internal/testing/require"
)

// TestLinkTable: systems stand side by side, and a cell shows a missed target or a failure.
func TestLinkTable(t *testing.T) {
	e := &env{rep: &Report{}}
	job := linkJob{"read", "read", "read", randomFiles("f", 1, 1_000_000)}
	for i, err := range []error{nil, nil, errors.New("no\nspace")} {
		linkRun{contender: e.contenders()[i], e: e, shape: farLink}.report(job, time.Second, 1_050_000, err)
	}
	e.rep.arrange()
	e.rep.evaluate(networkTargets())
	var out strings.Builder
	e.rep.markdown(&out)
	const want = `
## A client's link: 10 Mbit/s, queue 50 ms, round trip 40 ms

| | plain TCP | EggsFS | SeaweedFS |
|---|---|---|---|
| read: share | 0.8 | 0.8 **missed**: ≥ 0.85 | failed: no space |
| read: wire | 1.05 | 1.05 | failed: no space |

1 targets met, 1 missed; 2 measurements failed.
`
	if out.String() != want {
		t.Errorf("got:%s\nwant:%s", &out, want)
	}
}

// TestPlainTCP: a read counts only if it delivers the bytes that were written.
func TestPlainTCP(t *testing.T) {
	ctx := t.Context()
	s, err := new(env).plainTCP(ctx)
	require.NoError(t, err)
	defer s.end()
	files := randomFiles("f", 2, 2*columnStride)
	for want, file := range map[string]item{
		"missing":     files[1],
		"other bytes": {path: files[0].path, content: files[1].content},
	} {
		c, err := s.connect()
		require.NoError(t, err)
		require.NoError(t, errors.Join(c.write(ctx, files[0]), c.read(ctx, files[0]), c.readColumn(ctx, files[0])))
		if err := c.read(ctx, file); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
		c.close()
	}
}

// TestChooseNetworks: the part column writes its own file, and names of other suites are refused.
func TestChooseNetworks(t *testing.T) {
	e := &env{short: true}
	require.NoError(t, e.chooseNetworks("column", ""))
	if jobs := e.linkJobs(nearLink); len(jobs) != 2 || jobs[0].verb != "write" || jobs[1].verb != "column" {
		t.Errorf("%d jobs, want a write and a column read", len(jobs))
	}
	if e.chooseNetworks("idle", "") == nil || e.chooseNetworks("", "juicefs") == nil {
		t.Error("a name of another suite is accepted")
	}
}
