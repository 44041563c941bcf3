package web

import (
	"strings"
	"testing"

	"eggsfs/wire"
)

// TestVolumes: the page shows the fullest volumes with their limits, and a path cannot add markup to it.
func TestVolumes(t *testing.T) {
	st := leaving()
	page := func() string { return ask(serverOf(shows{st: st}), "/", t.Context()).Body.String() }
	if strings.Contains(page(), "Volumes") {
		t.Error("a cluster without volumes has a section about them")
	}
	st.Nodes[0].Volumes = &wire.VolumeList{Count: 5000, NearLimit: 1, Volumes: []*wire.VolumeStatus{
		{Path: []byte("/<img src=x>\n\xff"), Bytes: 950 << 20, MaxBytes: 1 << 30, Files: 1200, Stored: 2 << 30},
		{Path: []byte("/bob"), Files: 5, MaxFiles: 10},
	}}
	inOrder(t, page(), "Volumes", "volumes, 1 at 90 % of a limit or more", "2 fullest",
		`! $'/<img src=x>\n\377' 950 MiB of 1.0 GiB (92 %) 1,200 2.0 GiB /bob 0 B 5 of 10 (50 %) 0 B`)
	if strings.Contains(page(), "<img") {
		t.Error("a path is not escaped")
	}
}
