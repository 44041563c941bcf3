package statuscmd

import (
	"encoding/json"
	"strings"
	"testing"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/clitest"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// TestStatusVolumes: status shows the usage and limits of volumes, whose paths cannot forge a line, and nothing without
// volumes.
func TestStatusVolumes(t *testing.T) {
	st := &client.ClusterStatus{Nodes: []*wire.NodeStatus{{}, {}}}
	var out strings.Builder
	require.NoError(t, printStatus(&out, st, nil))
	if strings.Contains(out.String(), "volume") || statusJSON(st, nil).Volumes != nil {
		t.Errorf("without volumes, status printed\n%s", &out)
	}
	st.Nodes[1].Volumes = &wire.VolumeList{Count: 2, NearLimit: 1, Volumes: []*wire.VolumeStatus{
		{Id: 1, Path: []byte("/ann"), Bytes: 900, MaxBytes: 1000, Files: 3, MaxFiles: 4, Stored: 5, MaxStored: 10},
		{Id: 2, Path: []byte(clitest.Hostile)},
	}}
	out.Reset()
	require.NoError(t, printStatus(&out, st, nil))
	clitest.CheckEscaped(t, "status", out.String())
	if !strings.Contains(strings.Join(strings.Fields(out.String()), " "), "2 volumes, 1 at 90 % of a limit or more "+
		"VOLUME BYTES FILES STORED /ann 900 B of 1000 B (90 %) 3 of 4 (75 %) 5 B of 10 B (50 %)") {
		t.Errorf("status printed\n%s", &out)
	}
	text, err := json.Marshal(statusJSON(st, nil))
	require.NoError(t, err)
	if !strings.Contains(string(text), `"path":"/ann","bytes":900,"max_bytes":1000,"files":3,"max_files":4,`+
		`"stored_bytes":5,"max_stored_bytes":10}`) {
		t.Errorf("the JSON is %s", text)
	}
}
