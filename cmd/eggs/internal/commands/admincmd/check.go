package admincmd

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/eggs"
	"eggsfs/internal/display"
	"eggsfs/wire"
)

func checkCommand(o *cli.Options) *cobra.Command {
	var count bool
	cmd := &cobra.Command{
		Use: "check", Short: "check the invariants of every shard", Args: cli.Args(cobra.NoArgs),
		Long: `check verifies the invariants of each of the 256 shards and of the coordinator, and
prints violations. It is read-only. For checks across shards and of disks, use 'eggs fsck'.
With --count it prints the number of objects in the shards instead.

Exit codes: 0 no faults, 1 faults or failure, 4 cluster unreachable.`,
		RunE: cli.WithClient(o, func(ctx context.Context, c *client.Client, _ []string) error {
			if count {
				return countShards(ctx, o, c)
			}
			return checkShards(ctx, o, c)
		}),
	}
	cmd.Flags().BoolVar(&count, "count", false, "count directories, files, edges and blocks")
	return cmd
}

// faultItem is one line of check in JSON.
type faultItem struct {
	Group     string `json:"group"`
	Invariant uint32 `json:"invariant"`
	Text      string `json:"text"`
}

func checkShards(ctx context.Context, o *cli.Options, c *client.Client) error {
	faults := []faultItem{}
	show := func(where string, fs *wire.Faults) {
		for _, f := range fs.GetFaults() {
			faults = append(faults, faultItem{where, f.Invariant, f.Text})
			if !o.JSON() {
				fmt.Fprintf(cli.Stdout, "%s: invariant %d: %s\n", where, f.Invariant, display.Line(f.Text))
			}
		}
	}
	for s := range uint32(eggs.Shards) {
		a, err := c.Query(ctx, &wire.ShardQuery{
			Shard: s, Query: &wire.ShardQuery_CheckShard{CheckShard: &wire.CheckShard{}},
		})
		if err != nil {
			return err
		}
		show(fmt.Sprintf("shard %d", s), a.GetCheckShard())
	}
	a, err := c.QueryCDC(ctx, &wire.CdcQuery{Query: &wire.CdcQuery_Check{Check: &wire.CheckShard{}}})
	if err != nil {
		return err
	}
	show("cdc", a.GetCheck())
	if o.JSON() {
		if err := cli.PrintJSON(faults); err != nil {
			return err
		}
	}
	o.Say("%s", display.Count(len(faults), "fault"))
	if len(faults) > 0 {
		return cli.ExitWith(1)
	}
	return nil
}

func countShards(ctx context.Context, o *cli.Options, c *client.Client) error {
	var sum wire.ShardStatAnswer
	var ended uint64
	for s := range uint32(eggs.Shards) {
		a, err := c.Query(ctx, &wire.ShardQuery{
			Shard: s, Query: &wire.ShardQuery_ShardStat{ShardStat: &wire.ShardStat{}},
		})
		if err != nil {
			return err
		}
		st := a.GetShardStat()
		sum.Directories += st.Directories
		sum.Files += st.Files + st.Transient
		sum.Edges += st.Edges + st.SnapshotEdges
		sum.Blocks += st.Blocks
		sum.Spans += st.Spans
		sum.Anchors += st.Anchors
		if o.JSON() {
			n, err := countEndedLinks(ctx, c, s)
			if err != nil {
				return err
			}
			ended += n
		}
	}
	if o.JSON() {
		return cli.PrintJSON(map[string]uint64{
			"directories": sum.Directories, "files": sum.Files, "edges": sum.Edges, "blocks": sum.Blocks,
			"spans": sum.Spans, "anchors": sum.Anchors, "ended_links": ended,
		})
	}
	// Scripts compare this line, so its nouns are plural for every count.
	fmt.Fprintf(cli.Stdout, "%d directories, %d files, %d edges, %d blocks\n", sum.Directories, sum.Files, sum.Edges,
		sum.Blocks)
	return nil
}

// countEndedLinks counts the removed hard links that a shard still lists for the collector.
func countEndedLinks(ctx context.Context, c *client.Client, shard uint32) (n uint64, _ error) {
	for q := (&wire.ListTransient{Due: true, Limit: 1000}); ; {
		a, err := c.Query(ctx, &wire.ShardQuery{Shard: shard, Query: &wire.ShardQuery_ListTransient{ListTransient: q}})
		page := a.GetListTransient().GetEndedLinks()
		if err != nil || len(page) == 0 {
			return n, err
		}
		n, q.After = n+uint64(len(page)), page[len(page)-1].Stub
	}
}
