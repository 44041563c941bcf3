package admincmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/membership"
)

// withMembers is cli.WithClient for a command that needs the cluster's members.
func withMembers(o *cli.Options, do func(context.Context, *client.Client, *membership.View, []string) error) func(
	*cobra.Command, []string,
) error {
	return cli.ClientCommand(func(ctx context.Context, c *client.Client, a []string) error {
		m, err := membership.Read(ctx, c)
		if err != nil {
			return err
		}
		err = do(ctx, c, m, a)
		if _, ok := errors.AsType[membership.AmbiguousError](err); ok {
			return cli.Usage(err)
		}
		return err
	}).ConnectedBy(o.OpenFailFast)
}

// warnStale tells the user if the facts are not those of the coordinator.
func warnStale(o *cli.Options, m *membership.View) {
	if m.Stale {
		o.Say("the coordinator has no leader: this is what the nodes that answer remember")
	}
}

// checkMajority fails within seconds if some groups can't answer. Long work that needs every group begins with it.
func checkMajority(ctx context.Context, c *client.Client) error {
	st, err := c.ClusterStatus(ctx)
	if err != nil || !st.NoMajority() {
		return err
	}
	return cli.Plain("this needs all groups"+membership.OutageText(st), eggs.Unavailable)
}

const orAcceptDataLoss = ", or give --accept-data-loss; nothing was changed"

// refusalAdvice continues the text of a refusal with what the operator can do.
var refusalAdvice = map[membership.Reason]string{
	membership.TooFewNodes:       ": join another node, or ask for fewer with 'eggs cluster set replicas=N'",
	membership.HoldsReplicas:     ": run 'eggs node drain NODE' first, or say --lost if it is permanently lost",
	membership.HoldsBlocks:       ": drain first, or say --lost if it is permanently lost",
	membership.NeedsRetiredDisks: ": start it, or say --lost if it is permanently lost",
	membership.StillResponds:     ": 'eggs node drain NODE' moves what it holds, without loss; or stop it first",
	membership.LosesMajority:     ": start its other nodes first",
	membership.LosesFiles:        ": have a node serve the missing disks again" + orAcceptDataLoss,
	membership.BlocksRebuild:     ": bring them back first" + orAcceptDataLoss,
	membership.PutsFilesAtRisk:   "; or give --accept-risk; nothing was changed",
	membership.FilesNotCounted:   "; try again later" + orAcceptDataLoss,
}

// explainRefusal adds the command op and advice to a refusal. name is the node or disk that the command is about. Other
// errors are returned as they are.
func explainRefusal(op, name string, err error) error {
	r, ok := errors.AsType[*membership.Refusal](err)
	if !ok {
		return err
	}
	advice := refusalAdvice[r.Reason]
	if r.Reason == membership.FilesNotCounted {
		return fmt.Errorf("%s: %w%s", r.Detail, r.Cause, advice)
	}
	return &eggs.Error{Op: op, Name: cmp.Or(r.Subject, name), Kind: eggs.KindOf(r), Err: errors.New(r.Detail + advice)}
}
