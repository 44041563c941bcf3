package adminlog

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/model/actor"
	"eggsfs/wire"
)

// run gives a test a log whose paths are out of reach, and checks the texts of the events that it leaves.
func run(t *testing.T, want string, test func(context.Context, *Log)) {
	synctest.Test(t, func(t *testing.T) {
		l := New(slog.New(slog.DiscardHandler), func(ctx context.Context, _ eggs.InodeID) (string, error) {
			<-ctx.Done()
			return "", ctx.Err()
		})
		go l.Run(t.Context())
		test(wire.WithOrigin(t.Context(), &wire.Origin{Hello: &wire.Hello{}}), l)
		time.Sleep(time.Hour)
		var texts []string
		for _, e := range l.List(t.Context()) {
			texts = append(texts, e.Text)
		}
		if got := strings.Join(texts, "|"); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}

// TestOutcomes: refusals, retries and the requests of nodes are no events.
func TestOutcomes(t *testing.T) {
	run(t, `done|outcome unknown: cut|done|a\nb`, func(ctx context.Context, l *Log) {
		l.Served(ctx, &wire.Notice{Text: "refused"}, &wire.CdcReply{Error: wire.ErrorOf(eggs.Exist)}, nil)
		l.Served(ctx, &wire.Notice{Text: "follower"}, nil, eggs.NotLeader)
		l.Served(wire.WithOrigin(ctx, &wire.Origin{Hello: &wire.Hello{Node: 1}}), &wire.Notice{Text: "node"}, nil, nil)
		l.Served(ctx, &wire.Notice{Text: "done"}, &wire.CdcReply{}, nil)
		l.Served(ctx, &wire.Notice{Text: "done"}, nil, nil)
		l.Served(ctx, &wire.Notice{Text: "cut"}, nil, eggs.Indeterminate)
		l.Served(ctx, &wire.Notice{Text: "done"}, nil, nil)
		l.Served(ctx, &wire.Notice{Text: "a\nb"}, nil, nil)
	})
}

// TestLimitOfKeys: a restricted key has ten events a minute, and one that counts the rest.
func TestLimitOfKeys(t *testing.T) {
	run(t, "0|1|2|3|4|5|6|7|8|9|other|made 15 more changes within a minute, not listed|later", func(_ context.Context, l *Log) {
		for i := range 25 {
			l.add(entry{change: changef("%d", i), by: actor.Actor{Key: 1}})
		}
		l.add(entry{change: changef("other"), by: actor.Actor{Key: 2}})
		time.Sleep(time.Minute + time.Second)
		l.add(entry{change: changef("later"), by: actor.Actor{Key: 1}})
	})
}

// TestUnknownPath: an event is written although a shard on its path is down.
func TestUnknownPath(t *testing.T) {
	run(t, fmt.Sprintf("changed directory %v", eggs.Root), func(_ context.Context, l *Log) {
		l.add(entry{change: changef("changed").at(uint64(eggs.Root), "")})
	})
}

// TestBusyActorDisplacesNoOther: a mirror creates and removes a snapshot in each round.
func TestBusyActorDisplacesNoOther(t *testing.T) {
	l := New(slog.New(slog.DiscardHandler), nil)
	l.write(entry{change: changef("set a policy"), by: actor.Actor{Host: "admin"}}, "")
	for i := range maxEvents {
		l.write(entry{change: changef("round %d", i), by: actor.Actor{Host: "mirror"}}, "")
	}
	if len(l.events) != maxEvents || l.events[0].Text != "set a policy" || l.events[1].Text != "round 1" {
		t.Errorf("%d events, which begin with %v", len(l.events), l.events[:2])
	}
}
