package node

import (
	"context"
	"fmt"
	"net"
	"os"
	"strconv"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"eggsfs/eggs"
	"eggsfs/internal/model/auth"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// rawCaller sends requests that are written in protobuf's text format, with one key.
type rawCaller struct {
	t        *testing.T
	n        *Node
	conn     *wire.Conn
	shard    eggs.ShardID
	id       uint64 // as a client
	holder   uint64
	sessions map[wire.Method]uint64
	sequence uint64

	root, dir, other uint64 // directories in the shard
	fixtures         int
}

func newRawCaller(t *testing.T, n *Node, k *auth.Key, id uint64, shard eggs.ShardID) *rawCaller {
	conn, err := wire.Dial(t.Context(), wire.DialConfig{
		Addr: n.Addr(), Hello: wire.NewHello(0, 0, "test"),
		Dial: func(ctx context.Context, addr string) (net.Conn, error) {
			conf, err := k.ClientTLS(auth.Identity{}, wire.ALPNRPC)
			if err != nil {
				return nil, err
			}
			return wire.DialTLS(ctx, wire.Machine, addr, conf)
		},
	})
	require.NoError(t, err)
	t.Cleanup(conn.Close)
	c := &rawCaller{t: t, n: n, conn: conn, id: id, shard: shard, sessions: map[wire.Method]uint64{}}
	open := fmt.Sprintf("open_session{client:%d}", id)
	c.sessions[wire.MethodShard] = c.change("verbs{" + open + "}").Results[0].GetSessionOpened().Session
	c.sessions[wire.MethodCdc] = c.transact(open).Session
	return c
}

// parse returns a request with the caller's session and ids.
func (c *rawCaller) parse(m wire.Method, text string) proto.Message {
	var req proto.Message
	switch c.sequence++; m {
	case wire.MethodShard:
		req, text = &wire.ShardRequest{}, fmt.Sprintf("shard:%d %s", c.shard, text)
	case wire.MethodCdc:
		req = &wire.CdcRequest{}
	case wire.MethodCdcQuery:
		req = &wire.CdcQuery{}
	case wire.MethodShardQuery:
		req, text = &wire.ShardQuery{}, fmt.Sprintf("shard:%d holder:%d %s", c.shard, c.holder, text)
	default:
		req, text = &wire.Heartbeat{}, fmt.Sprintf("shards:%d client:%d", c.shard, c.id)
	}
	if s := c.sessions[m]; s != 0 {
		text += fmt.Sprintf(" session:%d sequence:%d lowest:%[2]d holder:%d client:%d", s, c.sequence, c.holder, c.id)
	}
	if err := prototext.Unmarshal([]byte(text), req); err != nil {
		c.t.Fatalf("%s: %v", text, err)
	}
	return req
}

// send returns the reply. An error of the call becomes a reply, too.
func (c *rawCaller) send(m wire.Method, req proto.Message) proto.Message {
	reply := map[wire.Method]wire.Message{
		wire.MethodShard: &wire.ShardReply{}, wire.MethodCdc: &wire.CdcReply{}, wire.MethodCdcQuery: &wire.CdcAnswer{},
		wire.MethodShardQuery: &wire.ShardAnswer{}, wire.MethodHeartbeat: &wire.HeartbeatReply{},
	}[m]
	c.addCookies(req.ProtoReflect(), m == wire.MethodCdc)
	if err := c.conn.Call(c.t.Context(), m, req.(wire.Message), reply); err != nil {
		return &wire.ShardReply{Error: wire.ErrorOf(err)}
	}
	return reply.(proto.Message)
}

// addCookies gives every file its valid cookie, as if the caller had stolen it.
func (c *rawCaller) addCookies(req protoreflect.Message, none bool) {
	files := map[protoreflect.Name][]protoreflect.Name{
		"cookie": {"file", "id"}, "scratch_cookie": {"scratch"}, "source_cookie": {"source"},
	}
	eachMessage(req, func(m protoreflect.Message) {
		fields := m.Descriptor().Fields()
		for cookie, names := range files {
			for _, name := range names {
				if f, file := fields.ByName(cookie), fields.ByName(name); f != nil && file != nil && !none {
					m.Set(f, protoreflect.ValueOfBytes(c.n.key.Cookie(eggs.InodeID(m.Get(file).Uint()))))
				}
			}
		}
	})
}

// eachMessage calls f for m and for all messages in it.
func eachMessage(m protoreflect.Message, f func(protoreflect.Message)) {
	f(m)
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		switch field := fields.Get(i); {
		case field.Message() == nil || field.IsMap() || !m.Has(field):
		case field.IsList():
			for j := range m.Get(field).List().Len() {
				eachMessage(m.Get(field).List().Get(j).Message(), f)
			}
		default:
			eachMessage(m.Get(field).Message(), f)
		}
	}
}

func refusalOf(reply proto.Message) *wire.Error {
	if r, ok := reply.(interface{ GetError() *wire.Error }); ok {
		return r.GetError()
	}
	return nil
}

func (c *rawCaller) must(m wire.Method, text string) proto.Message {
	c.t.Helper()
	reply := c.send(m, c.parse(m, text))
	if e := refusalOf(reply); e != nil {
		c.t.Fatalf("%s: %v", text, e.AsError())
	}
	return reply
}

func (c *rawCaller) change(text string) *wire.ShardReply {
	c.t.Helper()
	return c.must(wire.MethodShard, text).(*wire.ShardReply)
}

func (c *rawCaller) transact(text string) *wire.CdcReply {
	c.t.Helper()
	return c.must(wire.MethodCdc, text).(*wire.CdcReply)
}

// fixture is a set of inodes in a caller's directories. Each is made when a request first names it as a variable.
type fixture struct {
	c      *rawCaller
	suffix string // of its names
	values map[string]string
}

func (c *rawCaller) newFixture() *fixture {
	c.fixtures++
	f := &fixture{c: c, suffix: fmt.Sprintf("_%06d", c.fixtures), values: map[string]string{}}
	f.set("root", c.root).set("dir", c.dir).set("other", c.other).set("client", c.id).set("number", c.fixtures)
	f.set("holder", c.holder)
	f.values["n"], f.values["span"] = f.suffix, spanFields
	return f
}

const spanFields = "size:4096 d:1 stripes:1 cell_size:4096 crc:1 block_crcs:1 stripe_crcs:1"

func (f *fixture) set(name string, v any) *fixture {
	f.values[name] = fmt.Sprint(v)
	return f
}

func (f *fixture) expand(text string) string { return os.Expand(text, f.value) }

func (f *fixture) id(name string) uint64 {
	id, err := strconv.ParseUint(f.value(name), 10, 64)
	require.NoError(f.c.t, err)
	return id
}

func (f *fixture) verbs(verbs ...string) []*wire.Result {
	f.c.t.Helper()
	return f.c.change(f.expand("verbs{" + strings.Join(verbs, "} verbs{") + "}")).Results
}

// proof is what a disk would return, so that the test needs to write no block.
func (f *fixture) proof(c *wire.Certificate) string {
	mac := f.c.n.key.Blocks().WriteProof(auth.BlockCert{
		Disk: eggs.DiskID(c.Disk), Block: eggs.BlockID(c.Block), Size: 4096, CRC: 1,
	})
	text := prototext.Format(&wire.Proof{Disk: c.Disk, Block: c.Block, Mac: mac})
	return "proofs{" + strings.ReplaceAll(text, "$", `\x24`) + "}"
}

// written returns a file under construction with a span, and the span's proof.
func (f *fixture) written() (id uint64, proof string) {
	r := f.verbs("construct{}", "initiate_span{$span}")
	return r[0].GetConstructed().Id, f.proof(r[1].GetSpanInitiated().Certificates[0])
}

// linked returns a new file with a block, and the time of its edge.
func (f *fixture) linked(name string) (id uint64, time int64) {
	id, proof := f.written()
	r := f.verbs(fmt.Sprintf("certify_span{file:%d %s}", id, proof),
		fmt.Sprintf("link_file{file:%d dir:$dir name:'%s$n'}", id, name))
	return id, r[1].GetLinked().Time
}

func (f *fixture) value(name string) string {
	if _, made := f.values[name]; !made {
		f.make(name)
	}
	return f.values[name]
}

func (f *fixture) make(name string) {
	switch name {
	case "file", "filetime":
		id, time := f.linked("file")
		f.set("file", id).set("filetime", time)
	case "deleted", "deletedtime":
		id, time := f.linked("deleted")
		f.set("deleted", id).set("deletedtime", time).verbs("unlink{dir:$dir name:'deleted$n'}")
	case "symlink":
		f.set(name, f.verbs("symlink{dir:$dir name:'symlink$n' target:'x'}")[0].GetSymlinkMade().Id)
	case "open":
		f.set(name, f.verbs("construct{}", "complete_file{}")[0].GetConstructed().Id)
	case "dirty", "proof":
		id, proof := f.written()
		f.set("dirty", id).set("proof", proof)
	case "scratch":
		id, proof := f.written()
		f.set(name, id).verbs("certify_span{file:$scratch " + proof + "}")
	case "leased":
		f.set(name, f.verbs("lease_ids{count:1}")[0].GetIdsLeased().Ids[0])
	case "lease", "slot":
		c := f.verbs("lease_blocks{count:1 d:1}")[0].GetBlocksLeased().Certificates[0]
		f.set("lease", c.Block).set("slot", f.proof(c))
	case "anchor", "stub":
		id, _ := f.linked("link")
		s := f.verbs(fmt.Sprintf("anchor_file{dir:$dir name:'link$n' target:%d}", id))[0].GetStub()
		f.set("anchor", s.Anchor).set("stub", s.Id)
	case "ended":
		r := f.verbs("add_link{dir:$dir name:'ended$n' anchor:$anchor}", "unlink{dir:$dir name:'ended$n'}")
		f.set(name, r[0].GetStub().Id)
	case "dropped":
		f.set(name, f.value("ended")).verbs("drop_link{stub:$ended anchor:$anchor}")
	case "registration":
		f.set(name, f.expand("dir:$dir client:$client number:$number"))
		f.verbs("register{id{$registration} create:true}",
			"set_locks{id{$registration} locks{name:'file$n' ranges{end:1 write:true}}}")
	case "sub":
		f.set(name, f.c.transact(f.expand("mkdir{dir:$dir name:'sub$n'}")).Id)
	case "removed":
		f.set(name, f.c.transact(f.expand("mkdir{dir:$dir name:'removed$n'}")).Id)
		f.c.transact(f.expand("rmdir{dir:$dir name:'removed$n' target:$removed}"))
	default:
		f.c.t.Fatalf("no fixture is called %q", name)
	}
}
