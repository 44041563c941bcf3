package main

import (
	"context"
	"net"
	"strings"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/cmd/eggs/internal/clitest"
	"eggsfs/cmd/eggs/internal/commands/mirrorcmd"
	"eggsfs/eggs"
	"eggsfs/internal/client/mirrors"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/seed"
	"eggsfs/internal/testing/wait"
	"eggsfs/wire"
)

// site is a cluster with the volume /v.
type site struct {
	commandScript
	source string // the volume, as 'mirror follow' takes it
	key    string // the flag for a mirror that reads it
	w      *memcluster.World
}

func newSite(t *testing.T, id eggs.ClusterID) site {
	w := memcluster.New(t, memcluster.Config{Cluster: id})
	s := commandScript{t, w.Client(), []string{"--cluster", w.Nodes[0].Addr, "--key-file", keyFile(t, w)}}
	s.run(cli.ExitOK, "volume make /v")
	key := s.withNewKey("mirror", "--role client --volume /v").flags[3]
	return site{s, w.Nodes[0].Addr + "/", " --source-key-file " + key, w}
}

func (s site) put(name, text string) { clitest.Write(s.T, s.c, s.attr("/v").ID, name, text) }

func (s site) record() *wire.Mirror {
	m, err := s.c.Mirror(s.Context(), s.attr("/v").ID)
	require.NoError(s, err)
	return m
}

// runDuring runs a command line until it exits after do, which may interrupt it. do must not run commands.
func (s site) runDuring(code int, line, want string, do func(interrupt func())) {
	s.Helper()
	ctx, interrupt := context.WithCancel(s.Context())
	defer interrupt()
	got := make(chan int, 1)
	out := clitest.CaptureOutput(s.T, func() {
		go func() { got <- cli.Report(execute(ctx, append(strings.Fields(line), s.flags...))) }()
		do(interrupt)
		if c := <-got; c != code {
			s.Errorf("eggs %s: exit code %d, want %d", line, c, code)
		}
	})
	if !strings.Contains(out, want) {
		s.Errorf("eggs %s printed\n%s\nwant %q", line, out, want)
	}
}

// TestMirrorCommands sets up a mirror, and follows the runbook through a failover, a failback and a switchover.
func TestMirrorCommands(t *testing.T) {
	a, b := newSite(t, 0xa), newSite(t, 0xb)
	once := "mirror run /v --once"
	b.run(cli.ExitOK, "mirror list -o json", "[]")
	b.run(cli.ExitUsage, "mirror follow /v host", "must be ADDR[,ADDR…]/PATH")
	b.run(cli.ExitUsage, "mirror follow /v /d", "must be ADDR[,ADDR…]/PATH")
	b.run(cli.ExitUsage, "mirror follow /v host:port/", "must be HOST or HOST:PORT")
	b.run(cli.ExitUsage, "mirror follow --max-lag 0 /v "+a.source, "must be a positive duration")
	b.run(cli.ExitUsage, once, "--source-key-file is required")
	b.run(cli.ExitUsage, once+a.key+" --every 1m", "exclude each other")
	b.run(cli.ExitNotFound, "mirror follow /no "+a.source, "there is no such volume")
	b.run(cli.ExitFailure, "mirror follow /v "+b.source+"v/d", "/v: invalid: a volume cannot follow itself")
	b.run(cli.ExitNotFound, "mirror run /v"+a.key, "/v: the volume follows no source")
	b.run(cli.ExitNotFound, "mirror promote /v", "/v: the volume follows no source")

	b.run(cli.ExitOK, "mirror follow --max-lag 2h /v "+a.source+"typo", "is read-only")
	b.run(cli.ExitOK, "mirror follow /v "+a.source, "start 'eggs mirror run /v --source-key-file FILE' again")
	b.run(cli.ExitOK, "mirror list", "2h new "+a.source+" /v")
	b.run(cli.ExitFailure, "mkdir /v/d", "read-only")
	b.run(cli.ExitPermission, "mirror run /v"+b.key, "connecting to the source at")
	b.run(cli.ExitNotFound, "mirror run /v --source-key-file /no/key", "--source-key-file /no/key: there is no such file")
	a.put("f", "one")
	b.run(cli.ExitOK, once+a.key, "/v: up to date as of", "1 written")
	b.run(cli.ExitOK, "mirror verify /v"+a.key, "equal")
	b.run(cli.ExitOK, "mirror list -o json", `"state": "following"`, `"lagging": false`, `"failed": []`)

	a.put("lost", "only at A")
	b.run(cli.ExitOK, "mirror promote /v", "its data is as of", "is still writable")
	if seed.Sample(t, true, false) { // each further round costs two epochs of all shards
		return
	}
	b.put("f", "two")
	a.run(cli.ExitOK, "mirror follow /v "+b.source)
	a.run(mirrorcmd.ExitFatal, once+b.key, "lost", "--rollback")
	a.run(cli.ExitOK, "mirror list", "failing", "/v: the last attempt failed")
	a.run(cli.ExitOK, once+b.key+" --rollback -o json", `"snapshot":"mirror-`)
	a.run(cli.ExitNotFound, "cat /v/lost")

	b.put("last", "three")
	b.run(cli.ExitOK, "mirror follow /v "+a.source)
	a.run(cli.ExitOK, once+b.key)
	a.run(cli.ExitOK, "mirror promote /v -o json", `"as_of"`)
	a.run(cli.ExitOK, "cat /v/f /v/last", "twothree")
	b.run(cli.ExitOK, once+a.key)

	// The service keeps running until it is interrupted or fenced.
	nextRound := func() {
		base := b.record().Base
		wait.Until(t, "a round", func() bool { return b.record().Base != base })
	}
	b.runDuring(mirrorcmd.ExitFenced, "mirror run /v --every 1ms"+a.key, wire.MirrorFenced, func(func()) {
		nextRound()
		_, err := mirrors.TakeOver(t.Context(), b.c, b.attr("/v").ID)
		require.NoError(t, err)
	})
	b.runDuring(cli.ExitOK, "mirror run /v --every 1ms"+a.key, "/v: stopped", func(interrupt func()) {
		nextRound()
		interrupt()
	})

	// The source loses its base, so only --resync goes on.
	a.put("newest", "four")
	b.run(cli.ExitOK, once+a.key)
	a.run(cli.ExitOK, "snapshot remove /v "+b.record().Base)
	b.run(mirrorcmd.ExitFatal, "mirror run /v"+a.key, "no longer has the snapshot", "--resync")
	b.run(cli.ExitOK, once+a.key+" --resync", "before-resync-")
	b.run(cli.ExitOK, "cat /v/newest", "four")

	// The replica is changed with the token, and that tree is recorded as the last round's.
	w, err := mirrors.TakeOver(t.Context(), b.c, b.attr("/v").ID)
	require.NoError(t, err)
	ctx, volume, base := w.Context(t.Context()), b.attr("/v").ID, b.record().Base
	require.NoError(t, b.c.Unlink(ctx, volume, "newest", b.attr("/v/newest").ID))
	b.run(cli.ExitOK, "snapshot remove /v "+base)
	s, err := b.c.MakeSnapshot(ctx, volume, base, client.SnapshotOptions{})
	require.NoError(t, err)
	require.NoError(t, w.Update(ctx, func(m *wire.Mirror) { m.BaseEpoch, m.Failed = s.Epoch, []string{"a\x1bb"} }))
	b.run(cli.ExitFailure, "mirror verify /v"+a.key, "/v/newest: type: file at the source, missing at the replica")
	b.run(cli.ExitFailure, "mirror verify /v -o json"+a.key, `"path":"/v/newest"`, `"differences":`)
	b.run(cli.ExitOK, "mirror list", "partial", cli.Quoted("/v/a\x1bb")+": old or missing")
	b.run(cli.ExitOK, "mirror promote /v", cli.Quoted("/v/a\x1bb")+": old or missing")
}

// TestMirrorRunWaitsForSource: a service that starts while its source is down keeps trying, says why in the mirror,
// and gives way to a process that takes over. A command that gives up fences nobody.
func TestMirrorRunWaitsForSource(t *testing.T) {
	needs.Time(t)
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer silent.Close()
	go func() {
		for conn, err := silent.Accept(); err == nil; conn, err = silent.Accept() {
			conn.Close()
		}
	}()
	b := newSite(t, 0xb)
	b.run(cli.ExitOK, "mirror follow /v "+silent.Addr().String()+"/")
	defer func(was time.Duration) { mirrorcmd.SourceTimeout = was }(mirrorcmd.SourceTimeout)
	mirrorcmd.SourceTimeout = time.Millisecond

	token := b.record().Token
	b.run(cli.ExitUnreachable, "mirror run /v --once"+b.key, "/v: no node of the source answers")
	if b.record().Token != token {
		t.Error("a run that gave up has replaced the token")
	}
	b.runDuring(mirrorcmd.ExitFenced, "mirror run /v"+b.key, wire.MirrorFenced, func(func()) {
		wait.Until(t, "the reason", func() bool { return strings.Contains(b.record().Error, "no node of the source") })
		_, err := mirrors.TakeOver(t.Context(), b.c, b.attr("/v").ID)
		require.NoError(t, err)
	})
}
