package node

import (
	"context"
	"errors"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"eggsfs/eggs"
	"eggsfs/gossip"
	"eggsfs/internal/model/auth"
	"eggsfs/internal/node/datadir"
	"eggsfs/internal/node/probe"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memnet"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
	"eggsfs/wire"
)

const (
	originalHost = "10.0.0.1"
	cloneHost    = "10.0.0.2"
	peerHost     = "10.0.0.3"
	nodePort     = ":3447"
)

// clones is a node with one disk, a copy of both, and a peer that answers with a fixed status. No groups run.
type clones struct {
	t               *testing.T
	dir             string
	net             *memnet.Network
	original, clone *Node
}

func newClones(t *testing.T) *clones {
	c := &clones{t: t, dir: t.TempDir(), net: memnet.New(1)}
	cfg := c.config(originalHost)
	cfg.BlockServices = 1
	edit(t, usedDataDir(t, cfg), func(id *datadir.Identity) {
		id.Peers, id.Epoch = []string{eggs.NodeID(3).String() + "=" + peerHost + nodePort}, 100
	})
	require.NoError(t, os.CopyFS(c.config(cloneHost).Data, os.DirFS(cfg.Data)))
	c.original, c.clone = c.take(cfg), c.take(c.config(cloneHost))
	return c
}

func (c *clones) config(host string) Config {
	return Config{Data: c.dir + "/" + host, Listen: host + nodePort, KeyFile: c.dir + "/key", Network: c.net.Host(host)}
}

func (c *clones) take(cfg Config) *Node {
	n, err := openDataDir(c.t, cfg)
	require.NoError(c.t, err)
	return n
}

// answer serves hellos, and a status, at a host.
func (c *clones) answer(host string, config wire.ServerConfig, st *wire.NodeStatus) {
	conf, err := c.original.key.ServerTLS(auth.Identity{Node: eggs.NodeID(config.Hello().Node)}, wire.ALPNRPC)
	require.NoError(c.t, err)
	l, err := wire.Listen(c.net.Host(host), host+nodePort, conf, false, nil)
	require.NoError(c.t, err)
	s := wire.NewServer(config)
	unary(s, wire.MethodNodeStatus, func(context.Context, *wire.GetNodeStatus) (wire.Message, error) { return st, nil })
	rpc := l.ALPN(wire.ALPNRPC)
	go func() {
		for conn, err := rpc.Accept(); err == nil; conn, err = rpc.Accept() {
			go s.ServeConn(conn)
		}
	}()
	c.t.Cleanup(func() {
		l.Close()
		s.Close()
	})
}

func (c *clones) run(n *Node) {
	require.NoError(c.t, n.beginEpoch())
	host, _, _ := net.SplitHostPort(n.Addr())
	c.answer(host, wire.ServerConfig{Hello: n.hello, Admit: n.admit}, nil)
}

func (c *clones) runPeer(st *wire.NodeStatus) {
	st.Id, st.Address, st.Cluster = 3, peerHost+nodePort, uint64(c.original.dir.Identity().ClusterID())
	hello := func() *wire.Hello { return wire.NewHello(c.original.dir.Identity().ClusterID(), 3, "test") }
	c.answer(peerHost, wire.ServerConfig{Hello: hello}, st)
}

// knows returns a status in which the original is a member.
func (c *clones) knows(addr string, epoch int64) *wire.NodeStatus {
	return &wire.NodeStatus{Members: []*wire.MemberStatus{{Id: uint64(c.original.id), Address: addr, Epoch: epoch}}}
}

func wantCloneError(t *testing.T, err error, words string) {
	t.Helper()
	if _, ok := errors.AsType[*CloneError](err); !ok || !strings.Contains(err.Error(), words) {
		t.Fatalf("got %v, want a CloneError with %q", err, words)
	}
}

// TestCloneIsRefusedAtStart: a copy of a data directory went on as the same Raft member beside the original.
func TestCloneIsRefusedAtStart(t *testing.T) {
	for name, test := range map[string]func(*testing.T, *clones){
		"the original runs": func(t *testing.T, c *clones) {
			c.run(c.original)
			wantCloneError(t, c.clone.refuseClone(), "already running at "+originalHost)
			wantCloneError(t, c.take(c.config(cloneHost)).refuseClone(), "already running at "+originalHost)
			if len(c.original.failure.cause) > 0 {
				t.Fatal("the original ends")
			}
		},
		"the original runs at an address that only a peer knows": func(t *testing.T, c *clones) {
			c.answer("10.0.0.9", wire.ServerConfig{Hello: c.original.hello}, nil)
			c.runPeer(c.knows("10.0.0.9"+nodePort, 0))
			wantCloneError(t, c.clone.refuseClone(), "already running at 10.0.0.9")
		},
		"the original has run since the copy": func(t *testing.T, c *clones) {
			c.runPeer(c.knows(originalHost+nodePort, 101))
			wantCloneError(t, c.clone.refuseClone(), "outdated copy")
		},
		"the original is stalled": func(t *testing.T, c *clones) {
			l, err := c.net.Host(originalHost).Listen(originalHost + nodePort)
			require.NoError(t, err)
			defer l.Close()
			ctx, cancel := context.WithTimeout(t.Context(), 5*probe.Timeout+probe.Timeout/2) // during the sixth probe
			defer cancel()
			c.clone.ctx = ctx
			if err := c.clone.refuseClone(); !errors.Is(err, context.DeadlineExceeded) {
				t.Fatalf("the start did not wait: %v", err)
			}
		},
		"a stopped node has moved": func(t *testing.T, c *clones) {
			c.runPeer(c.knows(originalHost+nodePort, 100))
			require.NoError(t, c.clone.refuseClone())
		},
		"a released binary has dropped the epoch": func(t *testing.T, c *clones) {
			edit(t, c.clone, func(id *datadir.Identity) { id.Data, id.Epoch, id.Recorded = "", 0, "" })
			c.runPeer(c.knows(originalHost+nodePort, 100))
			require.NoError(t, c.take(c.config(cloneHost)).refuseClone())
		},
	} {
		t.Run(name, func(t *testing.T) { bubble.Run(t, func(t *testing.T) { test(t, newClones(t)) }) })
	}
}

// TestLaterCloneEnds: a clone that started while the original was cut off ends when they meet, whichever of the two
// finds the other.
func TestLaterCloneEnds(t *testing.T) {
	for _, byGossip := range []bool{false, true} {
		bubble.Run(t, func(t *testing.T) {
			c := newClones(t)
			c.run(c.original)
			c.net.Set(cloneHost, originalHost, memnet.Path{Cut: true})
			require.NoError(t, c.clone.refuseClone())
			c.run(c.clone)
			c.net.Heal()
			if byGossip {
				c.original.clones.suspects.announced(gossip.NodeInfo{Addr: c.clone.Addr()})
				for _, addr := range c.original.clones.suspects.addresses() {
					c.original.clones.probe(t.Context(), addr)
				}
			} else {
				go c.clone.watchClones(t.Context())
			}
			wantCloneError(t, <-c.clone.failure.cause, "also running at "+originalHost)
			wait.Until(t, "the original reports the clone", func() bool { return c.original.clones.seen.Load() != 0 })
			if len(c.original.failure.cause) > 0 {
				t.Fatal("the original ends")
			}
		})
	}
}

// TestOwnClientIsNoClone: a node that had rejoined at the address of its lost predecessor ended as a clone when its own
// client dialed that address.
func TestOwnClientIsNoClone(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		c := newClones(t)
		n := c.original
		c.run(n)
		conn, err := wire.Dial(t.Context(), wire.DialConfig{
			Addr: n.Addr(), Hello: wire.NewHello(n.dir.Identity().ClusterID(), n.id, "test"),
			Dial: func(ctx context.Context, addr string) (net.Conn, error) { return n.dial(ctx, addr, wire.ALPNRPC) },
		})
		require.NoError(t, err)
		conn.Close()
		if n.clones.probe(t.Context(), n.Addr()) || len(n.failure.cause) > 0 {
			t.Fatal("the node takes itself for a clone")
		}
	})
}

// TestEpochIgnoresSlowClock: a copy starts at a later epoch than its original did, also if its clock is behind.
func TestEpochIgnoresSlowClock(t *testing.T) {
	n, err := openDataDir(t, Config{Data: t.TempDir(), BlockServices: -1})
	require.NoError(t, err)
	ahead := time.Now().Add(time.Hour).UnixNano()
	edit(t, n, func(id *datadir.Identity) { id.Epoch = ahead })
	require.NoError(t, n.beginEpoch())
	if saved, err := datadir.Load(n.cfg.Data); err != nil || n.clones.start <= ahead || saved.Epoch != n.clones.start {
		t.Errorf("start %d after epoch %d; saved %+v, %v", n.clones.start, ahead, saved, err)
	}
}

// TestCopiedDisksOfNewNode: a node with an empty data directory and copied disks took them from the node that served
// them.
func TestCopiedDisksOfNewNode(t *testing.T) {
	for _, ownerServes := range []bool{true, false} {
		bubble.Run(t, func(t *testing.T) {
			c := newClones(t)
			copied := c.clone.dir.Identity().Disks[0]
			disk, _ := eggs.ParseNodeID(copied.ID)
			st := &wire.NodeStatus{Facts: &wire.Facts{
				Version: 1, Nodes: []*wire.NodeFact{{Id: 3, Address: peerHost + nodePort}},
				Disks: []*wire.DiskFact{{Id: uint64(disk), Node: 3}},
			}}
			if ownerServes {
				st.Disks = []*wire.DiskStatus{{Id: uint64(disk), Path: "/mnt/d1"}}
			}
			c.runPeer(st)
			cfg := c.config("10.0.0.4")
			cfg.Join, cfg.Disks = []string{peerHost + nodePort}, []Disk{{Path: copied.Path}}
			n := c.take(cfg)
			edit(t, n, func(id *datadir.Identity) { id.Cluster = c.original.dir.Identity().Cluster })
			if err := n.findDisks(); ownerServes {
				wantCloneError(t, err, "copy of disk "+copied.ID)
			} else if err != nil || n.dir.Identity().Disks[0].ID != copied.ID {
				t.Fatalf("a disk that has moved: %v, %v", err, n.dir.Identity().Disks)
			}
		})
	}
}

// TestCopiedDiskOfMember: a member that had refused a copy of another node's disk served it after a power failure, in
// place of the original. It also went on expecting the copy after the operator had emptied it.
func TestCopiedDiskOfMember(t *testing.T) {
	for _, remedy := range []string{"add", "empty"} {
		t.Run(remedy, func(t *testing.T) { bubble.Run(t, func(t *testing.T) { checkCopiedDisk(t, remedy) }) })
	}
}

func checkCopiedDisk(t *testing.T, remedy string) {
	c := newClones(t)
	path := c.dir + "/" + originalHost + "/blocks/01"
	copied := formatDisk(t, path, c.original.dir.Identity().ClusterID())
	disk, _ := eggs.ParseNodeID(copied)
	cfg := c.config(originalHost)
	cfg.BlockServices = 2
	n := c.take(cfg)
	c.runPeer(&wire.NodeStatus{
		Facts: &wire.Facts{
			Nodes: []*wire.NodeFact{{Id: 3, Address: peerHost + nodePort}},
			Disks: []*wire.DiskFact{{Id: uint64(disk), Node: 3}},
		},
		Disks: []*wire.DiskStatus{{Id: uint64(disk), Path: "/mnt/d1"}},
	})
	require.NoError(t, errors.Join(n.refuseClone(), n.findDisks()))

	if remedy == "empty" {
		require.NoError(t, errors.Join(os.RemoveAll(path), os.Mkdir(path, 0o755)))
	}
	n = withDisks(t, cfg) // it hears from no peer
	require.NoError(t, n.disks.openLate(t.Context()))
	served := servedIDs(n)[1]
	if remedy == "empty" {
		if served == "" || served == copied {
			t.Errorf("the emptied disk: %v", n.blocks.Disks()[1])
		}
		return
	}
	if served != "" {
		t.Fatal("the copy is served")
	}
	_, err := n.disks.attach(t.Context(), datadir.Disk{Path: path, Added: true})
	require.NoError(t, err)
	want := datadir.Disk{Path: path, ID: copied, MountPoint: n.blocks.Backing(eggs.DiskID(disk)).MountPoint}
	if d := n.dir.Identity().Disks[1]; servedIDs(n)[1] != copied || d != want {
		t.Errorf("after it was added: %v, %+v", n.blocks.Disks()[1], d)
	}
}

// TestSeedsOfTwoClusters: a new node joined whichever of two clusters with one key was named first.
func TestSeedsOfTwoClusters(t *testing.T) {
	for _, same := range []bool{true, false} {
		bubble.Run(t, func(t *testing.T) {
			c := newClones(t)
			c.runPeer(&wire.NodeStatus{})
			cluster := c.original.dir.Identity().ClusterID()
			if !same {
				cluster++
			}
			hello := func() *wire.Hello { return wire.NewHello(cluster, 9, "test") }
			c.answer("10.0.0.9", wire.ServerConfig{Hello: hello}, nil)
			cfg := c.config("10.0.0.4")
			cfg.Join = []string{peerHost + nodePort, "10.0.0.8" + nodePort, "10.0.0.9" + nodePort}
			n := c.take(cfg)
			require.NoError(t, n.listen())
			err := n.learnCluster()
			n.Close()
			joined := c.take(cfg).dir.Identity().Cluster != ""
			if joined != same || errors.Is(err, eggs.WrongCluster) == same {
				t.Errorf("one cluster: %v, joined: %v, %v", same, joined, err)
			}
		})
	}
}
