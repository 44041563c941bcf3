package web

import (
	"bytes"
	"context"
	"fmt"
	"html"
	"log/slog"
	"regexp"
	"strings"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/display"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// shows is a reporter of a cluster that a test made up.
type shows struct {
	repairer
	st  *client.ClusterStatus
	err error
}

func (s shows) ClusterStatus(context.Context) (*client.ClusterStatus, error) { return s.st, s.err }

func serverOf(r Reporter) *Server { return &Server{report: r, log: slog.New(slog.DiscardHandler)} }

var (
	inline = regexp.MustCompile(`</?(a|b|code|strong)\b[^>]*>`)
	tags   = regexp.MustCompile(`<title>[^<]*</title>|<[^>]*>`)
)

// words returns what a page says, without what belongs to its drawing.
func words(page string) string {
	_, page, _ = strings.Cut(page, "<main")
	page, _, _ = strings.Cut("<main"+page, "<script>")
	page = inline.ReplaceAllString(page, "")
	return strings.Join(strings.Fields(html.UnescapeString(tags.ReplaceAllString(page, " "))), " ")
}

// inOrder fails unless a page says these things, one after the other.
func inOrder(t *testing.T, page string, want ...string) {
	t.Helper()
	rest := words(page)
	for _, w := range want {
		_, after, ok := strings.Cut(rest, w)
		if !ok {
			t.Errorf("the page does not say %q, or too early", w)
			continue
		}
		rest = after
	}
	if t.Failed() {
		t.Log(words(page))
	}
}

// TestLeavingPage: the page must say what goes, how far that is, and what this node repairs.
func TestLeavingPage(t *testing.T) {
	w := ask(serverOf(repairer{}), "/", t.Context())
	inOrder(t, w.Body.String(),
		"The cluster is degraded",
		"node 00000000 is draining: 3 replicas and 4 blocks left",
		"! lost", "! down", "draining 3 replicas and 4 blocks left", "ready",
		"Removed: ", "(h4:1) since",
		"1 silent", "All disks", "! full", "! slow", "no-write", "draining, 7 left",
		"Retired, and not served any more: 1 disk.", "Repair by this node: 12 files queued; 340 blocks")
	inOrder(t, ask(serverOf(repairer{}), "/disks", t.Context()).Body.String(),
		"! full", "! silent since 08:15:00", "no-write", "retired", "draining, 4 left")
}

// maxPage is how large the first page may be, however large the cluster is: a line of 1 Mbit/s, such as a phone's in a
// cellar, carries it in a second.
const maxPage = 120 << 10

// TestLargePage: with 100 nodes and 2,000 disks the page must still say first what needs attention, and be small.
func TestLargePage(t *testing.T) {
	now := time.Now()
	st := large(now)
	w := ask(serverOf(shows{st: st}), "/", t.Context())
	page := w.Body.String()
	if len(page) > maxPage {
		t.Errorf("the page has %d bytes, want at most %d", len(page), maxPage)
	}
	inOrder(t, page,
		"The cluster is degraded: node "+display.ShortID(madeUpID(40))+" at 10.0.2.10:3447 does not answer: connection refused",
		"restart it, or run 'eggs node remove --lost "+display.ShortID(madeUpID(40)),
		"node "+display.ShortID(madeUpID(41)), "disk /mnt/d09",
		"does not serve: input/output error", "more like these", "repair the disk",
		"Operations", "queries", "12 failed, the last at", "Throughput", "Latency", "Space ! 2 nodes do not answer", "free of", "59 to 68 % full",
		"node "+display.ShortID(madeUpID(70))+" is draining", "no estimate yet",
		"Nodes", "! down", "! down", "! 19 of 20", "88 more: 87 ready, 1 draining",
		"Disks 1,927 ok, 40 silent, 20 draining, 13 failed; 59 to 68 % full. All disks", "! failed input/output error",
		"Groups 257 of 257 groups have a leader")
	if strings.Count(page, `href="./node/`+eggs.NodeID(madeUpID(99)).String()) == 0 {
		t.Error("the last node can't be found")
	}
}

// TestAllDisks: the list of all disks was missing above 60 disks.
func TestAllDisks(t *testing.T) {
	s := serverOf(shows{st: large(time.Now())})
	header, _, _ := strings.Cut(ask(s, "/", t.Context()).Body.String(), "</header>")
	if !strings.Contains(header, `<a href="./disks">`) {
		t.Error("the header has no link to the disks")
	}
	if n := strings.Count(ask(s, "/disks", t.Context()).Body.String(), `href="./disk/`); n != largeNodes*largeDisks {
		t.Errorf("%d disks are listed", n)
	}
}

// TestUnknownSafety: with one node left of three, the page said that no file is unavailable.
func TestUnknownSafety(t *testing.T) {
	st := large(time.Now())
	show := func() string { return ask(serverOf(shows{st: st}), "/", t.Context()).Body.String() }
	st.Safety = &wire.Safety{Shards: eggs.Shards, Degraded: &wire.Tally{Files: 3, Bytes: 9}}
	inOrder(t, show(), "Safety of files Class", "lost 0 0 B unavailable 0 0 B ! degraded 3 9 B")
	st.Safety.Incomplete = 1
	inOrder(t, show(), "1 of 256 shards are not counted. Class", "unknown unavailable unknown", "degraded at least 3")
	clear(st.Routes.Leaders)
	inOrder(t, show(), "All files of 256 shards without a leader are unavailable", "! unavailable unknown")
}

// TestTaskOfProblem: a task that is also a problem is shown once, however the two are worded.
func TestTaskOfProblem(t *testing.T) {
	st := leaving()
	tasks := len(modelOfLeaving(st).page().Tasks)
	st.Problems = []*wire.Problem{{Code: "node-lost", Subject: display.ShortID(uint64(3)), What: "it is lost"}}
	if left := len(modelOfLeaving(st).page().Tasks); left != tasks-1 {
		t.Errorf("%d of %d tasks are left", left, tasks)
	}
}

// TestDeadNodeOnPage: a dead node has its host name, its disks make one event, and the runbook is a click away.
func TestDeadNodeOnPage(t *testing.T) {
	now := time.Now()
	st, dead := large(now), madeUpID(40)
	for _, n := range st.Nodes {
		n.Events = nil
		for _, f := range n.Facts.GetNodes() {
			if f.Id == dead {
				f.Host = "db40"
			}
		}
	}
	for i := range 10 {
		st.Nodes[0].Events = append(st.Nodes[0].Events, &wire.Event{
			Time: now.UnixNano() + int64(i), Text: fmt.Sprintf("no living node serves disk %08x of node %s", i, display.ShortID(dead)),
		})
	}
	page := ask(serverOf(shows{st: st}), "/", t.Context()).Body.String()
	inOrder(t, page, "node "+display.ShortID(dead)+" (db40) at", "(runbook)", "Used space includes parity",
		"Nodes", display.ShortID(dead)+" db40", "Recent events", display.ShortID(dead)+" (db40); likewise 9 other disks")
	if n := strings.Count(page, "no living node serves disk"); n != 1 {
		t.Errorf("%d events about the disks of one node", n)
	}
}

// TestSelfContained: the pages must work without Internet access, and contact no third party. A browser runs their
// style and script only if the content security policy has the hash.
func TestSelfContained(t *testing.T) {
	s := serverOf(shows{st: large(time.Now())})
	for _, path := range []string{"/", "/groups", "/disks", "/node/" + display.ShortID(madeUpID(7)), "/disk/" + display.ShortID(madeUpID(1007))} {
		w := ask(s, path, t.Context())
		if w.Code != 200 {
			t.Fatalf("%s: %d: %s", path, w.Code, words(w.Body.String()))
		}
		page := w.Body.String()
		if m := regexp.MustCompile(`(src|href|action)="?(\w+:|//)[^>]*|\sstyle="|\son\w+="|url\(|@import`).FindString(page); m != "" {
			t.Errorf("%s has %q", path, m)
		}
		policy := w.Header().Get("Content-Security-Policy")
		for _, kind := range []string{"style", "script"} {
			_, rest, _ := strings.Cut(page, "<"+kind+">")
			inner, _, ok := strings.Cut(rest, "</"+kind+">")
			if want := fmt.Sprintf("%s-src %s;", kind, sumOf(inner)); !ok || !strings.Contains(policy, want) {
				t.Errorf("%s: the policy has no %s", path, want)
			}
		}
		if !strings.HasPrefix(policy, "default-src 'none'") || strings.Contains(policy, "unsafe") {
			t.Errorf("%s: the policy is %s", path, policy)
		}
	}
}

// TestNodePage: whoever follows an id from `eggs status` must find what the node is, does and lacks.
func TestNodePage(t *testing.T) {
	st := large(time.Now())
	s := serverOf(shows{st: st})
	inOrder(t, ask(s, "/node/"+display.ShortID(madeUpID(7)), t.Context()).Body.String(),
		"Node "+eggs.NodeID(madeUpID(7)).String()+": ready", "/mnt/d09", "does not serve",
		"Operations", "Space", "Address 10.0.0.17:3447", "Failure domain rack 0", "Version 0.2.0", "Up 40 days",
		"Disks", "! failed", "/mnt/d19", "Recent events", "placed 3 replicas")
	inOrder(t, ask(s, "/node/"+eggs.NodeID(madeUpID(40)).String(), t.Context()).Body.String(),
		": down", "does not answer", "restart it", "Address 10.0.2.10:3447", "silent")
}

// TestDiskPage: the same for a disk.
func TestDiskPage(t *testing.T) {
	s := serverOf(shows{st: large(time.Now())})
	inOrder(t, ask(s, "/disk/"+display.ShortID(madeUpID(1000)), t.Context()).Body.String(),
		"Disk "+eggs.DiskID(madeUpID(1000)).String()+": ok", "Space used", "free of", "Node "+display.ShortID(madeUpID(0)),
		"Path /mnt/d00", "Class hdd", "Blocks 400,000")
	inOrder(t, ask(s, "/disk/"+display.ShortID(madeUpID(1149)), t.Context()).Body.String(),
		": failed (input/output error)", "does not serve", "repair the disk", "Path /mnt/d09")
}

// TestNoSuchPage: an id that doesn't exist, or is not clear, is answered in words, and so is a cluster that isn't
// there.
func TestNoSuchPage(t *testing.T) {
	s := serverOf(shows{st: leaving()})
	for path, want := range map[string]string{
		"/node/%3Ci%3Ex":         "This cluster has no node whose id is or starts with <i>x.",
		"/disk/0123456789abcdef": "This cluster has no disk whose id is or starts with 0123456789abcdef.",
		"/node/0000":             "The ids of 5 nodes begin with 0000: give more of it.",
	} {
		w := ask(s, path, t.Context())
		if w.Code != 404 || !strings.Contains(words(w.Body.String()), want) {
			t.Errorf("%s: %d: %s", path, w.Code, words(w.Body.String()))
		}
	}
	s = serverOf(shows{err: eggs.E("client.ClusterStatus", eggs.Unavailable, "no node answers")})
	for _, path := range []string{"/", "/node/1", "/groups"} {
		if w := ask(s, path, t.Context()); w.Code != 503 || !strings.Contains(words(w.Body.String()), "no node answers") {
			t.Errorf("%s: %d: %s", path, w.Code, words(w.Body.String()))
		}
	}
}

// TestHealthy: a cluster without problems is calm, also in its first minute.
func TestHealthy(t *testing.T) {
	st := leaving()
	st.Health, st.Nodes, st.Routes.Leaders = client.Healthy, st.Nodes[:1], make([]uint64, eggs.Groups)
	st.Nodes[0].Facts = &wire.Facts{Version: 10, Nodes: []*wire.NodeFact{{Id: 1}}}
	for g := range st.Routes.Leaders {
		st.Routes.Leaders[g] = 1
	}
	page := ask(serverOf(shows{st: st}), "/", t.Context()).Body.String()
	inOrder(t, page, "The cluster is healthy: 257 of 257 groups have a leader, and no node or disk is missing",
		"nodes report metrics at the end of each minute")
}

// TestFullClusterOnPage: the page called a full cluster unavailable, and nothing more.
func TestFullClusterOnPage(t *testing.T) {
	st := leaving()
	st.Health = client.Unavailable
	st.Problems = []*wire.Problem{{Code: "writes-fail", Unavailable: true, What: "files need disks"}}
	page := ask(serverOf(shows{st: st}), "/", t.Context()).Body.String()
	inOrder(t, page, "The cluster is unavailable: files need disks; reading and deleting work")
}

func BenchmarkLargePage(b *testing.B) {
	now := time.Now()
	st := large(now)
	for b.Loop() {
		l := newModel(st, now, "./")
		l.survey(surveyed{}, &estimator{})
		var page bytes.Buffer
		require.NoError(b, templates.ExecuteTemplate(&page, "page", l.page()))
		b.ReportMetric(float64(page.Len()), "bytes")
	}
}
