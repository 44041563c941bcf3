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

// statusVolumes summarizes the volumes.
type statusVolumes struct {
	Count     uint32         `json:"count"`
	NearLimit uint32         `json:"near_limit"`
	Fullest   []statusVolume `json:"fullest"`
}

// statusVolume is the usage of a volume, and its limits, of which 0 is none.
type statusVolume struct {
	ID string `json:"id"`
	cli.PathField
	Bytes     uint64 `json:"bytes"`
	MaxBytes  uint64 `json:"max_bytes"`
	Files     uint64 `json:"files"` // including directories
	MaxFiles  uint64 `json:"max_files"`
	Stored    uint64 `json:"stored_bytes"`
	MaxStored uint64 `json:"max_stored_bytes"`
}

// statusVolumesOf returns nil if no node reports volumes.
func statusVolumesOf(st *client.ClusterStatus) *statusVolumes {
	list := health.Volumes(st.Nodes)
	if list == nil {
		return nil
	}
	s := &statusVolumes{Count: list.Count, NearLimit: list.NearLimit}
	for _, v := range list.Volumes {
		s.Fullest = append(s.Fullest, statusVolume{
			ID: eggs.InodeID(v.Id).String(), PathField: cli.FieldOf(string(v.Path)), Bytes: v.Bytes,
			MaxBytes: v.MaxBytes,
			Files:    v.Files, MaxFiles: v.MaxFiles, Stored: v.Stored, MaxStored: v.MaxStored,
		})
	}
	return s
}

// printStatusVolumes prints the fullest volumes, if there are any.
func printStatusVolumes(out io.Writer, st *client.ClusterStatus) error {
	list := health.Volumes(st.Nodes)
	if list == nil {
		return nil
	}
	fmt.Fprintf(out, "\n%s\n", health.VolumesText(list))
	w := cli.NewTable(out, "VOLUME\tBYTES\tFILES\tSTORED")
	for _, v := range list.Volumes {
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\n", health.VolumeName(v), display.BytesOfLimit(v.Bytes, v.MaxBytes),
			display.CountOfLimit(v.Files, v.MaxFiles), display.BytesOfLimit(v.Stored, v.MaxStored))
	}
	return w.Flush()
}
