package topcmd

import (
	"errors"
	"strings"
	"testing"
	"time"

	"eggsfs/cmd/eggs/internal/clitest"
	"eggsfs/cmd/eggs/internal/ranking"
	"eggsfs/eggs"
	"eggsfs/internal/client/peers"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// loadedCluster has a job on two mounts, one of which has changed its node, and a mount without a report yet.
func loadedCluster(seconds uint64, job, program, host string) ranking.Sample {
	mount := func(id uint64, host string, sequence uint64, rows ...*wire.LoadRow) *wire.ClientConnection {
		return &wire.ClientConnection{
			Address: host + ":1", Process: &wire.Process{Id: id, Host: host, Program: "eggsfuse"}, Since: 1,
			Requests: 10 * seconds,
			Load:     &wire.LoadReport{IntervalNs: 5e9, Sequence: sequence, Rows: rows},
		}
	}
	training := &wire.LoadRow{
		Actor:  &wire.Actor{Uid: new(uint32(1202)), Program: program, Job: job},
		Volume: 9, Ops: 5000, ReadBytes: 5 << 20, BusyNs: 20e9,
	}
	ls := &wire.LoadRow{Actor: &wire.Actor{Uid: new(uint32(0)), Program: "ls"}, Volume: uint64(eggs.Root), Ops: 60}
	fresh := mount(3, "new", 0)
	fresh.Load = nil
	return ranking.Sample{Time: time.Unix(int64(seconds), 0), ByNode: map[eggs.NodeID]*wire.ListClientsReply{
		1: {Connections: []*wire.ClientConnection{
			mount(1, host, 2, training, ls, &wire.LoadRow{Ops: 1}), fresh,
		}},
		2: {Connections: []*wire.ClientConnection{mount(1, host, 1, ls), mount(2, "gpu2", 1, training)}},
	}}
}

func TestTopBy(t *testing.T) {
	for by, want := range map[ranking.By]string{
		ranking.ByJob: `4711 1202 python gpu1 +1 2,000 2.0 MiB 0 B 8
			- 0 ls gpu1 12 0 B 0 B 0
			(others) - - gpu1 0.2 0 B 0 B 0`,
		ranking.ByUser: `1202 4711 python gpu1 +1 2,000 2.0 MiB 0 B 8
			0 - ls gpu1 12 0 B 0 B 0
			(others) - - gpu1 0.2 0 B 0 B 0`,
		ranking.ByVolume: `/ann 4711 1202 gpu1 +1 2,000 2.0 MiB 0 B 8
			/ - 0 gpu1 12 0 B 0 B 0
			(others) - - gpu1 0.2 0 B 0 B 0`,
		ranking.ByClient: `gpu1 eggsfuse - (cluster key) 20 1,012 1.0 MiB 0 B 4
			gpu2 eggsfuse - (cluster key) 10 1,000 1.0 MiB 0 B 4
			new eggsfuse - (cluster key) 10 0 0 B 0 B 0`,
	} {
		table := func(job, program, host, volume string) string {
			r := loadReport{By: by}
			r.Rows = ranking.Rank(by,
				loadedCluster(10, job, program, host), loadedCluster(12, job, program, host))
			volumePathCache{0: "", eggs.Root: "/", 9: volume}.fill(t.Context(), nil, r.Rows)
			var out strings.Builder
			require.NoError(t, r.print(&out))
			return out.String()
		}
		_, got, _ := strings.Cut(table("4711", "python", "gpu1", "/ann"), "\n")
		if strings.Join(strings.Fields(got), " ") != strings.Join(strings.Fields(want), " ") {
			t.Errorf("--by %s printed\n%s\nwant\n%s", by, got, want)
		}
		clitest.CheckEscaped(t, "top --by "+string(by), table(clitest.Hostile, clitest.Hostile, clitest.Hostile, clitest.Hostile))
	}
}

// TestTopByWithSilentNodes: a cluster whose nodes do not answer does not look idle.
func TestTopByWithSilentNodes(t *testing.T) {
	listed := peers.Connections{Unanswered: map[eggs.NodeID]error{1: eggs.Unavailable}}
	if _, err := loadSampleOf(listed); !errors.Is(err, eggs.Unavailable) {
		t.Errorf("without an answer: %v", err)
	}
	listed.ByNode = map[eggs.NodeID]*wire.ListClientsReply{2: {}}
	if s, err := loadSampleOf(listed); err != nil || len(s.unanswered) != 1 {
		t.Errorf("with one answer: missing nodes %v, %v", s.unanswered, err)
	}
}

func TestTopByJobSeparatesUsersOfUnit(t *testing.T) {
	for job, want := range map[string]int{"4711": 3, "cron.service": 4} {
		later := loadedCluster(12, job, "python", "gpu1")
		rows := later.ByNode[2].Connections[1].Load.Rows
		rows[0] = &wire.LoadRow{Actor: &wire.Actor{Uid: new(uint32(7)), Job: job}, Ops: 1}
		if got := ranking.Rank(ranking.ByJob, loadedCluster(10, job, "python", "gpu1"), later); len(got) != want {
			t.Errorf("%s: %d rows, want %d", job, len(got), want)
		}
	}
}
