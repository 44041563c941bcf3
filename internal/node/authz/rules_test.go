package authz

import (
	"errors"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"eggsfs/eggs"
	"eggsfs/internal/model/auth"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// inspected maps the methods that have field rules to their request messages.
var inspected = map[wire.Method]proto.Message{
	wire.MethodShard: &wire.ShardRequest{}, wire.MethodShardQuery: &wire.ShardQuery{},
	wire.MethodCdc: &wire.CdcRequest{}, wire.MethodCdcQuery: &wire.CdcQuery{},
}

// allMethods lists the methods that have a name.
func allMethods() (all []wire.Method) {
	for m := wire.Method(1); !strings.HasPrefix(m.String(), "method "); m++ {
		all = append(all, m)
	}
	return all
}

// TestRulesAreComplete: every method, verb, query and operation is assigned to a role explicitly.
func TestRulesAreComplete(t *testing.T) {
	var walk func(at string, m protoreflect.MessageDescriptor, rules map[protowire.Number]*rule)
	walk = func(at string, m protoreflect.MessageDescriptor, rules map[protowire.Number]*rule) {
		for i := range m.Fields().Len() {
			f := m.Fields().Get(i)
			r := rules[f.Number()]
			if r == nil || !r.listed {
				t.Errorf("rules.go does not say who may use %s of %s", f.Name(), at)
			} else if r.fields != nil {
				walk(string(f.Message().Name()), f.Message(), r.fields)
			}
		}
	}
	for _, m := range allMethods() {
		if permissions[m] == nil {
			t.Errorf("rules.go does not say who may call %s", m)
		} else if x := inspected[m]; x != nil {
			walk(m.String(), x.ProtoReflect().Descriptor(), permissions[m].fields)
		}
	}
	walk("BlockRequest", (&wire.BlockRequest{}).ProtoReflect().Descriptor(), blockRules)
}

// deniedMessages returns one message of type t for each thing that the rules deny to a role.
func deniedMessages(role auth.Role, t protoreflect.MessageType, rules map[protowire.Number]*rule) map[string]protoreflect.Message {
	all := map[string]protoreflect.Message{}
	for i := range t.Descriptor().Fields().Len() {
		f := t.Descriptor().Fields().Get(i)
		r := rules[f.Number()]
		with := func(name string, set func(m protoreflect.Message)) {
			m := t.New()
			set(m)
			all[name] = m
		}
		switch {
		case role > r.minRole && f.IsList() && f.Message() == nil:
			with(r.name, func(m protoreflect.Message) { m.Mutable(f).List().Append(m.Mutable(f).List().NewElement()) })
		case role > r.minRole && f.IsList():
			with(r.name, func(m protoreflect.Message) { m.Mutable(f).List().AppendMutable() })
		case role > r.minRole && f.Kind() == protoreflect.Fixed64Kind:
			with(r.name, func(m protoreflect.Message) { m.Set(f, protoreflect.ValueOfUint64(1)) })
		case role > r.minRole && f.Message() != nil:
			with(r.name, func(m protoreflect.Message) { m.Mutable(f) })
		case role > r.minRole && f.Enum() != nil:
			with(r.name, func(m protoreflect.Message) { m.Set(f, protoreflect.ValueOfEnum(1)) })
		case role > r.minRole:
			with(r.name, func(m protoreflect.Message) { m.Set(f, protoreflect.ValueOfBool(true)) })
		case r.checkValue != nil && f.Name() == "clear":
			with("SetPolicy of the tag versions", func(m protoreflect.Message) { m.Set(f, protoreflect.ValueOfUint32(33)) })
		case r.checkValue != nil:
			with("SetPolicy of the root", func(m protoreflect.Message) { m.Set(f, protoreflect.ValueOfUint64(uint64(eggs.Root))) })
		case r.fields != nil:
			inner := t.New().NewField(f)
			if f.IsList() {
				inner = inner.List().NewElement()
			}
			for name, x := range deniedMessages(role, inner.Message().Type(), r.fields) {
				with(name, func(m protoreflect.Message) {
					if f.IsList() {
						m.Mutable(f).List().Append(protoreflect.ValueOfMessage(x))
					} else {
						m.Set(f, protoreflect.ValueOfMessage(x))
					}
				})
			}
		}
	}
	return all
}

// TestRulesAreEnforced: a request that uses anything reserved for a more privileged role is denied, and the error says
// what was denied.
func TestRulesAreEnforced(t *testing.T) {
	for _, role := range []auth.Role{auth.Reader, auth.Client} {
		who := auth.Identity{Role: role}
		wantDenied := func(what string, err error) {
			t.Helper()
			if !errors.Is(err, eggs.Permission) || !strings.Contains(err.Error(), what) {
				t.Errorf("%s requests %s: %v", role, what, err)
			}
		}
		checkFields := func(x proto.Message, rules map[protowire.Number]*rule, check func([]byte) error) {
			for name, req := range deniedMessages(role, x.ProtoReflect().Type(), rules) {
				body, err := proto.Marshal(req.Interface())
				require.NoError(t, err)
				wantDenied(name, check(body))
			}
		}
		for _, m := range allMethods() {
			check := func(body []byte) error { return CheckRequest(who, m, body) }
			if role > permissions[m].minRole {
				wantDenied(m.String(), check(nil))
			} else if x := inspected[m]; x != nil {
				checkFields(x, permissions[m].fields, check)
			}
		}
		checkFields(&wire.BlockRequest{}, blockRules, func(b []byte) error { return CheckBlockRequest(who, b) })
	}
}

// Data sets are read with reader keys, so even a confined one records its reads.
func TestReaderRecordsReads(t *testing.T) {
	verb := &wire.Verb{Verb: &wire.Verb_NoteReads{NoteReads: &wire.NoteReads{Files: []uint64{1}}}}
	body, err := proto.Marshal(&wire.ShardRequest{Shard: 1, Verbs: []*wire.Verb{verb}})
	require.NoError(t, err)
	who := auth.Identity{Role: auth.Reader, Volume: eggs.MakeInodeID(eggs.KindDirectory, 9)}
	require.NoError(t, CheckRequest(who, wire.MethodShard, body))
}
