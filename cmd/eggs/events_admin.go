package main

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/eggs"
	"eggsfs/internal/display"
	"eggsfs/wire"
)

// eventTimeout is how long a command waits for a node to list or add administrative events.
const eventTimeout = 5 * time.Second

// statusWithAdminEvents returns the cluster's status, with the administrative events that the client's key may see.
// Nodes before wire.ActorVersion answer without any.
func statusWithAdminEvents(ctx context.Context, c *client.Client) (*client.ClusterStatus, error) {
	st, err := c.ClusterStatus(ctx)
	if err != nil {
		return nil, err
	}
	limited, cancel := context.WithTimeout(ctx, eventTimeout)
	defer cancel()
	failures := make([]error, len(st.Nodes))
	var all sync.WaitGroup
	for i, n := range st.Nodes {
		all.Go(func() {
			reply, err := c.CallNode(limited, eggs.NodeID(n.Id), wire.MethodNodeStatus,
				&wire.GetNodeStatus{GroupsOnly: true, AdminEvents: true},
				func() wire.Message { return &wire.NodeStatus{} })
			if err != nil {
				failures[i] = fmt.Errorf("node %s: %w", display.ShortID(n.Id), err)
				return
			}
			n.Events = append(n.Events, reply.(*wire.NodeStatus).Events...)
		})
	}
	all.Wait()
	if err := cmp.Or(failures...); err != nil && ctx.Err() == nil {
		fmt.Fprintln(display.Stderr, "eggs: some administrative events are missing:", display.ErrorText(err))
	}
	return st, nil
}

// noticeGC has one node add the event of gc --now or --lost, since nodes see only its steps. A failure does not
// prevent the purge, which may be what the cluster needs.
func noticeGC(ctx context.Context, c *client.Client, flag string, args []string) {
	words := []string{"began gc", flag}
	for _, arg := range args {
		words = append(words, cli.Quoted(arg))
	}
	text := strings.Join(words, " ")
	var failure error
	for _, n := range c.Routes().Nodes {
		if !n.Alive {
			continue
		}
		limited, cancel := context.WithTimeout(ctx, eventTimeout)
		_, err := c.CallNode(limited, eggs.NodeID(n.Id), wire.MethodNotice, &wire.Notice{Text: text},
			func() wire.Message { return &wire.Empty{} })
		cancel()
		switch {
		case err == nil, eggs.KindOf(err) == eggs.Permission: // such a key cannot make the change either
			return
		case eggs.KindOf(err) != eggs.Unsupported:
			failure = err
		}
	}
	if failure != nil {
		fmt.Fprintln(display.Stderr, "eggs: this change is not recorded as an event:", display.ErrorText(failure))
	}
}
