package web

import (
	"context"
	"log/slog"
	"net/http"
	"strings"
	"testing"

	"eggsfs/client"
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
