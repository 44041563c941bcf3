package main

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"eggsfs"
	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/fspath"
	"eggsfs/eggs"
	"eggsfs/internal/display"
	"eggsfs/internal/maintenance/repair"
	"eggsfs/wire"
)

func policyCommand(o *options) *cobra.Command {
	cmd := &cobra.Command{Use: "policy", Short: "show or set the policies of a directory or a linked file"}
	cmd.AddCommand(policyGetCommand(o), policySetCommand(o))
	return cmd
}

func policyGetCommand(o *options) *cobra.Command {
	return &cobra.Command{
		Use: "get DIR|FILE", Short: "show the effective policies of a directory, or of a file with hard links",
		Args: args(cobra.ExactArgs(1)),
		RunE: withDir(o, func(ctx context.Context, c *client.Client, dir client.Attr, a []string) error {
			p, err := c.Policies(ctx, dir.ID)
			if err != nil {
				return err
			}
			var quotas []quotaLine // those of a linked file depend on the name
			if !dir.ID.IsAnchor() {
				if quotas, err = quotasOf(ctx, c, a[0], dir.ID); err != nil {
					return err
				}
			}
			if o.json() {
				return printJSON(struct {
					eggs.Policies
					Quotas []quotaLine
				}{p, quotas})
			}
			return printPolicies(p, quotas)
		}),
	}
}

func policySetCommand(o *options) *cobra.Command {
	return &cobra.Command{
		Use: "set DIR|FILE TAG=VALUE…", Short: "set the own policies of a directory, or of a file with hard links",
		Args: args(cobra.MinimumNArgs(2)),
		Long: `set sets policy tags on DIR. Its subdirectories inherit them.

  snapshot=DURATION   retain deleted and replaced content for this long (0: delete immediately)
  snapshot=30d+5      also retain the newest 5 versions of each name, including the current one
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

Quotas limit the contents of DIR and its subdirectories. Nested quotas all apply.

  quota=SIZE          bytes of file content
  files=NUMBER        total number of files, symlinks and directories
  quota=none, files=none

The quota is enforced immediately in DIR itself, and within seconds in its subdirectories,
which report their usage about once per second. Setting a quota below the current usage
removes nothing.

The root of a volume inherits neither tags nor quotas, and has one more limit:

  stored=SIZE         bytes that the volume stores, including deleted and unfinished files
  stored=none

A file with hard links keeps the policies that its directory had at its first link, since its
names can be anywhere. Set them through any name. It inherits from the root of its volume or of
the cluster, and has neither quotas nor the tag versions.

` + exitCodes,
		Example: `  eggs policy set /scratch snapshot=0
  eggs policy set /archive span=128KiB:1+2,32MiB:10+4
  eggs policy set /home/ann quota=10TiB files=1000000
  eggs policy set /home/ann files=changeable`,
		RunE: func(cmd *cobra.Command, a []string) error {
			policies, clear, limit, err := parsePolicies(a[1:])
			if err != nil {
				return usageError{err}
			}
			return withDir(o, func(ctx context.Context, c *client.Client, dir client.Attr, _ []string) error {
				if err := o.checkSpans(c, policies.Span); err != nil {
					return err
				}
				policies.Quota = limit.over(dir.Policies.GetQuota())
				err := c.SetPolicy(ctx, dir.ID, policies, clear)
				if err == nil && policies.Span != nil && dir.Usage.Files > 0 {
					o.say("note: existing files keep their layout; 'eggs rewrite' applies the policy to them")
				}
				if dir.ID.IsAnchor() || dir.Volume != 0 || policies.Stored != nil {
					return errorAt(a[0], err)
				}
				return err
			})(cmd, a)
		},
	}
}

// checkSpans refuses a span policy that the disks cannot store, and warns of one that does not survive a failure.
func (o *options) checkSpans(c *client.Client, p *wire.SpanPolicy) error {
	if err := checkDisks(p, c.Routes().Disks); err != nil {
		return usageError{err}
	}
	if text := lossWarning(p, c.Routes().Disks); text != "" {
		o.say("%s", text)
	}
	return nil
}

// withDir is withClient for a command whose first argument is a directory. For a file with hard links it passes the
// anchor, which holds its policies.
func withDir(o *options, run func(ctx context.Context, c *client.Client, dir client.Attr, a []string) error) func(
	*cobra.Command, []string,
) error {
	return func(cmd *cobra.Command, a []string) error {
		if _, err := fspath.Clean(a[0]); err != nil {
			return err
		}
		return withClient(o, func(ctx context.Context, c *client.Client, a []string) error {
			dir, err := fspath.Attr(eggsfs.New(c).WithContext(ctx), a[0])
			switch {
			case err != nil || dir.ID.IsDir():
			case dir.Anchor != 0:
				dir, err = c.Stat(ctx, dir.Anchor)
				err = errorAt(a[0], err)
			default:
				err = withAdvice(errorAt(a[0], eggs.NotDir),
					"a file without hard links has the policies of its directory")
			}
			if err != nil {
				return err
			}
			return run(ctx, c, dir, a)
		})(cmd, a)
	}
}

// tag is how one of wire.Policies is written on the command line.
type tag struct {
	clear uint32 // its bit in wire.SetPolicy
	parse func(p *wire.Policies, value string) error
}

var tags = map[string]tag{
	"snapshot": {1, parseSnapshot}, "span": {2, parseSpan}, "cell": {4, parseCell}, "inline": {8, parseInline},
	"files": {16, parseFiles}, "versions": {32, parseVersions},
}

// fileKinds are the values of files= that are no quota. inherit belongs to them, as no quota is inherited.
var fileKinds = map[string]bool{"changeable": true, "write-once": true, "inherit": true}

func parsePolicies(list []string) (p *wire.Policies, clear uint32, limit limits, err error) {
	p = &wire.Policies{}
	var set uint32 // as clear
	for _, s := range list {
		name, value, _ := strings.Cut(s, "=")
		t, ok := tags[name]
		switch {
		case name == "quota" || name == "files" && !fileKinds[value]:
			err = limit.parse(name, value)
		case name == "stored":
			var n uint64
			n, err = parseLimit(name, value)
			p.Stored = &wire.StoredPolicy{MaxBytes: n}
		case !ok:
			err = fmt.Errorf("policy: %q is none of snapshot, span, inline, cell, quota, stored, files, versions",
				name)
		case value == "inherit":
			clear |= t.clear
		default:
			set |= t.clear
			if err = t.parse(p, value); err != nil {
				err = fmt.Errorf("policy: %s: %w", name, err)
			}
		}
		if err == nil && set&clear != 0 {
			err = fmt.Errorf("policy: %s is given both a value and inherit", name)
		}
		if err != nil {
			return nil, 0, limit, err
		}
	}
	return p, clear, limit, nil
}

// parseSnapshot reads DURATION[+VERSIONS].
func parseSnapshot(p *wire.Policies, value string) error {
	keep, versions, more := strings.Cut(value, "+")
	d, ok := eggs.ParseDuration(keep)
	n, err := uint64(0), error(nil)
	if more {
		n, err = strconv.ParseUint(versions, 10, 32)
	}
	if !ok || err != nil {
		return fmt.Errorf("%q cannot be read; write 0, 12h, 30d, or 30d+5 to keep 5 versions for longer", value)
	}
	p.Snapshot = &wire.SnapshotPolicy{KeepForNs: int64(d), KeepVersions: uint32(n)}
	return nil
}

func parseFiles(p *wire.Policies, value string) error {
	p.Files = &wire.FilesPolicy{Changeable: value == "changeable"}
	return nil
}

func parseVersions(p *wire.Policies, value string) error {
	if value != "deletable" && value != "protected" {
		return fmt.Errorf("%q is neither deletable nor protected", value)
	}
	p.Versions = &wire.VersionsPolicy{Deletable: value == "deletable"}
	return nil
}

// parseSpan reads SIZE:D+P[:CLASS], separated by commas.
func parseSpan(p *wire.Policies, value string) error {
	p.Span = &wire.SpanPolicy{}
	for _, s := range strings.Split(value, ",") {
		f := strings.Split(s, ":")
		c := &wire.SpanClass{}
		size, err := humanize.ParseBytes(f[0])
		if err == nil && len(f) > 1 {
			_, err = fmt.Sscanf(f[1], "%d+%d", &c.D, &c.P)
		}
		if err != nil || len(f) < 2 || len(f) > 3 || fmt.Sprintf("%d+%d", c.D, c.P) != f[1] {
			return fmt.Errorf("%q cannot be read; write 32MiB:4+2 for 4 blocks and 2 of parity up to 32 MiB", s)
		}
		if len(f) == 3 {
			c.Class = classNamed(f[2])
			if c.Class == 0 {
				return fmt.Errorf("%q is neither hdd nor flash", f[2])
			}
		}
		if c.D == 0 || c.D > eggs.MaxParity || c.P > eggs.MaxParity {
			return fmt.Errorf("%s: 1 to %d blocks, and up to %[2]d of parity", f[1], eggs.MaxParity)
		}
		c.MaxSize = size
		if n := len(p.Span.Classes); size > eggs.MaxSpan || size == 0 || n > 0 && size <= p.Span.Classes[n-1].MaxSize {
			return fmt.Errorf("%q: sizes increase, up to %s", value, humanize.IBytes(eggs.MaxSpan))
		}
		p.Span.Classes = append(p.Span.Classes, c)
	}
	return nil
}

func parseInline(p *wire.Policies, value string) error {
	size, err := humanize.ParseBytes(value)
	if err != nil || size > eggs.MaxInline {
		return fmt.Errorf("%q is no size of at most %s", value, humanize.IBytes(eggs.MaxInline))
	}
	p.Inline = &wire.InlinePolicy{MaxSize: uint32(size)}
	return nil
}

func parseCell(p *wire.Policies, value string) error {
	size, err := humanize.ParseBytes(value)
	if err != nil || size == 0 || size%eggs.CellAlign != 0 || size > eggs.MaxSpan {
		return fmt.Errorf("%q is no multiple of %d of at most %s", value, eggs.CellAlign, humanize.IBytes(eggs.MaxSpan))
	}
	p.Stripe = &wire.StripePolicy{CellSize: uint32(size)}
	return nil
}

// writableDisks counts the disks that can take blocks of a class, in each failure domain and in all.
func writableDisks(class uint32, disks []*wire.RouteDisk) (domains map[string]int, all uint32) {
	domains = map[string]int{}
	for _, d := range disks {
		if d.Writable && (class == 0 || d.Class == class) {
			domains[d.Domain]++
			all++
		}
	}
	return domains, all
}

// lossWarning returns a warning if files could not be read while one failure domain is down. With another parity they
// could.
func lossWarning(p *wire.SpanPolicy, disks []*wire.RouteDisk) string {
	for _, c := range p.GetClasses() {
		domains, _ := writableDisks(c.Class, disks)
		if n := repair.FewestPerDomain(domains, int(c.D+c.P)); len(domains) > 1 && n > int(c.P) {
			return fmt.Sprintf("note: of %d+%d blocks in %d failure domains one has %d: "+
				"when it is gone, files can't be read until it is back", c.D, c.P, len(domains), n)
		}
	}
	return ""
}

// checkDisks fails if a span would have more blocks than there are disks: each goes to another one, so nothing could be
// written.
func checkDisks(p *wire.SpanPolicy, disks []*wire.RouteDisk) error {
	for _, c := range p.GetClasses() {
		if _, n := writableDisks(c.Class, disks); c.D+c.P > n {
			return fmt.Errorf("policy: span: %d+%d needs as many disks, and %d of class %s can be written to",
				c.D, c.P, n, display.Class(c.Class))
		}
	}
	return nil
}

func printPolicies(p eggs.Policies, quotas []quotaLine) error {
	w := newTable(stdout, "")
	fmt.Fprintf(w, "snapshot\tkeep for %s, at least %s\n", display.Duration(p.Snapshot.KeepFor),
		display.Count(int(p.Snapshot.KeepVersions), "version"))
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
	for _, q := range quotas {
		fmt.Fprintf(w, "quota\t%s\n", q)
	}
	return w.Flush()
}
