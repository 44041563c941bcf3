package mirrorcmd

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/cmd/eggs/internal/fspath"
	"eggsfs/cmd/eggs/internal/nodeaddr"
	"eggsfs/eggs"
	"eggsfs/internal/client/mirrors"
	"eggsfs/internal/display"
	"eggsfs/internal/maintenance/mirror"
	"eggsfs/wire"
)

const defaultMaxLag = time.Hour

// mirrorSource is the argument ADDR[,ADDR…]/PATH.
type mirrorSource struct {
	addrs []string
	path  string
}

func parseMirrorSource(text string) (s mirrorSource, err error) {
	nodes, p, ok := strings.Cut(text, "/")
	if s.addrs = nodeaddr.Parse(nodes); !ok || len(s.addrs) == 0 {
		return s, cli.Usage(fmt.Errorf("%s: the source must be ADDR[,ADDR…]/PATH, such as site-a:3447/",
			cli.Quoted(text)))
	}
	for _, addr := range s.addrs {
		host, port, _ := net.SplitHostPort(addr)
		if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 || host == "" || cli.Quoted(addr) != addr {
			return s, cli.Usage(fmt.Errorf("%s: the address of a node must be HOST or HOST:PORT", cli.Quoted(addr)))
		}
	}
	s.path, err = fspath.Clean("/" + p)
	return s, err
}

// isWithin reports whether the source is a volume of this cluster, or a part of it. Without the source's key it can
// tell only by the addresses, so each round checks that again.
func (s mirrorSource) isWithin(ctx context.Context, o *cli.Options, c *client.Client, volume eggs.InodeID) bool {
	own := strings.Split(o.Cluster, ",")
	for _, n := range c.Routes().GetNodes() {
		own = append(own, n.Address)
	}
	if !slices.ContainsFunc(s.addrs, func(addr string) bool { return slices.Contains(own, addr) }) {
		return false
	}
	for end := 1; end <= len(s.path); end++ {
		if end == len(s.path) || s.path[end] == '/' {
			if dir, err := cli.ExistingDir(ctx, c, s.path[:end]); err == nil && dir == volume {
				return true
			}
		}
	}
	return false
}

func mirrorFollowCommand(o *cli.Options) *cobra.Command {
	var maxLag cli.ExpiryFlag
	var source mirrorSource
	var force bool
	cmd := &cobra.Command{
		Use: "follow VOLUME ADDR[,ADDR…]/PATH", Short: "make a volume the read-only replica of a source",
		Args: cli.Args(cobra.ExactArgs(2)),
		Long: `follow makes VOLUME read-only, and records its source: the addresses of one or more nodes of the
other cluster, and a directory as the source's key sees it. That is / for a key that is confined
to a volume. follow does not contact the source, and copies nothing: 'eggs mirror run' does.
The present state of the volume is kept in a snapshot before-follow-TIME.

Write-behind mounts first save their pending changes. If one that has written to the volume does
not respond within 10 s, follow names it and fails, and the volume stays writable.

On a volume that already follows, it changes the source or --max-lag. That fences a running
'eggs mirror run', which has to be started again.

` + cli.ExitCodes,
		Example: "  eggs mirror follow /dr/ann 10.0.0.1:3447,10.0.0.2:3447/\n" +
			"  eggs mirror follow --max-lag 1d /dr/home site-a/home",
		PreRunE: func(_ *cobra.Command, a []string) (err error) {
			source, err = parseMirrorSource(a[1])
			return err
		},
		RunE: cli.WithClient(o, func(ctx context.Context, c *client.Client, a []string) error {
			return followSource(ctx, o, c, a[0], source, time.Duration(maxLag), force)
		}),
	}
	cmd.Flags().Var(&maxLag, "max-lag", "report the mirror when its lag exceeds this (default 1h, or as it is)")
	cmd.Flags().BoolVar(&force, "force", false, "give up the pending changes of unresponsive write-behind mounts")
	return cmd
}

// followSource creates or corrects the mirror of the volume at p. maxLag is 0 if the flag is not given.
func followSource(
	ctx context.Context, o *cli.Options, c *client.Client, p string, s mirrorSource, maxLag time.Duration, force bool,
) error {
	volume, err := cli.VolumeAt(ctx, c, p)
	if err != nil {
		return err
	}
	if s.isWithin(ctx, o, c, volume) {
		return cli.WithAdvice(cli.ErrorAt(p, eggs.Invalid), "a volume cannot follow itself, or a directory in it")
	}
	old, err := c.Mirror(ctx, volume)
	if err != nil && eggs.KindOf(err) != eggs.NotExist {
		return mirrorError(p, err)
	}
	if maxLag == 0 {
		maxLag = defaultMaxLag
		if old != nil {
			maxLag = time.Duration(old.MaxLagNs)
		}
	}
	var skipped mirrors.Unflushed
	if force {
		skipped, err = mirror.ForceFollow(ctx, c, volume, s.addrs, s.path, maxLag)
	} else {
		err = mirror.Follow(ctx, c, volume, s.addrs, s.path, maxLag)
	}
	if len(skipped) > 0 {
		o.Warn("%s: no response from %v: any pending changes of write-behind are lost", cli.Quoted(p), skipped)
	}
	if old != nil && eggs.KindOf(err) == eggs.Exist {
		err = correctMirror(ctx, c, old, s, maxLag)
	}
	var m *wire.Mirror
	if err == nil {
		m, err = c.Mirror(ctx, volume)
	}
	if err != nil {
		return mirrorError(p, err)
	}
	if o.JSON() {
		return cli.PrintJSON(mirrorRowOf(m, p))
	}
	run := "'eggs mirror run " + display.ShellWord(p) + " --source-key-file FILE'"
	next := run + " copies the data"
	if old != nil && old.Token != m.Token {
		next = "start " + run + " again if it was running"
	}
	o.Say("%s follows %s, and is read-only; %s", cli.Quoted(p), cli.Quoted(sourceOf(m)), next)
	return nil
}

// correctMirror changes the source and the limit of a mirror. If the source is another tree, the next round stops.
func correctMirror(ctx context.Context, c *client.Client, m *wire.Mirror, s mirrorSource, maxLag time.Duration) error {
	if m.State == wire.Mirror_PROMOTING {
		return cli.Plain("the volume is being promoted: repeat 'eggs mirror promote VOLUME' first", eggs.Conflict)
	}
	if m.State == wire.Mirror_FOLLOWING && slices.Equal(m.SourceAddresses, s.addrs) && m.SourcePath == s.path &&
		m.MaxLagNs == int64(maxLag) {
		return nil
	}
	w, err := mirrors.TakeOver(ctx, c, eggs.InodeID(m.Volume))
	if err != nil {
		return err
	}
	return w.Update(ctx, func(m *wire.Mirror) {
		m.SourceAddresses, m.SourcePath, m.MaxLagNs, m.Error = s.addrs, s.path, int64(maxLag), ""
	})
}
