package main

import (
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"sort"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/fspath"
	"eggsfs/eggs"
)

// item is one line of ls and stat, as JSON has it.
type item struct {
	Name    string    `json:"name"`
	Bytes   []byte    `json:"name_base64,omitempty"` // the exact name, if it is not UTF-8
	Kind    string    `json:"kind"`
	ID      string    `json:"id"`
	Mode    string    `json:"mode,omitempty"`
	UID     uint32    `json:"uid"`
	GID     uint32    `json:"gid"`
	Size    int64     `json:"size"`
	Mtime   time.Time `json:"mtime"`
	Symlink string    `json:"symlink,omitempty"`
	Target  []byte    `json:"symlink_base64,omitempty"` // the exact target, if it is not UTF-8
	Shard   int       `json:"shard"`
	Owner   string    `json:"owner,omitempty"`
	Links   uint64    `json:"links,omitempty"` // st_nlink; absent for a directory if it is unknown

	// Only in the output of stat.
	Ino    uint64 `json:"inode,omitempty"`  // st_ino on mounts
	Anchor string `json:"anchor,omitempty"` // of a file with hard links
	Volume string `json:"volume,omitempty"` // the id of its root

	inode   eggs.InodeID
	special uint32 // eggs.Special.Type

	// Of a directory, and only in the output of stat.
	Usage  *usageLine  `json:"usage,omitempty"`
	Quotas []quotaLine `json:"quotas,omitempty"`
}

func itemOf(name string, a client.Attr) item {
	i := item{
		Name: name, Kind: a.ID.Kind().String(), ID: a.ID.String(), Mode: fmt.Sprintf("%04o", a.Mode),
		UID: a.UID, GID: a.GID, Size: a.Size, Mtime: a.Mtime.Std().UTC(), Symlink: a.Symlink,
		Shard: int(a.ID.Shard()), Bytes: unlessUTF8(name), Target: unlessUTF8(a.Symlink), special: a.Special.Type,
		inode: a.ID, Links: a.Links,
	}
	if !a.ID.IsDir() {
		i.Links = max(a.Links, 1)
	}
	if a.ID.IsDir() && a.Owner != 0 {
		i.Owner = a.Owner.String()
	}
	return i
}

func lsCommand(o *options) *cobra.Command {
	l := lister{o: o}
	cmd := &cobra.Command{
		Use: "ls [PATH…]", Short: "list directories", Args: args(cobra.ArbitraryArgs),
		Long: `ls lists directories. With --at it lists them as they were then. -R does not
follow symlinks; in JSON it prints one array for each PATH, with whole paths as the names.

On a terminal, names with control characters are shell-quoted: $'a\nb'. In JSON, a name that
is not valid UTF-8 also appears as name_base64, and such a path in the output of other
commands as path_base64.

` + atHelp + "\n\n" + exitCodes,
		PreRunE: func(cmd *cobra.Command, _ []string) error { return o.checkHumanFlag(cmd) },
		RunE: withClient(o, func(ctx context.Context, c *client.Client, paths []string) error {
			l.headings = len(paths) > 1
			for _, p := range orRoot(paths) {
				if err := l.list(ctx, c, p); err != nil {
					return err
				}
			}
			return nil
		}),
	}
	cmd.Flags().BoolVarP(&l.long, "long", "l", false, "show type, mode, owner, size and time")
	cmd.Flags().BoolVarP(&l.recursive, "recursive", "R", false, "also list all subdirectories")
	addHumanFlag(cmd, &l.human, "with -l: print human-readable sizes, such as 1.5GiB")
	l.at.addFlag(cmd.Flags())
	return cmd
}

// lister prints the listings of one ls.
type lister struct {
	o                      *options
	at                     atFlag
	tree                   client.API // of the path that is being listed
	long, human, recursive bool
	headings               bool // also without recursive
	begun                  bool // a listing was printed
}

// list prints what is at a path of the command line.
func (l *lister) list(ctx context.Context, c *client.Client, given string) error {
	tree, p, a, err := l.at.walkTo(ctx, c, given)
	switch l.tree = tree; {
	case err != nil:
		return err
	case !a.ID.IsDir():
		return l.print(given, []item{itemOf(p, a)}, l.headings)
	case l.recursive && l.o.json():
		all := []item{}
		err := l.walk(ctx, p, a.ID, func(dir string, items []item) error {
			for _, i := range items {
				i.Name = fspath.Join(dir, i.Name)
				i.Bytes = unlessUTF8(i.Name)
				all = append(all, i)
			}
			return nil
		})
		if err != nil {
			return err
		}
		return printJSON(all)
	}
	return l.walk(ctx, given, a.ID, func(dir string, items []item) error {
		return l.print(dir, items, l.headings || l.recursive)
	})
}

// walk visits a directory and, if the listing is recursive, those below it. It skips those that are removed meanwhile.
func (l *lister) walk(ctx context.Context, p string, dir eggs.InodeID, visit func(string, []item) error) error {
	items, err := readItems(ctx, l.tree, dir, l.long || l.o.json())
	if err != nil {
		return errorAt(p, err)
	}
	if err := visit(p, items); err != nil {
		return err
	}
	for _, i := range items {
		if l.recursive && i.inode.IsDir() {
			if err := fspath.UnlessGone(l.walk(ctx, fspath.Join(p, i.Name), i.inode, visit)); err != nil {
				return err
			}
		}
	}
	return nil
}

func (l *lister) print(p string, items []item, heading bool) error {
	if heading && !l.o.json() {
		if l.begun {
			fmt.Fprintln(stdout)
		}
		fmt.Fprintf(stdout, "%s:\n", printed(p))
	}
	l.begun = true
	return printItems(l.o, items, l.long, l.human)
}

// readItems returns the entries of a directory, sorted by name.
func readItems(ctx context.Context, c client.API, dir eggs.InodeID, attrs bool) ([]item, error) {
	items := []item{}
	for entries, err := range client.EntryPages(ctx, c, dir, 5000, attrs) {
		if err != nil {
			return nil, err
		}
		for _, e := range entries {
			items = append(items, itemOf(e.Name, *cmp.Or(e.Attr, &client.Attr{ID: e.Target})))
		}
	}
	sort.Slice(items, func(i, j int) bool { return items[i].Name < items[j].Name })
	return items, nil
}

func printItems(o *options, items []item, long, human bool) error {
	if o.json() {
		return printJSON(items)
	}
	if !long {
		for _, i := range items {
			fmt.Fprintln(stdout, printed(i.Name))
		}
		return nil
	}
	w := newTable(stdout, "")
	for _, i := range items {
		name := printed(i.Name)
		if i.Symlink != "" {
			name += " -> " + printed(i.Symlink)
		}
		size := fmt.Sprint(i.Size)
		if human {
			size = strings.ReplaceAll(humanize.IBytes(uint64(i.Size)), " ", "") // one field, as without -h
		}
		fmt.Fprintf(w, "%s\t%d\t%d\t%s\t%s\t%s\n", modeString(i), i.UID, i.GID, size,
			i.Mtime.Format(time.DateTime), name)
	}
	return w.Flush()
}

var specialModes = map[uint32]fs.FileMode{
	eggs.TypeFIFO: fs.ModeNamedPipe, eggs.TypeSocket: fs.ModeSocket,
	eggs.TypeCharDevice: fs.ModeCharDevice, eggs.TypeBlockDevice: fs.ModeDevice,
}

func modeString(i item) string {
	var m uint32
	_, _ = fmt.Sscanf(i.Mode, "%o", &m)
	mode := fs.FileMode(m&0o777) | specialModes[i.special]
	switch i.Kind {
	case eggs.KindDirectory.String():
		mode |= fs.ModeDir
	case eggs.KindSymlink.String():
		mode |= fs.ModeSymlink
	}
	return mode.String()
}
