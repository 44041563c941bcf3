package node

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/keys"
	"eggsfs/internal/model/auth"
	"eggsfs/internal/node/authz"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
	"eggsfs/wire"
)

// startNode starts a node that is a cluster by itself, and waits until it is ready.
func startNode(t *testing.T, cfg Config) *Node {
	t.Helper()
	cfg.Data, cfg.Listen, cfg.HTTP, cfg.Reserve = t.TempDir(), "127.0.0.1:0", "off", 1<<20
	n, err := Start(cfg)
	require.NoError(t, err)
	t.Cleanup(n.Close)
	select {
	case <-n.Ready():
	case <-time.After(wait.Limit):
		t.Fatal(n.Waiting())
	}
	if v := n.writes(); v != wire.MaxVersion { // it would refuse the verbs of later versions
		t.Fatalf("the node is ready, but writes entries of version %d", v)
	}
	if groups := len(n.replicas.cdcState.Facts().Groups); groups != eggs.Groups {
		t.Fatalf("the node is ready with %d of %d groups placed", groups, eggs.Groups)
	}
	return n
}

// keyFor makes a key file, and lists the key.
func keyFor(t *testing.T, n *Node, role auth.Role, name string) (*auth.Key, string) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "key")
	_, err := n.client.MakeKey(t.Context(), role.String(), name, path)
	require.NoError(t, err)
	k, err := auth.LoadKey(path)
	require.NoError(t, err)
	return k, path
}

// TestRoles asks a real node for all that a reader and a client may not, and then works with their keys as people do.
func TestRoles(t *testing.T) {
	needs.Time(t)
	n := startNode(t, Config{BlockServices: 3, BlockTLS: "on"})
	// A new shard's leader writes its first entry in the background, possibly after the node is ready.
	wait.Until(t, "shard 0 has its first entry", func() bool { return n.replicas.Group(0).Hash() != 0 })
	for _, role := range []auth.Role{auth.Reader, auth.Client} {
		k, _ := keyFor(t, n, role, "asks-as-"+role.String())
		entry, sum := n.replicas.Group(0).HashAt()
		facts := n.replicas.cdcState.Facts()
		askForbidden(t, n, k)
		askForbiddenBlocks(t, n, k)
		if e, s := n.replicas.Group(0).HashAt(); e != entry || s != sum {
			t.Errorf("a %s changed shard 0: entry %d with hash %x, before %d with %x", role, e, s, entry, sum)
		}
		if now := n.replicas.cdcState.Facts(); now.Version != facts.Version {
			t.Errorf("a %s changed the facts: version %d with %d groups, before %d with %d",
				role, now.Version, len(now.Groups), facts.Version, len(facts.Groups))
		}
	}
	checkClientList(t, n)
	workWithRoles(t, n)
	checkActors(t, n)
}

// refusedInWords checks the error for something that a key may not do.
func refusedInWords(t *testing.T, who auth.Identity, what string, err error) {
	t.Helper()
	if !errors.Is(err, eggs.Permission) || !strings.Contains(err.Error(), "role "+who.Role.String()) ||
		!strings.Contains(err.Error(), what) {
		t.Errorf("%s asks for %s: %v", who, what, err)
	}
}

// deniedRequests sets each field of the empty message req in turn, including nested ones. It returns the variants that
// check denies, by what the error names.
func deniedRequests(t *testing.T, req proto.Message, check func([]byte) error) map[string]wire.Message {
	const maxDepth = 4 // of a quota in a ShardRequest
	denied := map[string]wire.Message{}
	var walk func(m protoreflect.Message, depth int)
	walk = func(m protoreflect.Message, depth int) {
		for i := range m.Descriptor().Fields().Len() {
			f := m.Descriptor().Fields().Get(i)
			var inner protoreflect.Message
			switch {
			case f.Message() != nil && f.IsList():
				inner = m.Mutable(f).List().AppendMutable().Message()
			case f.Message() != nil && !f.IsMap():
				inner = m.Mutable(f).Message()
			case f.Kind() == protoreflect.BoolKind && !f.IsList():
				m.Set(f, protoreflect.ValueOfBool(true))
			case f.Kind() == protoreflect.Fixed64Kind && !f.IsList():
				m.Set(f, protoreflect.ValueOfUint64(uint64(eggs.Root)))
			}
			body, err := proto.Marshal(req)
			require.NoError(t, err)
			if err := check(body); err != nil {
				_, what, _ := strings.Cut(err.Error(), "may not do this: ")
				denied[what] = proto.Clone(req).(wire.Message)
			} else if inner != nil && depth < maxDepth {
				walk(inner, depth+1)
			}
			m.Clear(f)
		}
	}
	walk(req.ProtoReflect(), 1)
	return denied
}

func askForbidden(t *testing.T, n *Node, k *auth.Key) {
	who, asked := k.Holder(), 0
	dial := func(node eggs.NodeID) (*wire.Conn, error) {
		return wire.Dial(t.Context(), wire.DialConfig{
			Addr: n.Addr(), Hello: wire.NewHello(0, node, "test"),
			Dial: func(ctx context.Context, addr string) (net.Conn, error) {
				conf, err := k.ClientTLS(auth.Identity{}, wire.ALPNRPC)
				if err != nil {
					return nil, err
				}
				return wire.DialTLS(ctx, wire.Machine, addr, conf)
			},
		})
	}
	if _, err := dial(n.id); !errors.Is(err, eggs.Permission) {
		t.Errorf("%s says that it is a node: %v", who, err)
	}
	conn, err := dial(0)
	require.NoError(t, err)
	defer conn.Close()
	ask := func(m wire.Method, what string, req wire.Message) {
		asked++
		ctx, cancel := context.WithTimeout(t.Context(), wait.Limit)
		defer cancel()
		refusedInWords(t, who, what, conn.Call(ctx, m, req, &wire.Empty{}))
	}
	requests := map[wire.Method]proto.Message{
		wire.MethodShard: &wire.ShardRequest{}, wire.MethodShardQuery: &wire.ShardQuery{},
		wire.MethodCdc: &wire.CdcRequest{}, wire.MethodCdcQuery: &wire.CdcQuery{},
	}
	for m := wire.Method(1); !strings.HasPrefix(m.String(), "method "); m++ {
		check := func(body []byte) error { return authz.CheckRequest(who, m, body) }
		if check(nil) != nil {
			ask(m, m.String(), &wire.Empty{})
		} else if x := requests[m]; x != nil {
			for what, req := range deniedRequests(t, x, check) {
				ask(m, what, req)
			}
		}
	}
	if asked < 40 {
		t.Errorf("only %d things are forbidden to %s", asked, who)
	}
}

func askForbiddenBlocks(t *testing.T, n *Node, k *auth.Key) {
	who := k.Holder()
	denied := deniedRequests(t, &wire.BlockRequest{}, func(b []byte) error { return authz.CheckBlockRequest(who, b) })
	if len(denied) < 3 {
		t.Errorf("only %d block requests are forbidden to %s", len(denied), who)
	}
	for name, req := range denied {
		conf, err := k.ClientTLS(auth.Identity{}, wire.ALPNBlock)
		require.NoError(t, err)
		conn, err := wire.DialTLS(t.Context(), wire.Machine, n.Addr(), conf)
		require.NoError(t, err)
		reply := &wire.BlockReply{}
		if err = wire.WriteBlockFrame(conn, req); err == nil {
			err = wire.ReadBlockFrame(conn, reply)
		}
		if err == nil {
			err = reply.Error.AsError()
		}
		refusedInWords(t, who, name, err)
		conn.Close()
	}
}

// open connects with a key file.
func open(t *testing.T, n *Node, path string) *client.Client {
	t.Helper()
	c, err := client.Open(t.Context(), client.Config{
		Addrs: []string{n.Addr()}, KeyFile: path, BlockTLS: "on", Timeout: wait.Limit, WriteBehind: true,
	})
	require.NoError(t, err)
	t.Cleanup(func() { c.Close() })
	return c
}

// workWithRoles does what a mount and the command line do: a client changes files, and a reader reads them.
func workWithRoles(t *testing.T, n *Node) {
	_, clientKey := keyFor(t, n, auth.Client, "mount")
	_, readerKey := keyFor(t, n, auth.Reader, "ci")
	c, r, ctx := open(t, n, clientKey), open(t, n, readerKey), t.Context()
	data := bytes.Repeat([]byte("words "), 100_000) // more than is kept in a shard
	var dir, file client.Attr
	must := func(what string, err error) {
		t.Helper()
		if err != nil {
			t.Fatalf("%s: %v", what, err)
		}
	}
	dir, err := c.Mkdir(ctx, eggs.Root, "d", client.CreateOptions{Mode: 0o755})
	must("mkdir", err)
	w, err := c.Create(ctx, dir.ID, "f", client.CreateOptions{Mode: 0o644})
	must("create", err)
	_, err = w.Write(data)
	must("write", err)
	_, err = w.Close(ctx)
	must("close", err)
	must("rename", c.Rename(ctx, dir.ID, "f", eggs.Root, "g", false))
	must("unlink", c.Unlink(ctx, eggs.Root, "g", 0))
	must("undelete", c.Restore(ctx, "/g", client.Restore{}))
	must("sync", c.Sync(ctx))
	for _, x := range []*client.Client{c, r} {
		file, err = x.Walk(ctx, "/g")
		must("look up", err)
		f, err := x.Open(ctx, file.ID)
		must("open", err)
		got, err := io.ReadAll(io.NewSectionReader(f, 0, f.Size()))
		must("read", err)
		if !bytes.Equal(got, data) {
			t.Errorf("read %d bytes, and they are others", len(got))
		}
		must("close", f.Close())
		_, _, _, err = x.ReadDir(ctx, eggs.Root, 0, 10, true)
		must("list", err)
		_, err = x.StatFS(ctx)
		must("df", err)
		wait.NoError(t, "the node reports its status", func() error { // it counts as silent if it takes seconds
			st, err := x.ClusterStatus(ctx)
			must("status", err)
			if len(st.Silent) > 0 {
				return fmt.Errorf("%v", st.Problems)
			}
			return nil
		})
	}
	_, err = r.Mkdir(ctx, eggs.Root, "x", client.CreateOptions{})
	refusedInWords(t, auth.Identity{Role: auth.Reader}, "Cdc", err)
	refusedInWords(t, auth.Identity{Role: auth.Reader}, "Shard", r.Unlink(ctx, eggs.Root, "g", 0))
	if _, err := c.Walk(ctx, "/g"); err != nil {
		t.Errorf("a reader has removed a file: %v", err)
	}
	revokeInUse(t, n, r, readerKey)
	if _, err := c.Walk(ctx, "/g"); err != nil {
		t.Errorf("another key has ended with the one that was revoked: %v", err)
	}
}

// revokeInUse revokes the key ci, with which r is connected.
func revokeInUse(t *testing.T, n *Node, r *client.Client, file string) {
	const says = "the key ci was revoked"
	require.NoError(t, keys.Revoke(t.Context(), n.client, "ci"))
	var err error
	wait.Until(t, "the revoked key is refused", func() bool {
		_, err = r.Stat(t.Context(), eggs.Root)
		return err != nil
	})
	if !errors.Is(err, eggs.Permission) || !strings.Contains(err.Error(), says) {
		t.Errorf("an open connection: %v", err)
	}
	_, err = client.Open(t.Context(), client.Config{Addrs: []string{n.Addr()}, KeyFile: file, Timeout: wait.Limit})
	if !errors.Is(err, eggs.Permission) || !strings.Contains(err.Error(), says) {
		t.Errorf("a new connection: %v", err)
	}
	if err := keys.Revoke(t.Context(), n.client, "ci"); !errors.Is(err, eggs.NotExist) {
		t.Errorf("it is revoked again: %v", err)
	}
	if _, next := keyFor(t, n, auth.Reader, "ci"); os.Rename(next, file) != nil {
		t.Fatal("the key file is not replaced")
	}
	wait.NoError(t, "the client uses the new key in its file", func() error {
		_, err := r.Stat(t.Context(), eggs.Root)
		return err
	})
}
