package statuscmd

import (
	"fmt"
	"io"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/eggs"
	"eggsfs/internal/client/health"
	"eggsfs/internal/display"
)

// statusQuotas summarizes the directories that are near their quota, other than volumes.
type statusQuotas struct {
	Count   uint64        `json:"count"`
	Fullest []statusQuota `json:"fullest"`
}

// statusQuota is the usage of a directory, and its limits, of which 0 is none.
type statusQuota struct {
	ID string `json:"id"`
	cli.PathField
	Bytes    uint64 `json:"bytes"`
	MaxBytes uint64 `json:"max_bytes"`
	Files    uint64 `json:"files"` // including directories
	MaxFiles uint64 `json:"max_files"`
}

// statusQuotasOf returns nil if there is no such directory.
func statusQuotasOf(st *client.ClusterStatus, paths map[uint64]string) *statusQuotas {
	near := health.NearQuota(st.Nodes)
	if near.Count == 0 {
		return nil
	}
	s := &statusQuotas{Count: near.Count}
	for _, u := range near.Fullest {
		s.Fullest = append(s.Fullest, statusQuota{
			ID: eggs.InodeID(u.Dir).String(), PathField: cli.FieldOf(paths[u.Dir]),
			Bytes: u.Bytes, MaxBytes: u.MaxBytes, Files: u.Files, MaxFiles: u.MaxFiles,
		})
	}
	return s
}

// printStatusQuotas prints the fullest of the directories that are near their quota, if the status names any.
func printStatusQuotas(out io.Writer, st *client.ClusterStatus, paths map[uint64]string) error {
	near := health.NearQuota(st.Nodes)
	if len(near.Fullest) == 0 {
		return nil
	}
	fmt.Fprintf(out, "\n%s at 90 %% of the quota or more", display.Count(near.Count, "directory"))
	if uint64(len(near.Fullest)) < near.Count {
		fmt.Fprintf(out, "; these are the %d fullest", len(near.Fullest))
	}
	fmt.Fprintln(out)
	w := cli.NewTable(out, "DIRECTORY\tBYTES\tFILES")
	for _, u := range near.Fullest {
		fmt.Fprintf(w, "%s\t%s\t%s\n", health.DirectoryName(paths, u.Dir), display.BytesOfLimit(u.Bytes, u.MaxBytes),
			display.CountOfLimit(u.Files, u.MaxFiles))
	}
	return w.Flush()
}
