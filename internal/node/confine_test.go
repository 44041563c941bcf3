package node

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"eggsfs/eggs"
	"eggsfs/internal/model/auth"
	"eggsfs/internal/node/authz"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/seed"
	"eggsfs/internal/testing/wait"
	"eggsfs/wire"
)

// confinedRequests has a valid request for all that a confined key may send about inodes. $x is a fixture's inode.
var confinedRequests = map[wire.Method][]string{
	wire.MethodShard: {
		"verbs{open_session{}}", "verbs{lease_ids{count:1}}", "verbs{construct{id:$leased dir:$dir}}",
		"verbs{add_inline{file:$open data:'x' crc:0xa93c5f93}}", "verbs{initiate_span{file:$open $span}}",
		"verbs{certify_span{file:$dirty $proof}}", "verbs{adopt_span{file:$open scratch:$scratch}}",
		"verbs{join_file{file:$open dir:$dir name:'file$n' target:$file}} verbs{link_file{file:$open dir:$dir name:'x$n'}}",
		"verbs{link_file{file:$open dir:$dir name:'x$n'}}", "verbs{order_names{dir:$dir limit:1}}",
		"verbs{reserve{dir:$other name:'x$n'}}", "verbs{release{dir:$other name:'x$n'}}", "verbs{scrap{file:$open}}",
		"verbs{set_attr{id:$file set:1}}", "verbs{set_xattr{id:$file name:'user.x'}}",
		"verbs{set_policy{dir:$other policies{files{}}}}", "verbs{symlink{dir:$dir name:'x$n' target:'x'}}",
		"verbs{unlink{dir:$dir name:'file$n' target:$file}}", "verbs{rename{dir:$dir from:'file$n' to:'x$n' target:$file}}",
		"verbs{undelete{dir:$dir name:'deleted$n' time:$deletedtime target:$deleted to:'x$n'}}",
		"verbs{register{id{$registration} create:true delegation:WANT}}", "verbs{unregister{id{$registration}}}",
		"verbs{register{id{$registration} delegation:RETURN locks{name:'x' ranges{end:1}}}}",
		"verbs{register{id{$registration} leases{number:1 name:'file$n' file:$file by_name:true}}}",
		"verbs{set_locks{id{$registration} locks{name:'file$n' ranges{end:1 write:true}}}}",
		"registrations{$registration} verbs{lease_ids{count:1}}", "verbs{lease_blocks{count:1 d:1}}",
		"verbs{add_leased_span{span{file:$open $span} lease:$lease $slot}}", "verbs{end_block_lease{lease:$lease}}",
		"verbs{add_delete_marker{dir:$dir name:'x$n'}}", "verbs{share_spans{file:$open source:$file size:4096}}",
		"verbs{complete_file{file:$open}}", "verbs{anchor_file{dir:$dir name:'file$n' target:$file}}",
		"verbs{add_link{dir:$dir name:'x$n' anchor:$anchor}}", "verbs{drop_link{stub:$ended anchor:$anchor}}",
		"verbs{drop_link{stub:$dropped anchor:$anchor}}", "verbs{forget_link{stub:$dropped}}",
		"verbs{resize_link{dir:$dir name:'link$n' anchor:$anchor}}",
		"verbs{note_reads{files:$file}}",
		"verbs{add_link{dir:$dir name:'x$n' source{dir:$dir name:'file$n' target:$file}}}",
		"verbs{place_link{link{stub:$stub anchor:$anchor dir:$dir name:'link$n'}}}",
	},
	wire.MethodShardQuery: {
		"lookup{dir:$other name:'present'}", "lookup{dir:$other name:'present' at:4000000000000000000}",
		"stat{ids:$file}", "stat{ids:$stub at:4000000000000000000}", "read_dir{dir:$other attrs:true}",
		"read_dir{dir:$other dirs:true}", "read_dir{dir:$other by_name:true}",
		"read_dir{dir:$other at:4000000000000000000}", "get_spans{file:$file}", "list_snapshots{dir:$other}",
		"browse{dir:$other holder:$holder exclusive:true}", "report_bad{blocks{file:$file block:1}}",
		"test_lock{dir:$dir client:1 locks{name:'file_000001' ranges{end:1 write:true}}}",
		"list_registrations{dir:$other after{}}", "list_registrations{client:1}", "get_extents{file:$file}",
		"list_links{anchor:$anchor}", "list_lost{}",
	},
	wire.MethodCdc: {
		"open_session{}", "mkdir{dir:$dir name:'x$n' delegate{process{}}}", "rmdir{dir:$dir name:'sub$n' target:$sub}",
		"rename_file{from_dir:$dir from:'file$n' target:$file to_dir:$root to:'x$n'}",
		"rename_directory{from_dir:$dir from:'sub$n' target:$sub to_dir:$root to:'x$n'}",
		"resurrect_directory{target:$removed dir:$dir name:'x$n'}", "link_file{file:$open dir:$dir name:'x$n'}",
		"anchor_file{dir:$dir name:'file$n' target:$file}",
		"add_link{dir:$root name:'x$n' source{dir:$dir name:'file$n' target:$file}}",
		"registrations{$registration} add_link{dir:$dir name:'x$n' anchor:$anchor}",
		"delete_version{dir:$dir name:'deleted$n' edge{time:$deletedtime target:$deleted owned:true}}",
		"set_object_lock{dir:$dir name:'file$n' edge{time:$filetime target:$file owned:true} release:true}",
	},
	wire.MethodHeartbeat: {""},
}

// idKinds classifies the fields of those requests that have the type of ids, by their names. The values are the foreign
// fixtures that are put in them. The others hold what is public, or what nobody can guess.
var idKinds = map[string]string{
	"dir from_dir to_dir anchor root roots moved_to volumes": "root dir other removed anchor",
	"id ids target": "root dir other removed anchor file deleted symlink open dirty stub ended leased",

	"file files scratch source stub after first replaces follows": "file deleted symlink open dirty scratch stub ended",
	"origin version former_successor":                             "file deleted",
	"lease":                                                       "lease",
	"session":                                                     "session",
	// A client's id is no secret (docs/adr/0051), but it reaches nothing outside the volume.
	"client": "client",

	"holder disk disks block blacklist apart gone near": "",
}

// otherNumbers are the 64-bit fields of those requests that are not ids.
const otherNumbers = "sequence lowest if_version offset offsets size sizes source_offset length after number start end " +
	"max_size max_bytes max_files mtime atime ctime life_ns free_since origin dir_time time until newest at before " +
	"since keep_for_ns epoch removals expire_after_ns unless_version from to moves stamp mode uid gid " +
	"registration limit begun update ended_leases lease waiting read left_before"

// foreignFixtures returns the names of the fixtures for a field, and fails for a new one.
func foreignFixtures(t *testing.T, f protoreflect.FieldDescriptor) []string {
	has := func(names string) bool { return slices.Contains(strings.Fields(names), string(f.Name())) }
	switch f.Kind() {
	case protoreflect.Fixed64Kind:
		if f.FullName() == "eggs.wire.Process.id" {
			return nil
		}
		for names, fixtures := range idKinds {
			if has(names) {
				return strings.Fields(fixtures)
			}
		}
	case protoreflect.Uint64Kind, protoreflect.Int64Kind, protoreflect.Sfixed64Kind, protoreflect.Sint64Kind:
		if has(otherNumbers) {
			return nil
		}
	default:
		return nil
	}
	t.Errorf("%s is not classified: add it to idKinds or otherNumbers", f.FullName())
	return nil
}

// confinedTest has a tenant, and beside it in the same shard another volume and directories in no volume.
type confinedTest struct {
	t       *testing.T
	n       *Node
	who     auth.Identity
	tenant  *rawCaller
	foreign []*fixture
	leased  sync.Map     // the ids of their directories and linked files
	recalls atomic.Int64 // of the foreign callers' leases. Those of registrations show in foreignState
}

func newConfinedTest(t *testing.T) *confinedTest {
	n := startNode(t, Config{BlockServices: 1, GCInterval: time.Hour})
	x, operator := &confinedTest{t: t, n: n}, newRawCaller(t, n, n.key, 100, 0)
	holders := []uint64{201, 202} // the foreign callers share one, or their queries would recall each other's leases
	for i, holder := range holders {
		go func() {
			_ = n.replicas.holders.ServeIn(t.Context(), 0, holder, nil, func(m *wire.Recall) error {
				if i > 0 && slices.ContainsFunc(m.Inodes, x.isLeased) {
					x.recalls.Add(1)
				}
				return nil
			})
		}()
		wait.Until(t, "the holder is connected", func() bool { return n.replicas.holders.Connected(holder) })
	}
	const volume = "new_volume{snapshot{keep_for_ns:1000000000000} versions{deletable:true}}"
	for i, options := range []string{volume, volume, ""} {
		mkdir := func(dir uint64, name, options string) uint64 {
			return operator.transact(fmt.Sprintf("mkdir{dir:%d name:'%s' %s}", dir, name, options)).Id
		}
		root, key := mkdir(uint64(eggs.Root), fmt.Sprint(i), options), n.key
		if options != "" {
			key = confinedKey(t, n, root, fmt.Sprint("key", i))
		}
		c := newRawCaller(t, n, key, uint64(101+i), eggs.InodeID(root).Shard())
		c.root, c.dir, c.other = root, mkdir(root, "dir", ""), mkdir(root, "other", "")
		c.holder = holders[min(i, 1)]
		f := c.newFixture()
		f.verbs("symlink{dir:$other name:'present' target:'x'}")
		if i == 0 {
			x.tenant, x.who = c, key.Holder()
			continue
		}
		for name := range strings.FieldsSeq("removed file deleted symlink open dirty scratch ended leased lease") {
			f.value(name)
		}
		for name := range strings.FieldsSeq("root dir other anchor file symlink") {
			x.leased.Store(f.id(name), true)
		}
		f.verbs("register{id{$registration} delegation:WANT}")
		if x.foreign = append(x.foreign, f); eggs.InodeID(f.id("removed")).Shard() != x.tenant.shard {
			t.Fatal("the directories are in several shards")
		}
	}
	return x
}

// isLeased reports whether a recall concerns the others. They also get those of the tenant's files and of unused ids,
// since a shard does not know the directory of a file.
func (x *confinedTest) isLeased(id uint64) bool {
	_, is := x.leased.Load(id)
	return is
}

func confinedKey(t *testing.T, n *Node, volume uint64, name string) *auth.Key {
	k, err := n.key.IssueIn(eggs.InodeID(volume), auth.Client, name)
	require.NoError(t, err)
	fact := &wire.KeyFact{Id: uint64(k.Holder().Key), Name: name, Role: "client", Volume: volume}
	_, err = n.client.CDC(t.Context(), &wire.CdcRequest{Op: &wire.CdcRequest_PutKey{PutKey: &wire.PutKey{Key: fact}}})
	require.NoError(t, err)
	return k
}

// foreignState returns all that the foreign callers can see, and renews their leases and registrations.
func (x *confinedTest) foreignState() (all []string) {
	for _, f := range x.foreign {
		f.c.must(wire.MethodHeartbeat, "")
		ids := "stat{ids:[$root,$dir,$other,$removed,$anchor,$file,$deleted,$symlink,$open,$dirty,$scratch,$stub,$ended]}"
		for _, q := range []string{
			"browse{dir:$other holder:$holder exclusive:true}",
			// The collector reads these two, which would recall an exclusive lease.
			"browse{dir:$root holder:$holder}", "browse{dir:$dir holder:$holder}",
			"browse{dir:$anchor holder:$holder}",
			ids, "list_snapshots{dir:$dir}", "list_registrations{dir:$dir}",
		} {
			reply := f.c.must(wire.MethodShardQuery, f.expand(q))
			clearFields(reply, "now usage stored silent_seconds generation unleased") // they change in the background
			all = append(all, prototext.MarshalOptions{}.Format(reply))
		}
		parent, err := x.n.client.QueryCDC(x.t.Context(), &wire.CdcQuery{
			Query: &wire.CdcQuery_GetParent{GetParent: &wire.GetParent{Dir: f.id("other")}},
		})
		require.NoError(x.t, err)
		transient := f.c.n.replicas.hosted(f.c.shard)
		garbage, err := transient.Query(x.t.Context(), &wire.ShardQuery{
			Shard: uint32(f.c.shard), Query: &wire.ShardQuery_ListTransient{
				ListTransient: &wire.ListTransient{Due: true, DueBefore: 1 << 62},
			},
		})
		require.NoError(x.t, err)
		list := garbage.GetListTransient()
		ended := slices.ContainsFunc(list.EndedLinks, func(l *wire.EndedLink) bool { return l.Stub == f.id("ended") })
		all = append(all, fmt.Sprint(parent.Parent, ended, slices.Contains(list.BlockLeases, f.id("lease"))))
	}
	return all
}

func clearFields(reply proto.Message, names string) {
	eachMessage(reply.ProtoReflect(), func(m protoreflect.Message) {
		for name := range strings.FieldsSeq(names) {
			if f := m.Descriptor().Fields().ByName(protoreflect.Name(name)); f != nil {
				m.Clear(f)
			}
		}
	})
}

// idField is a field of a request that holds an id.
type idField struct {
	in    protoreflect.Message
	field protoreflect.FieldDescriptor
}

func (x *confinedTest) idFields(req proto.Message) (all []idField) {
	eachMessage(req.ProtoReflect(), func(m protoreflect.Message) {
		for i := range m.Descriptor().Fields().Len() {
			if f := m.Descriptor().Fields().Get(i); x.permits(req, m, f) && len(foreignFixtures(x.t, f)) > 0 {
				all = append(all, idField{m, f})
			}
		}
	})
	return all
}

// permits reports whether the tenant may set a field that is not a message.
func (x *confinedTest) permits(req proto.Message, m protoreflect.Message, f protoreflect.FieldDescriptor) bool {
	if f.Kind() != protoreflect.Fixed64Kind || m.Has(f) {
		return true
	}
	idField{m, f}.set(1)
	defer m.Clear(f)
	body, err := proto.Marshal(req)
	require.NoError(x.t, err)
	return authz.CheckRequest(x.who, methodFor(req), body) == nil
}

func methodFor(req proto.Message) wire.Method {
	switch req.(type) {
	case *wire.ShardRequest:
		return wire.MethodShard
	case *wire.ShardQuery:
		return wire.MethodShardQuery
	case *wire.CdcRequest:
		return wire.MethodCdc
	}
	return wire.MethodHeartbeat
}

func (f idField) set(id uint64) {
	if !f.field.IsList() {
		f.in.Set(f.field, protoreflect.ValueOfUint64(id))
		return
	}
	f.in.Clear(f.field)
	f.in.Mutable(f.field).List().Append(protoreflect.ValueOfUint64(id))
}

// unusedLike returns an id of the same kind and shard that nothing has. Each call returns another one.
func (x *confinedTest) unusedLike(fixture string, id uint64) uint64 {
	start := uint64(1<<30 + x.tenant.sequence<<12)
	if fixture == "session" || fixture == "lease" || fixture == "client" {
		return id + start<<8
	}
	for like, number := eggs.InodeID(id), start; ; number++ {
		unused := eggs.MakeInodeID(like.Kind(), number)
		if like.IsAnchor() {
			unused = eggs.MakeAnchorID(number)
		}
		if unused.Shard() == like.Shard() {
			return uint64(unused)
		}
	}
}

// try sends a request with an id in one of its fields, and returns the reply without what differs between any two.
func (x *confinedTest) try(m wire.Method, text string, field int, id uint64, own *fixture) string {
	if m == wire.MethodShard || m == wire.MethodCdc {
		own = x.tenant.newFixture()
	}
	req := x.tenant.parse(m, own.expand(text))
	x.idFields(req)[field].set(id)
	reply := x.tenant.send(m, req)
	clearFields(reply, "time now deadline mtime atime ctime hash mac cookie disk block usage links generation since")
	clearFields(reply, "ctime_before")
	own.set("tried", id)
	names := slices.Sorted(maps.Keys(own.values))
	eachMessage(reply.ProtoReflect(), func(m protoreflect.Message) {
		for i := range m.Descriptor().Fields().Len() {
			if f := m.Descriptor().Fields().Get(i); f.Kind() == protoreflect.Fixed64Kind && m.Has(f) {
				value := m.Get(f)
				if f.IsList() {
					value = value.List().Get(0)
				}
				x.checkNotForeign(value.Uint(), id, text)
				role := slices.IndexFunc(names, func(name string) bool { return own.values[name] == value.String() })
				idField{m, f}.set(uint64(role + 2))
			}
		}
	})
	if m == wire.MethodShard && strings.Contains(text, "regist") { // or a borrowed id would keep its locks
		x.evictIn(x.tenant.dir, id)
	}
	return strings.NewReplacer(own.suffix, "", fmt.Sprintf("%016x", id), "ID").Replace(prototext.MarshalOptions{}.Format(reply))
}

func (x *confinedTest) checkNotForeign(id, tried uint64, text string) {
	for _, f := range x.foreign {
		for name, value := range f.values {
			if id != tried && value == fmt.Sprint(id) && name != "number" {
				x.t.Errorf("the reply to %s has the foreign %s", text, name)
			}
		}
	}
}

func (x *confinedTest) evictIn(dir, client uint64) {
	for _, c := range []uint64{x.tenant.id, client} {
		evict := &wire.Verb{Verb: &wire.Verb_Evict{Evict: &wire.Evict{Dir: dir, Client: c}}}
		_, err := x.n.client.Shard(x.t.Context(), x.tenant.shard, evict)
		require.NoError(x.t, err)
	}
}

// TestForeignIDs puts the ids of other volumes, and of no volume, into every id field of every request of a confined key.
// Each gets the same reply as an unused id, changes nothing, and recalls no lease.
func TestForeignIDs(t *testing.T) {
	needs.Time(t)
	x := newConfinedTest(t)
	before, trials := x.foreignState(), 0
	for _, m := range slices.Sorted(maps.Keys(confinedRequests)) {
		for _, text := range confinedRequests[m] {
			own := x.tenant.newFixture()
			valid := x.tenant.parse(m, own.expand(text))
			if e := refusalOf(x.tenant.send(m, valid)); e != nil {
				t.Fatalf("%s: %v", text, e.AsError())
			}
			x.evictIn(x.tenant.dir, x.tenant.id)
			for i, field := range x.idFields(valid) {
				if envelope := field.in == valid.ProtoReflect(); envelope && text != confinedRequests[m][0] &&
					!strings.Contains(text, "lease_ids") && !strings.Contains(text, "mkdir") {
					continue
				}
				for _, name := range foreignFixtures(t, field.field) {
					for k, f := range x.foreign {
						if k > 0 && seed.Sample(t, true, false) && name != "dir" && name != "file" && name != "open" {
							continue
						}
						id := f.set("session", f.c.sessions[m]).id(name)
						got, want := x.try(m, text, i, id, own), x.try(m, text, i, x.unusedLike(name, id), own)
						if trials++; got != want {
							t.Errorf("%s with the foreign %s in %s:\n%s\nwith an unused id:\n%s",
								text, name, field.field.FullName(), got, want)
						}
					}
				}
			}
			if f := x.foreign[0]; !strings.Contains(text, "$sub") && !strings.Contains(text, "$dropped") {
				x.tenant.send(m, x.tenant.parse(m, f.expand(text))) // all ids are foreign
			}
			if n := x.recalls.Load(); n > 0 {
				t.Fatalf("%s has caused %d recalls", text, n)
			}
			for i, after := range x.foreignState() {
				if after != before[i] {
					t.Fatalf("%s has changed\n%s\nto\n%s", text, before[i], after)
				}
			}
		}
	}
	t.Logf("%d pairs of requests", trials)
	x.checkOthersReached()
}

// checkOthersReached shows that the test sees an effect and a recall, and that a listing hides the others.
func (x *confinedTest) checkOthersReached() {
	own := x.tenant.newFixture()
	spans := x.tenant.must(wire.MethodShardQuery, own.expand("get_spans{file:$file neighbor_bits:32}"))
	neighbors := spans.(*wire.ShardAnswer).GetGetSpans().Neighbors
	for _, s := range neighbors {
		x.checkNotForeign(s.File, 0, "get_spans with neighbors")
	}
	all := x.tenant.must(wire.MethodShardQuery, "list_registrations{}").(*wire.ShardAnswer).GetListRegistrations()
	for _, g := range all.Registrations {
		x.checkNotForeign(g.Id.Dir, 0, "list_registrations")
	}
	if reported := x.n.replicas.hosted(x.tenant.shard).TakeBad(); len(neighbors) == 0 {
		x.t.Error("a file has no neighbors")
	} else {
		for _, b := range reported {
			x.checkNotForeign(b.File, 0, "report_bad")
		}
	}
	ctx, cancel := context.WithCancel(x.t.Context())
	defer cancel()
	x.foreignState()
	go func() { _, _ = x.n.client.Stat(ctx, eggs.InodeID(x.foreign[0].id("other"))) }()
	wait.Until(x.t, "an operator's query recalls the lease", func() bool { return x.recalls.Load() > 0 })
}

// TestConfinedRequestsAreComplete: TestForeignIDs has a request for each verb, query and operation that a confined key
// may send, and other methods name no inode.
func TestConfinedRequestsAreComplete(t *testing.T) {
	who := auth.Identity{Role: auth.Client, Volume: eggs.MakeInodeID(eggs.KindDirectory, 9)}
	withoutInodes := []wire.Method{
		wire.MethodWatchRoutes, wire.MethodPing, wire.MethodWatchRecalls, wire.MethodKeepLeases, wire.MethodRenewKey,
		wire.MethodCdcQuery, wire.MethodReportLoad,
	}
	for m := wire.Method(1); !strings.HasPrefix(m.String(), "method "); m++ {
		if authz.CheckRequest(who, m, nil) == nil && confinedRequests[m] == nil && !slices.Contains(withoutInodes, m) {
			t.Errorf("%s is not classified", m)
		}
	}
	verb := &wire.Verb{}
	for _, c := range []struct {
		method      wire.Method
		req, choice proto.Message
	}{
		{wire.MethodShard, &wire.ShardRequest{Verbs: []*wire.Verb{verb}}, verb},
		{wire.MethodShardQuery, &wire.ShardQuery{}, nil},
		{wire.MethodCdc, &wire.CdcRequest{}, nil},
		{wire.MethodCdcQuery, &wire.CdcQuery{}, nil},
	} {
		choice := c.req.ProtoReflect()
		if c.choice != nil {
			choice = c.choice.ProtoReflect()
		}
		fields := choice.Descriptor().Oneofs().Get(0).Fields()
		for i := range fields.Len() {
			f := fields.Get(i)
			choice.Mutable(f)
			body, err := proto.Marshal(c.req)
			require.NoError(t, err)
			if authz.CheckRequest(who, c.method, body) != nil || f.Name() == "get_facts" {
				continue
			}
			tested := slices.Concat(confinedRequests[c.method], snapshotRequests[c.method])
			if !strings.Contains(strings.Join(tested, " "), string(f.Name())+"{") {
				t.Errorf("confinedRequests has no %s", f.FullName())
			}
			checkClassified(t, f.Message())
		}
	}
}

// checkClassified covers the messages that no request of confinedRequests includes, too.
func checkClassified(t *testing.T, m protoreflect.MessageDescriptor) {
	for i := range m.Fields().Len() {
		if f := m.Fields().Get(i); f.Message() != nil {
			checkClassified(t, f.Message())
		} else if f.Name() != "volume" { // only operators may set it
			foreignFixtures(t, f)
		}
	}
}
