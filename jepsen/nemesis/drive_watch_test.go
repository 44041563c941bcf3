package nemesis

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// reaction is a cluster with a scripted reaction to a fault.
type reaction struct {
	names        string // the path of a disk
	after, takes time.Duration
	fails, ended error
	begin        time.Time
}

func (r reaction) hangs(context.Context) ([]string, error) {
	if r.names == "" || time.Since(r.begin) < r.after {
		return nil, nil
	}
	return []string{"disk 1 (" + r.names + ") hangs"}, nil
}

func (r reaction) write(context.Context) error      { time.Sleep(r.takes); return r.fails }
func (r reaction) change(ctx context.Context) error { return r.write(ctx) }
func (r reaction) running() error                   { return r.ended }

// TestDriveWatch: each wrong reaction fails its check, and an untimed run forgives only delays.
func TestDriveWatch(t *testing.T) {
	const s = time.Second
	slow, stalled := driveWatch.slow, driveWatch.stalled
	hanging := func(w driveWatch, ctx context.Context) (string, error) { return w.hanging(ctx, "/d1") }
	recovered := func(w driveWatch, ctx context.Context) (string, error) { return "", w.recovered(ctx) }
	broken := errors.New("broken")
	for i, c := range []struct {
		check func(driveWatch, context.Context) (string, error)
		reaction
		want string
	}{
		{slow, reaction{takes: 9 * s}, "<nil>"},
		{slow, reaction{names: "/d1", after: 12 * s}, "only slow"},
		{slow, reaction{fails: broken}, "broken"},
		{hanging, reaction{names: "/d1", after: 59 * s, takes: 3 * s}, "<nil>"},
		{hanging, reaction{names: "/d1", after: 61 * s}, "does not name"},
		{hanging, reaction{names: "/d10"}, "another disk"},
		{hanging, reaction{names: "/d1", takes: 4 * s}, "a write took 4s"},
		{hanging, reaction{names: "/d1", fails: broken}, "a write failed"},
		{stalled, reaction{takes: 3 * s}, "<nil>"},
		{stalled, reaction{takes: 4 * s}, "a change took 4s"},
		{stalled, reaction{fails: broken}, "a change failed"},
		{recovered, reaction{}, "<nil>"},
		{recovered, reaction{names: "/d1"}, "still says"},
		{recovered, reaction{ended: broken}, "broken"},
	} {
		for _, timed := range []bool{true, false} {
			if !timed && strings.Contains(c.want, "took") {
				c.want = "<nil>"
			}
			synctest.Test(t, func(t *testing.T) {
				c.begin = time.Now()
				_, err := c.check(driveWatch{c.reaction, timed}, t.Context())
				if !strings.Contains(fmt.Sprint(err), c.want) {
					t.Errorf("case %d, timed %t: got %v, want %s", i, timed, err, c.want)
				}
			})
		}
	}
}
