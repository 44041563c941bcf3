package whole

import (
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/raft/raftlog"
	"eggsfs/internal/raft/statestore"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/seed"
	"eggsfs/internal/testing/wait"
	"eggsfs/wire"
)

// TestLateDropKeepsVoters: a joining node goes down while it is a learner, so the placer cancels its replicas. It comes
// back and becomes a voter. Then the drop that belongs to the cancellation arrives. It used to delete the replicas.
func TestLateDropKeepsVoters(t *testing.T) {
	needs.Time(t)
	runScenario(t, func(s *scenario) {
		flapping := s.Servers[2]
		require.NoError(s.t, s.Servers[0].Start())
		s.exists = true
		s.connect()
		require.NoError(s.t, inParallel(s.Servers[1:], (*Server).Start))
		wait.Until(s.t, "the node hosts its learners", func() bool { return len(s.hosted(flapping)) == eggs.Groups })
		require.NoError(s.t, s.Kill([]*Server{flapping}))
		id := s.id(flapping)
		cancelled := s.quiesce()
		drop := &wire.HostGroup{Drop: true, Version: cancelled.Version}
		for _, g := range cancelled.Groups {
			if !slices.Contains(g.Voters, id) {
				drop.Groups = append(drop.Groups, g.Group)
			}
		}
		if len(drop.Groups) == 0 {
			s.t.Fatal("the placer cancelled no learner")
		}
		require.NoError(s.t, s.Ready())
		s.awaitHealthy()
		// The second drop is newer than any request to host. A released placer sends such drops: it does not ask a
		// node to host a replica again, and its audit does not consult the group.
		for _, version := range []uint64{cancelled.Version, s.quiesce().Version + 1} {
			drop.Version = version
			reply := &wire.HostGroupReply{}
			_, err := s.client.CallNode(s.t.Context(), eggs.NodeID(id), wire.MethodHostGroup, drop,
				func() wire.Message { return reply })
			require.NoError(s.t, err)
			if held := len(s.hosted(flapping)); held != eggs.Groups || reply.Error == nil {
				s.t.Fatalf("after a drop of version %d the voter has %d of %d replicas; reply: %v",
					version, held, eggs.Groups, reply.Error)
			}
		}
	})
}

// TestMissingReplicasAreRestored starts a cluster whose voters have lost replicas. The status names them. The audit
// restores those for which that is safe, and the runbook's procedure restores the rest.
func TestMissingReplicasAreRestored(t *testing.T) {
	needs.Time(t)
	const half, minority, majority = 0, 7, 9 // groups, by the share of their voters without a replica
	runScenario(t, func(s *scenario) {
		ctx := s.t.Context()
		require.NoError(s.t, s.Begin())
		s.connect()
		s.quiesce()
		ids := []uint64{s.id(s.Servers[0]), s.id(s.Servers[1]), s.id(s.Servers[2])}
		drain := func(on bool) {
			require.NoError(s.t, retryCDC(ctx, s.client, putNode(&wire.NodeFact{Id: ids[2], Draining: on}, maskDraining)))
		}
		drain(true) // keeps the placer from adding the third voter again
		require.NoError(s.t, retryCDC(ctx, s.client, &wire.CdcRequest{Op: &wire.CdcRequest_PutReplicas{
			PutReplicas: &wire.PutReplicas{Group: half, Voters: ids[:2], Leaving: ids[2:]},
		}}))
		wait.Until(s.t, "the removed voter drops its replica", func() bool {
			return !slices.Contains(s.hosted(s.Servers[2]), half)
		})
		_, err := s.client.Mkdir(ctx, eggs.Root, "kept", client.CreateOptions{Mode: 0o755}) // in group half
		require.NoError(s.t, err)

		require.NoError(s.t, s.Kill(s.Servers))
		s.deleteReplicas(s.Servers[1], half, minority, majority)
		s.deleteReplicas(s.Servers[2], majority)
		require.NoError(s.t, inParallel(s.Servers, (*Server).Start))
		drain(false)
		s.awaitStatus(client.Unavailable, "2 groups have no majority", "1 group has a voter without a replica")

		s.awaitStatus(client.Unavailable, "1 group has no majority")
		s.awaitVoters(half, minority)
		_, err = s.client.Walk(ctx, "/kept")
		require.NoError(s.t, err)
		for _, server := range s.Servers[1:] {
			if slices.Contains(s.hosted(server), majority) {
				s.t.Fatalf("%s got an empty replica of a group that may have lost committed entries", server)
			}
		}

		require.NoError(s.t, s.Stop(s.Servers[1:2]))
		s.setHosted(s.Servers[1], append(s.hosted(s.Servers[1]), majority))
		require.NoError(s.t, s.Servers[1].Start())
		s.awaitVoters(majority)
		s.awaitHealthy()
	})
}

// scenario is a cluster of three nodes that a test drives step by step, on a fake clock.
type scenario struct {
	*Cluster
	t      *testing.T
	client *client.Client
}

// scenarioEnv names the directory of a process that runs a scenario.
const scenarioEnv = "EGGS_WHOLE_SCENARIO"

// runScenario runs the calling test again in a process of its own, and there calls steps. That process exits within
// the bubble, like runOne.
func runScenario(t *testing.T, steps func(*scenario)) {
	if dir := os.Getenv(scenarioEnv); dir != "" {
		synctest.Test(t, func(t *testing.T) {
			defer func() {
				if t.Failed() {
					os.Exit(1)
				}
			}()
			c, err := NewCluster(3, seed.Get(t), dir, dir, t.Logf)
			s := &scenario{Cluster: c, t: t}
			require.NoError(s.t, err)
			steps(s)
			if !t.Failed() {
				os.Exit(0)
			}
		})
		return
	}
	dir, err := os.MkdirTemp(memoryDir(), "eggs-whole-")
	require.NoError(t, err)
	defer os.RemoveAll(dir)
	cmd := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$", "-test.v")
	cmd.Env = append(os.Environ(), scenarioEnv+"="+dir)
	cmd.Stdout = t.Output()
	cmd.Stderr = cmd.Stdout
	if err := runLimits.Run(cmd); err != nil {
		t.Errorf("%v\n%s", err, Logs(dir))
	}
}

func (s *scenario) connect() {
	var err error
	s.client, _, err = s.Client(s.t.Context(), time.Minute)
	require.NoError(s.t, err)
}

// quiesce waits until no group changes its members, and returns the facts.
func (s *scenario) quiesce() (facts *wire.Facts) {
	s.t.Helper()
	wait.NoError(s.t, "no group changes its members", func() (err error) {
		facts, err = s.facts()
		for _, g := range facts.GetGroups() {
			if len(g.Learners)+len(g.Leaving) > 0 {
				return fmt.Errorf("record %v", g)
			}
		}
		return err
	})
	return facts
}

func (s *scenario) facts() (*wire.Facts, error) {
	a, err := s.client.QueryCDC(s.t.Context(),
		&wire.CdcQuery{Query: &wire.CdcQuery_GetFacts{GetFacts: &wire.GetFacts{}}})
	return a.GetFacts(), err
}

// awaitVoters waits until every node has a replica of the groups, and is recorded as their voter.
func (s *scenario) awaitVoters(groups ...int) {
	s.t.Helper()
	s.await("all nodes are voters with a replica", func() error {
		facts, err := s.facts()
		if err != nil {
			return err
		}
		for _, g := range groups {
			lacks := func(server *Server) bool { return !slices.Contains(s.hosted(server), g) }
			if r := facts.Groups[g]; len(r.Voters) != len(s.Servers) || slices.ContainsFunc(s.Servers, lacks) {
				return fmt.Errorf("record %v", r)
			}
		}
		return nil
	})
}

func (s *scenario) awaitHealthy() {
	s.t.Helper()
	s.awaitVoters(int(eggs.CDCGroup))
	s.quiesce()
	s.awaitStatus(client.Healthy)
}

// awaitStatus waits until the status has that health and exactly those problems, given by how they begin.
func (s *scenario) awaitStatus(health string, problems ...string) {
	s.t.Helper()
	s.await(fmt.Sprintf("status %s with %q", health, problems), func() error {
		st, err := s.client.ClusterStatus(s.t.Context())
		if err != nil {
			return err
		}
		begins := func(p *wire.Problem, text string) bool { return strings.HasPrefix(p.What, text) }
		if st.Health != health || !slices.EqualFunc(st.Problems, problems, begins) {
			return fmt.Errorf("%s: %v", st.Health, st.Problems)
		}
		return nil
	})
}

// await is wait.NoError with a second of fake time between attempts: each costs real time, and audits are rare.
func (s *scenario) await(what string, try func() error) {
	s.t.Helper()
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	wait.NoError(s.t, what, func() error {
		<-tick.C
		return try()
	})
}

// nodeFile is a node's node.json, by field.
type nodeFile map[string]json.RawMessage

func (s *scenario) readNodeFile(server *Server) (file nodeFile) {
	b, err := os.ReadFile(filepath.Join(server.data, "node.json"))
	require.NoError(s.t, errors.Join(err, json.Unmarshal(b, &file)))
	return file
}

func (s *scenario) id(server *Server) uint64 {
	var text string
	require.NoError(s.t, json.Unmarshal(s.readNodeFile(server)["node"], &text))
	id, err := eggs.ParseNodeID(text)
	require.NoError(s.t, err)
	return uint64(id)
}

// hosted returns the groups of which a node has a replica.
func (s *scenario) hosted(server *Server) (groups []int) {
	require.NoError(s.t, json.Unmarshal(s.readNodeFile(server)["groups"], &groups))
	return groups
}

// setHosted sets the groups that a stopped node opens at its next start.
func (s *scenario) setHosted(server *Server, groups []int) {
	file := s.readNodeFile(server)
	list, err := json.Marshal(groups)
	require.NoError(s.t, err)
	file["groups"] = list
	b, err := json.Marshal(file)
	require.NoError(s.t, errors.Join(err, os.WriteFile(filepath.Join(server.data, "node.json"), b, 0o600)))
}

// deleteReplicas deletes replicas of a stopped node, as a drop without a guard did.
func (s *scenario) deleteReplicas(server *Server, groups ...int) {
	quiet := slog.New(slog.DiscardHandler)
	log, err := raftlog.Open(filepath.Join(server.data, "raft.log"), raftlog.Options{MustExist: true, Logger: quiet})
	require.NoError(s.t, err)
	store, err := statestore.Open(filepath.Join(server.data, "state"), statestore.Options{MustExist: true, Logger: quiet})
	require.NoError(s.t, err)
	for _, g := range groups {
		state, err := store.Group(eggs.GroupID(g), idleMachine{})
		require.NoError(s.t, err)
		require.NoError(s.t, errors.Join(log.Group(eggs.GroupID(g)).Drop(), state.Drop()))
	}
	require.NoError(s.t, errors.Join(store.Close(), log.Close()))
	s.setHosted(server, slices.DeleteFunc(s.hosted(server), func(g int) bool { return slices.Contains(groups, g) }))
}

type idleMachine struct{}

func (idleMachine) Apply(statestore.Tx, statestore.Entry) any { return nil }
func (idleMachine) Restored(statestore.Reader)                {}
