package authz

import (
	"crypto/tls"
	"encoding/binary"
	"fmt"
	"net"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"eggsfs/eggs"
	"eggsfs/internal/model/auth"
	"eggsfs/wire"
)

// rule says which roles may use a method or field. A role may do everything that a less privileged role may.
type rule struct {
	name    string // for error messages
	minRole auth.Role
	listed  bool                       // minRole was assigned explicitly
	fields  map[protowire.Number]*rule // rules for the message's fields; nil allows any content
	// checkValue describes a denied value of a number field, or returns "". It applies to all roles but the operator.
	checkValue func(uint64) string
}

// fields builds the rules for the fields of a message. minRole lists the field names by the least privileged role that
// may use them. A field that is not listed requires the operator role.
func fields(m proto.Message, minRole map[auth.Role]string, inner ...nested) map[protowire.Number]*rule {
	all := m.ProtoReflect().Descriptor().Fields()
	rules := make(map[protowire.Number]*rule, all.Len())
	for i := range all.Len() {
		f := all.Get(i)
		r := &rule{name: string(f.Name())}
		if f.Kind() == protoreflect.MessageKind {
			r.name = string(f.Message().Name())
		}
		rules[f.Number()] = r
	}
	for role, names := range minRole {
		for name := range strings.FieldsSeq(names) {
			r := rules[all.ByName(protoreflect.Name(name)).Number()]
			r.minRole, r.listed = role, true
		}
	}
	for _, in := range inner {
		r := rules[all.ByName(protoreflect.Name(in.field)).Number()]
		r.fields, r.checkValue = in.fields, in.checkValue
	}
	return rules
}

// nested holds the rules for the content of a field.
type nested struct {
	field      string
	fields     map[protowire.Number]*rule
	checkValue func(uint64) string
}

// firstDenied names the first thing in an encoded message that a role may not send, or returns "". It scans the
// encoding, because a message may hold megabytes and only its handler decodes it. Every occurrence of a field is
// checked, whichever one the decoder keeps.
func firstDenied(role auth.Role, rules map[protowire.Number]*rule, b []byte) string {
	for len(b) > 0 {
		number, kind, n := protowire.ConsumeTag(b)
		if n < 0 {
			return "a message that can't be read"
		}
		b = b[n:]
		size := protowire.ConsumeFieldValue(number, kind, b)
		if size < 0 {
			return "a message that can't be read"
		}
		value := b[:size]
		b = b[size:]
		r := rules[number]
		if r == nil {
			continue // a field of a later version, which the handler ignores too
		}
		if role > r.minRole {
			return r.name
		}
		if r.checkValue != nil {
			if what := r.checkValue(numberOf(kind, value)); what != "" {
				return what
			}
		}
		if r.fields != nil {
			body, _ := protowire.ConsumeBytes(value) // the handler rejects any other wire type
			if what := firstDenied(role, r.fields, body); what != "" {
				return what
			}
		}
	}
	return ""
}

// Forbidden returns the error, of Kind Permission, that denies the operation what to who.
func Forbidden(who auth.Identity, what string) error {
	may := "uses files"
	if who.Role == auth.Reader {
		may = "reads files"
	}
	return eggs.E("node.Authorize", eggs.Permission, fmt.Sprintf("%s only %s, and may not do this: %s", who, may, what))
}

// guard authorizes the requests of a client or reader key. It implements wire.Guard.
type guard struct{ who auth.Identity }

// GuardOf returns the guard for a connection, or nil if the peer has the cluster key.
func GuardOf(conn net.Conn) wire.Guard {
	if who := PeerOf(conn); who.Role != auth.Operator {
		return guard{who}
	}
	return nil
}

// PeerOf returns the identity of a connection's peer. A peer that TLS has not authenticated counts as an unnamed
// reader.
func PeerOf(conn net.Conn) auth.Identity {
	if t, ok := conn.(*tls.Conn); ok {
		if who, err := auth.PeerOf(t.ConnectionState()); err == nil {
			return who
		}
	}
	return auth.Identity{Role: auth.Reader}
}

// Allow implements wire.Guard.
func (g guard) Allow(m wire.Method, body []byte) error { return CheckRequest(g.who, m, body) }

// ReadsOnly serves wire.ReadsOnly.
func (g guard) ReadsOnly() bool { return g.who.Role == auth.Reader }

// CheckRequest fails with Kind Permission unless who may call method m with the encoded request body.
func CheckRequest(who auth.Identity, m wire.Method, body []byte) error {
	r := permissions[m]
	if r == nil || who.Role > r.minRole {
		return Forbidden(who, m.String())
	}
	if what := firstDenied(who.Role, r.fields, body); what != "" {
		return Forbidden(who, m.String()+" "+what)
	}
	if who.Volume != 0 {
		return checkConfined(who, m, body)
	}
	return nil
}

// numberOf decodes the value of a number field. The handler rejects a wire type that is not the field's.
func numberOf(kind protowire.Type, value []byte) uint64 {
	if kind == protowire.Fixed64Type {
		return binary.LittleEndian.Uint64(value)
	}
	n, _ := protowire.ConsumeVarint(value)
	return n
}
