package main

import (
	"context"
	"fmt"
	"io"
	"math"
	"time"

	"github.com/spf13/cobra"

	"eggsfs/client"
	"eggsfs/internal/backoff"
	"eggsfs/internal/client/health"
	"eggsfs/internal/display"
)

func eventsCommand(o *options) *cobra.Command {
	var last int
	var follow bool
	cmd := &cobra.Command{
		Use: "events", Short: "show recent events from all nodes", Args: args(cobra.NoArgs),
		Long: `events shows the nodes' recent operational events, oldest first. Each node keeps its
last 100 events since it started. With --follow it keeps printing new ones.

` + exitCodes,
		PreRunE: func(*cobra.Command, []string) error {
			if last < 0 {
				return usageError{fmt.Errorf("--last %d: must not be negative", last)}
			}
			return nil
		},
		RunE: withClient(o, func(ctx context.Context, c *client.Client, _ []string) error {
			return watchEvents(ctx, o, c.ClusterStatus, last, follow)
		}),
	}
	cmd.Flags().IntVarP(&last, "last", "n", 100, "number of events to show")
	cmd.Flags().BoolVarP(&follow, "follow", "f", false, "print new events until Ctrl-C")
	return cmd
}

// watchEvents prints the last events, and with follow each later one until the context ends.
func watchEvents(
	ctx context.Context, o *options, status func(context.Context) (*client.ClusterStatus, error), last int, follow bool,
) error {
	newest := int64(0)
	for {
		st, err := status(ctx)
		if err != nil {
			return err
		}
		all := eventsOf(st, newest)
		if err := showEvents(o, all[max(len(all)-last, 0):], follow); err != nil {
			return err
		}
		if len(all) > 0 {
			newest = all[len(all)-1].Nanoseconds
		}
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
}

// eventsOf lists the events of all nodes after a time, oldest first.
func eventsOf(st *client.ClusterStatus, newer int64) []eventItem {
	all := []eventItem{}
	for _, e := range health.Events(st.Nodes) {
		if int64(e.Time) > newer {
			at := e.Time.Std().Format(time.RFC3339)
			all = append(all, eventItem{at, e.Node.String(), e.Level, e.Text, int64(e.Time)})
		}
	}
	return all
}

func showEvents(o *options, all []eventItem, follow bool) error {
	if o.json() && !follow {
		return printJSON(all)
	}
	for _, e := range all {
		if o.json() {
			if err := printJSON(e); err != nil {
				return err
			}
			continue
		}
		fmt.Fprintf(stdout, "%s  %s  %-5s  %s\n", e.Time, e.Node[:8], e.Level, display.Line(e.Text))
	}
	return stdout.err
}

// printEvents shows the last few events of all nodes, oldest first.
func printEvents(out io.Writer, st *client.ClusterStatus) error {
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
