package snapshotcmd

import (
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/dustin/go-humanize"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/eggs"
	"eggsfs/internal/display"
	"eggsfs/internal/maintenance/space"
)

// snapshotSizeHelp explains the result of exclusiveSpace.
const snapshotSizeHelp = `It sums the deleted and replaced files that no other snapshot of the directory
retains, without parity. That is an upper bound: copies may share blocks with them, and
policies or other snapshots may retain them.`

// spaceFields is the space that only some snapshots hold, in JSON.
type spaceFields struct {
	Files int64 `json:"files"`
	Bytes int64 `json:"bytes"`
}

func (s *spaceFields) size() string { return humanize.IBytes(uint64(s.Bytes)) }

// exclusiveSpace returns for each of some sets of snapshots an upper bound of what its removal would free.
func exclusiveSpace(ctx context.Context, c *client.Client, sets [][]client.NamedSnapshot) ([]spaceFields, error) {
	spaces, err := space.Exclusive(ctx, c, sets)
	if err != nil {
		return nil, err
	}
	result := make([]spaceFields, len(sets))
	for i := range result {
		result[i] = spaceFields(spaces[i])
	}
	return result, nil
}

// directorySpace is the space that only the snapshots of one directory hold.
type directorySpace struct {
	rootFields
	Snapshots int `json:"snapshots"`
	spaceFields
}

// totalSpace is the space that the listed snapshots hold together. It includes the files that several of them share,
// which count for no single one.
type totalSpace struct {
	spaceFields
	Directories []directorySpace `json:"directories"`
}

// addSizes sets the space that each listed snapshot holds by itself, and the totals.
func (l *snapshotListing) addSizes(ctx context.Context, c *client.Client, p string) error {
	var single, byDir [][]client.NamedSnapshot
	dirs, index := []directorySpace{}, map[eggs.InodeID]int{}
	for _, row := range l.Snapshots {
		i, known := index[row.root.ID]
		if !known {
			i = len(dirs)
			index[row.root.ID] = i
			dirs = append(dirs, directorySpace{rootFields: row.rootFields})
			byDir = append(byDir, nil)
		}
		dirs[i].Snapshots++
		byDir[i] = append(byDir[i], row.snapshot)
		single = append(single, []client.NamedSnapshot{row.snapshot})
	}
	sums, err := exclusiveSpace(ctx, c, append(slices.Concat(single, byDir), slices.Concat(byDir...)))
	if err != nil {
		return comparisonError(ctx, p, err)
	}
	for i := range single {
		l.Snapshots[i].Exclusive = &sums[i]
	}
	for i := range dirs {
		dirs[i].spaceFields = sums[len(single)+i]
	}
	l.Total = &totalSpace{sums[len(sums)-1], dirs}
	return nil
}

// print prints the totals below the table of the snapshots.
func (t *totalSpace) print(out io.Writer) error {
	fmt.Fprintln(out, "\nSIZE leaves out the files that snapshots share. Removing them together would free at most:")
	w, snapshots := cli.NewTable(out, "TOGETHER\tFILES\tSNAPSHOTS\tDIRECTORY"), 0
	for _, d := range t.Directories {
		fmt.Fprintf(w, "%s\t%d\t%d\t%s\n", d.size(), d.Files, d.Snapshots, d.label())
		snapshots += d.Snapshots
	}
	fmt.Fprintf(w, "%s\t%d\t%d\t(total)\n", t.size(), t.Files, snapshots)
	return w.Flush()
}

// printRemovalSize is `eggs snapshot remove --dry-run`.
func printRemovalSize(ctx context.Context, o *cli.Options, c *client.Client, p string, names []string) error {
	var set []client.NamedSnapshot
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		s, err := snapshotOfDir(ctx, c, p, name)
		if err != nil {
			return err
		}
		if s.Held {
			o.Say("snapshot %s is held: 'eggs snapshot hold --undo %s %[1]s' must release it first", name,
				display.ShellWord(p))
		}
		set = append(set, s)
	}
	spaces, err := exclusiveSpace(ctx, c, [][]client.NamedSnapshot{set})
	if err != nil {
		return comparisonError(ctx, p, err)
	}
	if o.JSON() {
		return cli.PrintJSON(spaces[0])
	}
	_, err = fmt.Fprintf(cli.Stdout, "removing %s would free at most %s in %s\n",
		display.Count(int64(len(set)), "snapshot"), spaces[0].size(), display.Count(spaces[0].Files, "file"))
	return err
}
