package admincmd

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"eggsfs"
	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/cmd/eggs/internal/fspath"
	"eggsfs/cmd/eggs/internal/inspect"
	"eggsfs/cmd/eggs/internal/keyless"
	"eggsfs/eggs"
	"eggsfs/internal/display"
	"eggsfs/internal/maintenance/repair"
	"eggsfs/internal/model/policytags"
	"eggsfs/internal/model/retention"
	"eggsfs/internal/mount/mountctl"
	"eggsfs/wire"
)

func policyCommand(o *cli.Options) *cobra.Command {
	cmd := &cobra.Command{Use: "policy", Short: "show or set the policies of a directory or a linked file"}
	get := func(ctx context.Context, a []string) error { return policyOnMount(ctx, o, a) }
	set := func(cmd *cobra.Command, a []string) error { return setPolicyOnMount(o, cmd, a) }
	cmd.AddCommand(o.ThroughMount(policyGetCommand(o), o.OnMounts(get)),
		o.ThroughMount(o.WithYesFlag(policySetCommand(o)), set, "all"))
	return cmd
}

func policyGetCommand(o *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use: "get DIR|FILE", Short: "show the effective policies of a directory, or of a file with hard links",
		Args: cli.Args(cobra.ExactArgs(1)),
		RunE: withDir(o, func(ctx context.Context, c *client.Client, dir client.Attr, a []string) error {
			p, err := c.Policies(ctx, dir.ID)
			if err != nil {
				return err
			}
			if dir.ID.IsAnchor() { // its quotas and budgets are above several paths
				return showPolicies(o, p, nil, nil, nil)
			}
			quotas, err := inspect.QuotasOf(ctx, c, a[0], dir.ID)
			if err != nil {
				return err
			}
			budgets, err := inspect.BudgetsOf(ctx, c, a[0], dir.ID)
			if err != nil {
				return err
			}
			return showPolicies(o, p, dir.Policies, quotas, budgets)
		}),
	}
}

// showPolicies prints the effective policies, and of the directory's own tags the one that is not inherited.
func showPolicies(
	o *cli.Options, p eggs.Policies, own *wire.Policies, quotas []inspect.QuotaLine, budgets []inspect.BudgetLine,
) error {
	shards := ""
	if own.GetShards().GetPerSubdirectory() {
		shards = policytags.PerSubdirectory
	}
	if o.JSON() {
		return cli.PrintJSON(struct {
			eggs.Policies
			Quotas  []inspect.QuotaLine
			Budgets []inspect.BudgetLine `json:",omitempty"`
			Shards  string               `json:",omitempty"`
		}{p, quotas, budgets, shards})
	}
	return printPolicies(p, shards, quotas, budgets)
}

const policySetHelp = `set sets policy tags on DIR. Its subdirectories inherit them.

  snapshot=DURATION   retain deleted and replaced content for this long (0: delete immediately)
  snapshot=30d+5      also retain the newest 5 versions of each name, including the current one
  snapshot=until-deleted  retain it until an S3 client or a lifecycle rule deletes it
  span=SIZE:D+P,…     store spans of up to SIZE as D data and P parity blocks, each on its own disk;
                      the largest SIZE is the span size of large files
  span=SIZE:D+P:flash use only disks of this class (hdd or flash)
  inline=SIZE         store files up to this size in the metadata shard
  cell=SIZE           cell size of a stripe, a multiple of 4 KiB
  files=changeable    allow programs on mounts to modify files as on a local disk: each change creates
                      a new version. The default is files=write-once
  versions=deletable  allow S3 clients to delete single versions, to bypass object locks in governance
                      mode and to release legal holds. It needs the cluster key. The default is
                      versions=protected
  TAG=inherit         remove the tag and inherit it from the parent

DURATION is written as 12h, 30d, 6mo or 1y; 6m is six minutes. It also applies to what is
already deleted. A shorter retention, less redundancy and versions=deletable are reported on
standard error, and need a confirmation on a terminal.

Quotas limit the contents of DIR and its subdirectories. Nested quotas all apply.

  quota=SIZE          bytes of file content
  files=NUMBER        total number of files, symlinks and directories
  quota=none, files=none

The quota is enforced immediately in DIR itself, and within seconds in its subdirectories,
which report their usage about once per second. Setting a quota below the current usage
removes nothing.

Two more tags bound the old versions below DIR. They need the cluster key.

  history=SIZE        a budget for deleted, replaced and unfinished files. It refuses no write:
                      above it, they are erased before their retention ends.
                      Setting or lowering it needs the same confirmation as a shorter retention
  stored=SIZE         a limit for those and the current files together. It erases nothing:
                      at the limit, writes fail until old versions expire
  history=none, stored=none

One tag chooses the metadata shards of new directories. It needs the cluster key.

  shards=per-subdirectory  keep the tree of each subdirectory of DIR in one shard, up to 500,000
                      entries. Hard links, moves and rmdir get faster there, and the tree has the
                      throughput of one leader. It is meant for /home
  shards=none         remove that tag of DIR

The root of a volume inherits neither tags nor limits.

A file with several names has the longest retention, the most parity and all quotas of their
directories, and the tag files of its oldest name. set searches DIR for 10 seconds, and names the
files that it does not reach for that reason. Tags that are set on such a FILE override the
directories, until only one name is left.

Without a key, the owner of a directory on a mount can set files=changeable, write-once or inherit.

` + cli.ExitCodes

func policySetCommand(o *cli.Options) *cobra.Command {
	var all bool
	cmd := &cobra.Command{
		Use: "set DIR|FILE TAG=VALUE…", Short: "set the own policies of a directory, or of a file with several names",
		Args: cli.Args(cobra.MinimumNArgs(2)),
		Long: policySetHelp,
		Example: `  eggs policy set /scratch snapshot=1h
  eggs policy set /projects snapshot=6mo
  eggs policy set /archive span=128KiB:1+2,32MiB:10+4
  eggs policy set /home/ann quota=10TiB files=1000000 history=20TiB
  eggs policy set /home/ann files=changeable`,
		RunE: func(cmd *cobra.Command, a []string) error {
			policies, clear, limit, err := policytags.Parse(a[1:])
			if err != nil {
				return cli.Usage(err)
			}
			return withDir(o, func(ctx context.Context, c *client.Client, dir client.Attr, _ []string) error {
				if err := checkSpans(o, c, policies.Span); err != nil {
					return err
				}
				if warnOfTimeLikeBudget(o, a[1:], policies) {
					if err := checkErasingBudget(o, a[0], &dir, policies); err != nil {
						return err
					}
				}
				policies.Quota = limit.Over(dir.Policies.GetQuota())
				err := setPolicy(ctx, o, c, a[0], &dir, policies, clear)
				if err == nil && policies.Span != nil && dir.Usage.Files > 0 {
					o.Say("note: existing files keep their layout; 'eggs rewrite PATH' applies the policy to them")
				}
				tags := changedTags(policies, clear)
				if err == nil && tags != 0 && !dir.ID.IsAnchor() && dir.Usage != (eggs.Usage{}) {
					noteLeftOut(ctx, o, c, dir.ID, a[0], tags, all)
				}
				if dir.ID.IsAnchor() || dir.Volume != 0 || policies.Stored != nil || policies.History != nil {
					return cli.ErrorAt(a[0], err)
				}
				return err
			})(cmd, a)
		},
	}
	cmd.Flags().BoolVar(&all, "all", false, "name all linked files that keep other policies, however long it takes")
	return cmd
}

// setPolicy is client.SetPolicy that says what becomes of the protection of the directory at p.
func setPolicy(
	ctx context.Context, o *cli.Options, c *client.Client, p string, dir *client.Attr, tags *wire.Policies,
	clear uint32,
) error {
	was, err := c.Policies(ctx, dir.ID)
	if err != nil {
		return err
	}
	is, err := c.PreviewPolicy(ctx, dir.ID, tags, clear)
	if err != nil {
		return err
	}
	budget, oldBudget := int64(tags.GetHistory().GetMaxBytes()), int64(dir.Policies.GetHistory().GetMaxBytes())
	losses := inspect.PolicyLosses(p, was, is)
	if budget != 0 && !hasNoVersions(ctx, c, dir) {
		losses = append(losses, inspect.BudgetLosses(p, oldBudget, budget, dir.Retained)...)
	}
	err = o.Unprotect(ctx, losses, func() error { return c.SetPolicy(ctx, dir.ID, tags, clear) })
	if err == nil {
		warnOfExcess(o, p, dir, tags)
	}
	setsRetention := changedTags(tags, clear)&client.TagSnapshot != 0
	if err == nil && setsRetention && inspect.RetentionLosses(p, was.Snapshot, is.Snapshot) == nil {
		o.Say("%s", inspect.RetentionChange(p, was.Snapshot, is.Snapshot))
	}
	if err == nil && setsRetention && !dir.ID.IsAnchor() { // an anchor's budgets are above several paths
		warnOfBudgets(ctx, o, c, p, dir.ID, is.Snapshot)
	}
	return err
}

// warnOfExcess says if a directory already exceeds a limit or a budget that it has just got.
func warnOfExcess(o *cli.Options, p string, dir *client.Attr, tags *wire.Policies) {
	stored := dir.Usage.Bytes + dir.Retained
	if dir.IsVolume() {
		stored = dir.Stored
	}
	if limit := int64(tags.GetStored().GetMaxBytes()); limit != 0 && stored > limit {
		o.Warn("%s: the limit stored=%s is already exceeded, with %s. Writes fail until old versions expire; "+
			"history=SIZE erases them instead",
			cli.Quoted(p), humanize.IBytes(uint64(limit)), humanize.IBytes(uint64(stored)))
	}
	budget, was := int64(tags.GetHistory().GetMaxBytes()), int64(dir.Policies.GetHistory().GetMaxBytes())
	if budget != 0 && dir.Retained > budget && !inspect.LowersBudget(was, budget) { // else BudgetLosses said it
		o.Warn("%s", inspect.BudgetExcess(p, dir.Retained))
	}
}

// checkSpans refuses a span policy that the disks cannot store, and warns of one that does not survive a failure.
func checkSpans(o *cli.Options, c *client.Client, p *wire.SpanPolicy) error {
	if err := policytags.CheckDisks(p, c.Routes().Disks); err != nil {
		return cli.Usage(err)
	}
	if text := lossWarning(p, c.Routes().Disks); text != "" {
		o.Say("%s", text)
	}
	return nil
}

// withDir is cli.WithClient for a command whose first argument is a directory. For a file with hard links it passes the
// anchor, which stands for it in policies.
func withDir(o *cli.Options, run func(ctx context.Context, c *client.Client, dir client.Attr, a []string) error) func(
	*cobra.Command, []string,
) error {
	return func(cmd *cobra.Command, a []string) error {
		if _, err := fspath.Clean(a[0]); err != nil {
			return err
		}
		return cli.WithClient(o, func(ctx context.Context, c *client.Client, a []string) error {
			dir, err := fspath.Attr(eggsfs.New(c).WithContext(ctx), a[0])
			switch {
			case err != nil || dir.ID.IsDir():
			case dir.Anchor != 0:
				dir, err = c.Stat(ctx, dir.Anchor)
				err = cli.ErrorAt(a[0], err)
			default:
				err = cli.WithAdvice(cli.ErrorAt(a[0], eggs.NotDir),
					"a file without hard links has the policies of its directory")
			}
			if err != nil {
				return err
			}
			return run(ctx, c, dir, a)
		})(cmd, a)
	}
}

// lossWarning returns a warning if files could not be read while one failure domain is down. With another parity they
// could.
func lossWarning(p *wire.SpanPolicy, disks []*wire.RouteDisk) string {
	for _, c := range p.GetClasses() {
		domains, _ := policytags.WritableDisks(c.Class, disks)
		if n := repair.FewestPerDomain(domains, int(c.D+c.P)); len(domains) > 1 && n > int(c.P) {
			return fmt.Sprintf("note: of %d+%d blocks in %d failure domains one has %d: "+
				"when it is gone, files can't be read until it is back", c.D, c.P, len(domains), n)
		}
	}
	return ""
}

func printPolicies(p eggs.Policies, shards string, quotas []inspect.QuotaLine, budgets []inspect.BudgetLine) error {
	w := cli.NewTable(cli.Stdout, "")
	if p.Snapshot == retention.UntilDeleted {
		fmt.Fprintln(w, "snapshot\tkeep until an S3 client or a lifecycle rule deletes the version")
	} else {
		fmt.Fprintf(w, "snapshot\tkeep for %s, at least %s\n", display.Duration(p.Snapshot.KeepFor),
			display.Count(int(p.Snapshot.KeepVersions), "version"))
	}
	fmt.Fprintf(w, "inline\tup to %s\n", humanize.IBytes(uint64(p.Inline.MaxSize)))
	for _, s := range p.Span {
		class := ""
		if s.Class != eggs.ClassAny {
			class = " on " + display.Class(uint32(s.Class))
		}
		fmt.Fprintf(w, "span\tup to %s: %s%s\n", humanize.IBytes(uint64(s.MaxSize)), s.Parity, class)
	}
	fmt.Fprintf(w, "cell\t%s\n", humanize.IBytes(uint64(p.Stripe.CellSize)))
	files := "write-once"
	if p.Files.Changeable {
		files = "changeable"
	}
	fmt.Fprintf(w, "files\t%s\n", files)
	if p.Versions.Deletable {
		fmt.Fprintln(w, "versions\tdeletable")
	}
	if shards != "" {
		fmt.Fprintf(w, "shards\t%s\n", shards)
	}
	for _, q := range quotas {
		fmt.Fprintf(w, "quota\t%s\n", q)
	}
	for _, b := range budgets {
		fmt.Fprintf(w, "history\t%s\n", b)
	}
	return w.Flush()
}

func policyOnMount(_ context.Context, o *cli.Options, a []string) error {
	p, err := keyless.Policy(a[0])
	if err != nil {
		return err
	}
	budgets, err := inspect.BudgetsOnMount(a[0])
	if err != nil {
		return err
	}
	return showPolicies(o, p.Tags, nil, inspect.QuotasOnMount(a[0], p.Quotas), budgets)
}

func setPolicyOnMount(o *cli.Options, cmd *cobra.Command, a []string) error {
	if _, _, _, err := policytags.Parse(a[1:]); err != nil {
		return cli.Usage(err)
	}
	value, isFiles := strings.CutPrefix(a[1], "files=")
	if len(a) == 2 && isFiles && slices.Contains(mountctl.FilesValues, value) {
		return o.OnMounts(func(context.Context, []string) error { return keyless.SetFiles(a[0], value) })(cmd, a[:1])
	}
	if missing := o.MissingKey(); missing != nil {
		return cli.NeedsKey("all tags but files=changeable, write-once and inherit are for administrators", missing)
	}
	return cli.ErrNotThroughMount
}
