package raftgroup

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"eggsfs/eggs"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// What comes from the network is never believed: whatever bytes arrive, on a
// fresh connection or after a proper greeting, cost a connection and no more.
func TestGarbageClosesTheConnectionAndNothingElse(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startTestCluster(t, 3, 3, nil)
		target := c.nodes[0]
		good := greeting{version: uint16(wire.MaxVersion), cluster: testClusterID, from: 77, to: target.id}
		for name, bytes := range garbage(good) {
			conn, err := c.net.of(good.from).Dial(t.Context(), target.ln.Addr().String())
			require.NoError(t, err)
			_, _ = conn.Write(bytes)
			_ = conn.(interface{ CloseWrite() error }).CloseWrite()
			_ = conn.SetReadDeadline(time.Now().Add(30 * time.Second))
			if _, err := io.Copy(io.Discard, conn); errors.Is(err, os.ErrDeadlineExceeded) {
				t.Errorf("%s: the connection stays open", name)
			}
			conn.Close()
		}
		for i := range 200 {
			r := rand.New(rand.NewPCG(1, uint64(i)))
			conn, err := c.net.of(good.from).Dial(t.Context(), target.ln.Addr().String())
			require.NoError(t, err)
			out := appendFrame(nil, frameHello, 0, 0, good.append)
			for range r.IntN(20) {
				body := make([]byte, r.IntN(200))
				for j := range body {
					body[j] = byte(r.Uint32())
				}
				out = appendFrame(out, byte(r.IntN(16)), eggs.GroupID(r.IntN(4)), uint64(i),
					func(b []byte) []byte { return append(b, body...) })
			}
			_, _ = conn.Write(out)
			conn.Close()
		}
		c.writable()
	})
}

// garbage returns what must cost a connection, by name. good is a greeting that is accepted.
func garbage(good greeting) map[string][]byte {
	hello := func(change func(*greeting)) []byte {
		g := good
		change(&g)
		return appendFrame(nil, frameHello, 0, 0, g.append)
	}
	greeted := hello(func(*greeting) {})
	frameOf := func(kind byte, group eggs.GroupID, body []byte) []byte {
		return append(bytes.Clone(greeted), appendFrame(nil, kind, group, 1,
			func(b []byte) []byte { return append(b, body...) })...)
	}
	huge := binary.LittleEndian.AppendUint32(bytes.Clone(greeted), 1<<31)
	badEntry := appendAppend(nil, &raft.AppendEntriesRequest{Term: 9, Entries: []*raft.Log{
		{Index: 1, Term: 9, Type: raft.LogConfiguration, Data: []byte("not a configuration")},
	}})
	flipped := frameOf(frameVote, 1, make([]byte, 25))
	flipped[len(flipped)-1] ^= 1
	return map[string][]byte{
		"nothing":                               nil,
		"an HTTP request":                       []byte("GET / HTTP/1.1\r\nHost: x\r\n\r\n"),
		"zeros":                                 make([]byte, 4096),
		"another cluster":                       hello(func(g *greeting) { g.cluster = 5 }),
		"meant for another node":                hello(func(g *greeting) { g.to = 2 }),
		"a much newer version":                  hello(func(g *greeting) { g.version += 2 }),
		"a node that says it is us":             hello(func(g *greeting) { g.from = good.to }),
		"a body cut short":                      frameOf(frameAppend, 1, []byte{1, 2, 3}),
		"a length beyond all bounds":            huge,
		"a group that does not exist":           frameOf(frameVote, 999, make([]byte, 25)),
		"a kind that does not exist":            frameOf(99, 1, nil),
		"an answer as a request":                frameOf(frameDone, 1, nil),
		"a wrong checksum":                      flipped,
		"a configuration that would panic":      frameOf(frameAppend, 1, badEntry),
		"heartbeats of no group":                frameOf(frameHeartbeats, 0, []byte{1, 0, 255, 255}),
		"a table too long":                      frameOf(frameTable, 0, []byte{1, 255, 255}),
		"a ping that reports the whole world":   frameOf(framePing, 0, append(make([]byte, 17), 255, 255)),
		"a read round of too many groups":       frameOf(frameTermCheck, 0, []byte{255, 255}),
		"a snapshot of impossible size":         frameOf(frameSnapshot, 0, bytes.Repeat([]byte{255}, 60)),
		"a command of a type unknown to raft":   frameOf(frameAppend, 1, unknownType()),
		"an entry of a later term than its own": frameOf(frameAppend, 1, laterTerm()),
	}
}

func unknownType() []byte {
	return appendAppend(nil, &raft.AppendEntriesRequest{Term: 9, Entries: []*raft.Log{
		{Index: 1, Term: 9, Type: 42},
	}})
}

// TestDeposedAppendIsNotSent: raft's replication of a term that has just ended may read entries of the next one.
// Sent, they would cost the connection of all groups (see "an entry of a later term than its own").
func TestDeposedAppendIsNotSent(t *testing.T) {
	for name, a := range map[string]*raft.AppendEntriesRequest{
		"an entry":         {Term: 9, Entries: []*raft.Log{{Index: 1, Term: 9}, {Index: 2, Term: 10}}},
		"the entry before": {Term: 9, PrevLogEntry: 5, PrevLogTerm: 10},
	} {
		if err := new(transport).send(new(peer), a, nil); !errors.Is(err, errDeposed) {
			t.Errorf("%s is of a later term: %v", name, err)
		}
	}
}

// TestCloseWaitsForNoVote: to close a replica is to wait for all that its raft has under way. A silent node that is
// asked for its vote must not hold that up.
func TestCloseWaitsForNoVote(t *testing.T) {
	h := &Host{start: time.Now(), peers: map[eggs.NodeID]*peer{}}
	p := newPeer(h, 2)
	p.link = &link{peer: p, out: newOutbox(nil, &h.counters), calls: map[uint64]*call{}}
	h.peers[2] = p
	done := make(chan struct{})
	close(done)
	tr := &transport{host: h, group: &Group{done: done}}
	asked := make(chan error, 1)
	go func() {
		asked <- tr.RequestVote(serverID(2), "", &raft.RequestVoteRequest{}, &raft.RequestVoteResponse{})
	}()
	select {
	case err := <-asked:
		if !errors.Is(err, errNoReplica) {
			t.Fatal(err)
		}
	case <-time.After(30 * time.Second):
		t.Fatal("still waits for the vote")
	}
}

func laterTerm() []byte {
	return appendAppend(nil, &raft.AppendEntriesRequest{Term: 9, Entries: []*raft.Log{
		{Index: 1, Term: 10, Type: raft.LogCommand},
	}})
}

// A peer is whom TLS says it is, not whom its greeting says.
func TestGreetingMustAgreeWithTLS(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newTestCluster(t, 1, 1, nil)
		c.startAll()
		a, b := net.Pipe()
		go c.nodes[0].host.Serve(b, 5)
		g := greeting{version: uint16(wire.MaxVersion), cluster: testClusterID, from: 6, to: 1}
		go func() { _, _ = a.Write(appendFrame(nil, frameHello, 0, 0, g.append)) }()
		_ = a.SetDeadline(time.Now().Add(30 * time.Second))
		f, err := readFrame(bufio.NewReader(a), maxHello)
		require.NoError(t, err)
		w, err := parseGreeting(f.body)
		if err != nil || !strings.Contains(w.refusal, "says that it is") {
			t.Errorf("welcome %+v, %v", w, err)
		}
	})
}

// TestGreetingOfLastRelease: the last release is a peer until the cluster has switched. A node that has migrated alone
// must not lead such peers, since they would exit at its first entry.
func TestGreetingOfLastRelease(t *testing.T) {
	for cluster, want := range map[uint32]error{wire.MinVersion: nil, wire.MaxVersion: eggs.Version} {
		h := &Host{cfg: Config{Node: 1, Cluster: testClusterID, Version: func() uint32 { return cluster }}}
		g := greeting{version: uint16(wire.MinVersion), cluster: testClusterID, from: 6, to: 1}
		r := bufio.NewReader(bytes.NewReader(appendFrame(nil, frameHello, 0, 0, g.append)))
		if _, err := h.readGreeting(r, frameHello); !errors.Is(err, want) {
			t.Errorf("at protocol %d: %v, want %v", cluster, err, want)
		}
	}
}

// TestAddressOfAnotherNode: a reinstalled node logged "wrong cluster" whenever a peer dialed its predecessor.
func TestAddressOfAnotherNode(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var log bytes.Buffer
		c := newTestCluster(t, 1, 0, func(cfg *Config) { cfg.Logger = slog.New(slog.NewTextHandler(&log, nil)) })
		c.startAll()
		for from := range eggs.NodeID(3) {
			peer := &Host{ctx: t.Context(), cfg: Config{Node: 5 + from, Cluster: testClusterID}}
			peer.cfg.Dial = func(context.Context, eggs.NodeID) (net.Conn, error) {
				a, b := net.Pipe()
				go c.nodes[0].host.Serve(b, peer.cfg.Node)
				return a, nil
			}
			_, _, _, err := peer.dial(9, false)
			if !errors.Is(err, eggs.WrongCluster) || strings.Contains(err.Error(), "wrong cluster") {
				t.Errorf("the peer gets: %v", err)
			}
		}
		c.nodes[0].stop()
		got := log.String()
		if strings.Count(got, "another node had this address") != 1 || strings.Contains(got, "wrong cluster") {
			t.Errorf("the log has\n%s", got)
		}
	})
}

// An append too large for one frame is sent in several, and only the whole counts.
func TestLargeAppendsTravelInPieces(t *testing.T) {
	needs.Time(t)
	inBubble(t, func(t *testing.T) {
		c := startTestCluster(t, 3, 1, nil)
		l := c.leader(0).host.Group(0)
		big := bytes.Repeat([]byte("x"), MaxEntry-10)
		ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
		defer cancel()
		errs := make(chan error, 12)
		for i := range 12 {
			go func() {
				_, err := l.Propose(ctx, append([]byte{'a' + byte(i), '='}, big...))
				errs <- err
			}()
		}
		for range 12 {
			if err := <-errs; err != nil {
				t.Error(err)
			}
		}
		if _, err := l.Propose(ctx, make([]byte, MaxEntry+1)); !errors.Is(err, eggs.TooLarge) {
			t.Errorf("an entry over the limit: %v", err)
		}
		c.sameState()
	})
}

// The bytes of a frame are a contract with nodes of another version.
func TestFrameBytes(t *testing.T) {
	b := appendFrame(nil, frameVote, 256, 0x0102, func(b []byte) []byte {
		return appendVote(b, 7, 8, 6, true)
	})
	want := []byte{
		41, 0, 0, 0, 0, 0, 0, 0, frameVote, 0, 0, 1, 2, 1, 0, 0, 0, 0, 0, 0,
		7, 0, 0, 0, 0, 0, 0, 0, 8, 0, 0, 0, 0, 0, 0, 0, 6, 0, 0, 0, 0, 0, 0, 0, 1,
	}
	binary.LittleEndian.PutUint32(want[4:], crc32.Checksum(want[8:], frameSums))
	if !bytes.Equal(b, want) {
		t.Errorf("got  %v\nwant %v", b, want)
	}
	f, err := readFrame(bufio.NewReader(bytes.NewReader(b)), maxFrame)
	if err != nil || f.group != 256 || f.id != 0x0102 {
		t.Errorf("%+v, %v", f, err)
	}
}

// No bytes make a parser panic.
func FuzzCommand(f *testing.F) {
	f.Add(frameAppend, unknownType())
	f.Add(frameVote, make([]byte, 25))
	f.Add(frameAppend, appendAppend(nil, &raft.AppendEntriesRequest{
		Term: 3, PrevLogEntry: 4,
		PrevLogTerm: 2, Entries: []*raft.Log{{Term: 3, Type: raft.LogCommand, Data: []byte("x")}},
	}))
	sp := newRaftName(3)
	f.Fuzz(func(t *testing.T, kind byte, body []byte) {
		_, _ = parseCommand(&frame{kind: kind, body: body}, &sp)
		_, _ = parseInstall(body, &sp)
		_, _ = parseGreeting(body)
		_ = parseAppended(body, &sp, &raft.AppendEntriesResponse{})
	})
}
