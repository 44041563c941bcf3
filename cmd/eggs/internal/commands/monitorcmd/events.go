package monitorcmd

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/cmd/eggs/internal/inspect"
	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/internal/display"
	"eggsfs/internal/model/actor"
)

func eventsCommand(o *cli.Options) *cobra.Command {
	var last int
	var follow bool
	cmd := &cobra.Command{
		Use: "events", Short: "show recent events from all nodes", Args: cli.Args(cobra.NoArgs),
		Long: `events shows the nodes' recent operational events, oldest first. Each node keeps its
last 100 events since it started. With --follow it keeps printing new ones.

It also shows who changed policies, keys, volumes, snapshots, schedules, mirrors, nodes and
disks, evicted a client, or ran 'eggs gc --now'. Each node keeps up to 1,000 of these
events until it stops, and writes them to its log. A restricted key sees only its own; one
that is confined to a volume is refused.

` + cli.ExitCodes,
		Example: "  eggs events -n 1000 | grep policy",
		PreRunE: func(*cobra.Command, []string) error {
			if last < 0 {
				return cli.Usage(fmt.Errorf("--last %d: must not be negative", last))
			}
			return nil
		},
		RunE: cli.WithClient(o, func(ctx context.Context, c *client.Client, _ []string) error {
			status := func(ctx context.Context) (*client.ClusterStatus, error) {
				return inspect.StatusWithAdminEvents(ctx, c)
			}
			return watchEvents(ctx, o, status, last, follow)
		}),
	}
	cmd.Flags().IntVarP(&last, "last", "n", 100, "number of events to show")
	cmd.Flags().BoolVarP(&follow, "follow", "f", false, "print new events until Ctrl-C")
	return cmd
}

// watchEvents prints the last events, and with follow each later one until the context ends.
func watchEvents(
	ctx context.Context, o *cli.Options, status func(context.Context) (*client.ClusterStatus, error), last int,
	follow bool,
) error {
	newest := map[eventSource]int64{}
	var warned []eggs.NodeID
	for {
		st, err := status(ctx)
		if err != nil {
			return err
		}
		all := eventsOf(st, newest)
		if err := showEvents(o, all[max(len(all)-last, 0):], follow); err != nil {
			return err
		}
		for _, node := range st.Silent {
			if !slices.Contains(warned, node) {
				o.Warn("the events of node %.8s are missing, since it does not answer; see its log", node)
			}
		}
		warned = st.Silent
		if !follow || !backoff.Sleep(ctx, time.Second) {
			return nil
		}
		last = math.MaxInt
	}
}

type eventItem struct {
	Time        string `json:"time"`
	Node        string `json:"node"`
	Level       string `json:"level"`
	Text        string `json:"text"`
	Nanoseconds int64  `json:"time_ns"`

	Actor *inspect.ActorItem `json:"actor,omitempty"`
	by    string             // follows the text
}

// eventSource is a list of events. Lists are read at different moments, and have the times of different clocks.
type eventSource struct {
	node  uint64
	admin bool
}

// eventsOf lists the events that are later than the newest of their source, oldest first. It updates newest.
func eventsOf(st *client.ClusterStatus, newest map[eventSource]int64) []eventItem {
	before := maps.Clone(newest)
	all := []eventItem{}
	for _, n := range st.Nodes {
		for _, e := range n.Events {
			source := eventSource{n.Id, e.Actor != nil}
			if e.Time <= before[source] {
				continue
			}
			newest[source] = max(newest[source], e.Time)
			item := eventItem{
				Time: eggs.Time(e.Time).Std().Format(time.RFC3339), Node: eggs.NodeID(n.Id).String(),
				Level: e.Level, Text: e.Text, Nanoseconds: e.Time, Actor: inspect.ActorItemOf(e.Actor, e.KeyName),
			}
			if e.Actor != nil {
				item.by = " (" + actor.FromWire(e.Actor).Describe(e.KeyName) + ")"
			}
			all = append(all, item)
		}
	}
	slices.SortStableFunc(all, func(a, b eventItem) int { return cmp.Compare(a.Nanoseconds, b.Nanoseconds) })
	return all
}

func showEvents(o *cli.Options, all []eventItem, follow bool) error {
	if o.JSON() && !follow {
		return cli.PrintJSON(all)
	}
	for _, e := range all {
		if o.JSON() {
			if err := cli.PrintJSON(e); err != nil {
				return err
			}
			continue
		}
		fmt.Fprintf(cli.Stdout, "%s  %s  %-5s  %s\n", e.Time, e.Node[:8], e.Level, display.Line(e.Text+e.by))
	}
	return cli.Stdout.Err
}
