package statuscmd

import (
	"fmt"
	"io"

	"github.com/dustin/go-humanize"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/eggs"
	"eggsfs/internal/client/health"
	"eggsfs/internal/display"
)

// statusStored summarizes the directories that are near their limit stored, other than volumes.
type statusStored struct {
	Count   int               `json:"count"`
	Fullest []statusStoredDir `json:"fullest"`
}

type statusStoredDir struct {
	ID string `json:"id"`
	cli.PathField
	Stored    uint64 `json:"stored_bytes"`
	MaxStored uint64 `json:"max_stored_bytes"`
	Deleted   uint64 `json:"deleted_bytes"`
}

// statusStoredOf returns nil if there is no such directory.
func statusStoredOf(st *client.ClusterStatus, paths map[uint64]string) *statusStored {
	count, fullest := health.NearStored(st.Nodes)
	if count == 0 {
		return nil
	}
	s := &statusStored{Count: count}
	for _, u := range fullest {
		s.Fullest = append(s.Fullest, statusStoredDir{
			ID: eggs.InodeID(u.Dir).String(), PathField: cli.FieldOf(paths[u.Dir]),
			Stored: u.Stored, MaxStored: u.MaxStored, Deleted: u.Retained,
		})
	}
	return s
}

// printStatusStored prints the fullest of those directories, if there are any.
func printStatusStored(out io.Writer, st *client.ClusterStatus, paths map[uint64]string) error {
	count, fullest := health.NearStored(st.Nodes)
	if count == 0 {
		return nil
	}
	fmt.Fprintf(out, "\n%s at 90 %% of the limit stored or more", display.Count(count, "directory"))
	if len(fullest) < count {
		fmt.Fprintf(out, "; these are the %d fullest", len(fullest))
	}
	fmt.Fprintln(out)
	w := cli.NewTable(out, "DIRECTORY\tSTORED\tDELETED")
	for _, u := range fullest {
		fmt.Fprintf(w, "%s\t%s\t%s\n", health.DirectoryName(paths, u.Dir),
			display.BytesOfLimit(u.Stored, u.MaxStored), humanize.IBytes(u.Retained))
	}
	return w.Flush()
}
