package authz

import (
	"net"
	"strings"
	"testing"

	"eggsfs/internal/model/actor"
	"eggsfs/internal/model/auth"
	"eggsfs/wire"
)

// TestNameSender: key and host come from the connection, whatever a client sends.
func TestNameSender(t *testing.T) {
	process := &wire.Process{Host: "gpu2", Program: "eggsfuse"}
	wrong := &wire.Actor{Key: 1, Host: "other", Program: strings.Repeat("x", 1000)}
	corrected := actor.Actor{Key: 7, Host: "gpu2", Program: strings.Repeat("x", 20)}
	for _, c := range []struct {
		says  string
		hello *wire.Hello
		claim *wire.Actor
		want  actor.Actor
	}{
		{"the first release", &wire.Hello{}, nil, actor.Actor{Key: 7, Host: "10.0.0.1"}},
		{"a released mount", &wire.Hello{Process: process}, nil, actor.Actor{Key: 7, Host: "gpu2", Program: "eggsfuse"}},
		{"a wrong claim", &wire.Hello{Process: process}, wrong, corrected},
		{"a wrong hello", &wire.Hello{Process: process, Node: 1, Actor: wrong}, nil, corrected},
	} {
		ctx := wire.WithGuard(t.Context(), guard{auth.Identity{Role: auth.Client, Key: 7}})
		ctx = wire.WithOrigin(ctx, &wire.Origin{Hello: c.hello, Addr: &net.TCPAddr{IP: net.IPv4(10, 0, 0, 1)}})
		unlink := &wire.Verb{Verb: &wire.Verb_Unlink{}, Actor: c.claim}
		create := &wire.Verb{Verb: &wire.Verb_LinkFile{LinkFile: &wire.LinkFile{IfAbsent: true}}, Actor: c.claim}
		rmdir := &wire.CdcRequest{Op: &wire.CdcRequest_Rmdir{}, Actor: c.claim}
		NameSender(ctx, &wire.ShardRequest{Verbs: []*wire.Verb{unlink, create}})
		NameSender(ctx, rmdir)
		if actor.FromWire(unlink.Actor) != c.want || actor.FromWire(rmdir.Actor) != c.want || create.Actor != nil {
			t.Errorf("%s: unlink by %v, rmdir by %v, create by %v", c.says, unlink.Actor, rmdir.Actor, create.Actor)
		}
	}
}
