package web

import (
	"context"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"eggsfs/client"
	"eggsfs/wire"
)

// readiness is a node with fixed answers to both probes.
type readiness struct {
	verdict
	waiting, lacking string
}

func (r readiness) Waiting() string { return r.waiting }

func (r readiness) MissingRedundancy(context.Context, *client.ClusterStatus) string { return r.lacking }

// /readyz describes only its node, unless the probe asks for redundancy.
func TestReadyz(t *testing.T) {
	answering := verdict{health: client.Degraded}
	for _, c := range []struct {
		node       readiness
		path, want string
	}{
		{readiness{answering, "", "a node is down"}, "/readyz", ""},
		{readiness{answering, "", "a node is down"}, "/readyz?redundant", "a node is down"},
		{readiness{answering, "it catches up", ""}, "/readyz?redundant", "it catches up"},
		{readiness{}, "/readyz?redundant", "no node answers"},
		{readiness{verdict: answering}, "/readyz?redundant", ""},
	} {
		got := ask(&Server{report: c.node, log: slog.New(slog.DiscardHandler)}, c.path, t.Context())
		if (got.Code == http.StatusOK) != (c.want == "") || !strings.Contains(got.Body.String(), c.want) {
			t.Errorf("%s of %+v: %d %s", c.path, c.node, got.Code, got.Body)
		}
	}
}

// One stopped node made all pods unready, and Kubernetes 1.37 then deleted them all.
func TestReadyzOfOwnDisks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk, retired := &wire.DiskStatus{Id: 1}, &wire.DiskFact{Id: 2, Node: 8, Retired: true}
		node := &wire.NodeStatus{Id: 7, Disks: []*wire.DiskStatus{disk}, Facts: &wire.Facts{Disks: []*wire.DiskFact{retired}}}
		s := &Server{log: slog.New(slog.DiscardHandler)}
		expect := func(lacking string, ready bool) {
			t.Helper()
			s.report = readiness{verdict{health: client.Degraded, node: node}, "", lacking}
			if got := ask(s, "/readyz?disks", t.Context()); (got.Code == http.StatusOK) != ready {
				t.Errorf("%d %s", got.Code, got.Body)
			}
		}
		for _, fail := range []func(){func() { disk.Error = "EIO" }, func() { retired.Node = 7 }} {
			expect("another node is down", true)
			fail()
			expect("", true) // the files are not counted yet
			time.Sleep(recountTime)
			expect("files are at risk", false)
			expect("", true)
		}
	})
}
