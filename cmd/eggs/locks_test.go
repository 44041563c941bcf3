package main

import (
	"encoding/json"
	"fmt"
	"math"
	"strings"
	"testing"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
)

// TestLocksAndEvict: the locks of a client that has the delegation are listed too, by any path that leads to them.
func TestLocksAndEvict(t *testing.T) {
	w := memcluster.New(t, memcluster.Config{})
	c, key := w.ClientWith(client.Options{Lease: true}), keyFile(t, w)
	run := func(want int, line string) string {
		t.Helper()
		code, out := runCommand(t, append(strings.Fields(line), "--cluster", w.Nodes[0].Addr, "--key-file", key))
		if code != want {
			t.Fatalf("eggs %s: exit code %d, want %d; it printed\n%s", line, code, want, out)
		}
		return out
	}
	held := func(path string) (list []string) {
		var r struct {
			Held []struct {
				Client, Path, Kind, Mode string
				LockerPID                uint32 `json:"locker_pid"`
			}
		}
		require.NoError(t, json.Unmarshal([]byte(run(cli.ExitOK, "locks -o json "+path)), &r))
		for _, x := range r.Held {
			if x.Client == c.ID().String() {
				list = append(list, fmt.Sprint(x.Path, " ", x.Kind, " ", x.Mode, " ", x.LockerPID))
			}
		}
		return list
	}
	run(cli.ExitOK, "mkdir /d /d2")
	run(cli.ExitOK, "ln -s d /link")
	dir, err := c.Walk(t.Context(), "/d")
	require.NoError(t, err)
	for name, kind := range map[string]client.LockKind{"L": client.Flock, "db": client.Fcntl} {
		r := client.LockRange{End: math.MaxInt64, Write: kind == client.Flock, PID: 7, UID: 1201, HasUID: true}
		_, err := c.SetLocks(t.Context(), dir.ID, name, kind, []client.LockRange{r})
		require.NoError(t, err)
	}
	for path, want := range map[string]string{
		"": "[/d/L flock write 7 /d/db fcntl read 7]", "/link/db": "[/d/db fcntl read 7]", "/d2": "[]",
	} {
		if got := fmt.Sprint(held(path)); got != want {
			t.Errorf("eggs locks %s: %s, want %s", path, got, want)
		}
	}
	if out := run(cli.ExitOK, "locks /d/L"); !strings.Contains(out, " 1201  7 ") {
		t.Errorf("locks does not name user and process:\n%s", out)
	}
	run(cli.ExitNotFound, "locks /no/x")
	run(cli.ExitNotFound, "evict nobody")
	if out := run(cli.ExitOK, "evict -o json "+c.ID().String()[:12]); !strings.Contains(out, `"directories": 1`) {
		t.Errorf("evict printed %s", out)
	}
	if got := held(""); got != nil {
		t.Errorf("after the eviction: %v", got)
	}
}
