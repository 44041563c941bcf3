package inspect

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/eggs"
	"eggsfs/internal/client/health"
	"eggsfs/internal/display"
	"eggsfs/internal/model/auth"
	"eggsfs/wire"
)

// eventTimeout is how long a command waits for a node to list or add administrative events.
const eventTimeout = 5 * time.Second

// StatusWithAdminEvents returns the cluster's status, with the administrative events that the client's key may see.
// Nodes before wire.ActorVersion answer without any.
func StatusWithAdminEvents(ctx context.Context, c *client.Client) (*client.ClusterStatus, error) {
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

// NoticeGC has one node add the event of gc --now or --lost, since nodes see only its steps. A failure does not
// prevent the purge, which may be what the cluster needs.
func NoticeGC(ctx context.Context, c *client.Client, flag string, args []string) {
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
		if err == nil || eggs.KindOf(err) == eggs.Permission { // such a key cannot make the change either
			return
		}
		failure = err
	}
	if failure != nil {
		fmt.Fprintln(display.Stderr, "eggs: this change is not recorded as an event:", display.ErrorText(failure))
	}
}

// PrintEvents shows the last few events of all nodes, oldest first.
func PrintEvents(out io.Writer, st *client.ClusterStatus) error {
	const last = 8 // events: what fits under the table on a small terminal
	events, hosts := display.FoldDisks(health.Events(st.Nodes)), display.Hosts(st.Hosts())
	if len(events) == 0 {
		return nil
	}
	fmt.Fprintln(out, "\nrecent events")
	for _, e := range events[max(0, len(events)-last):] {
		at, text := e.Time.Std().Local().Format(time.TimeOnly), display.Line(hosts.Annotate(e.Text))
		if _, err := fmt.Fprintf(out, "  %s  %.8s  %s\n", at, e.Node, text); err != nil {
			return err
		}
	}
	return nil
}

// ActorItem is an actor in JSON.
type ActorItem struct {
	KeyID   string  `json:"key_id,omitempty"` // absent for the cluster key
	KeyName string  `json:"key_name,omitempty"`
	Host    string  `json:"host,omitempty"`
	UID     *uint32 `json:"uid,omitempty"`
	Program string  `json:"program,omitempty"`
	Job     string  `json:"job,omitempty"`
}

func ActorItemOf(a *wire.Actor, keyName string) *ActorItem {
	if a == nil {
		return nil
	}
	item := &ActorItem{KeyName: keyName, Host: a.Host, UID: a.Uid, Program: a.Program, Job: a.Job}
	if a.Key != 0 {
		item.KeyID = auth.KeyID(a.Key).String()
	}
	return item
}

// Cells returns the columns KEY, HOST, USER, PROGRAM and JOB.
func (a *ActorItem) Cells() string {
	if a == nil {
		return "-\t-\t-\t-\t-"
	}
	user := "-"
	if a.UID != nil {
		user = fmt.Sprint(*a.UID)
	}
	return fmt.Sprintf("%s\t%s\t%s\t%s\t%s", cmp.Or(cli.Quoted(a.KeyName), a.KeyID, "(cluster key)"),
		display.Cell(a.Host), user, display.Cell(a.Program), display.Cell(a.Job))
}
