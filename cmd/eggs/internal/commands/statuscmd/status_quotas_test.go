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

// TestStatusQuotas: status names the directories that are near their quota, whose paths cannot forge a line.
func TestStatusQuotas(t *testing.T) {
	st := &client.ClusterStatus{Nodes: []*wire.NodeStatus{{NearQuota: &wire.QuotaSummary{}}, {}}}
	paths := map[uint64]string{1: "/ann", 2: clitest.Hostile}
	var out strings.Builder
	require.NoError(t, printStatus(&out, st, paths))
	if strings.Contains(out.String(), "quota") || statusJSON(st, paths).NearQuota != nil {
		t.Errorf("without full directories, status printed\n%s", &out)
	}
	st.Nodes[1].NearQuota = &wire.QuotaSummary{Count: 25, Fullest: []*wire.QuotaUsage{
		{Dir: 1, Bytes: 990, MaxBytes: 1000, Files: 3}, {Dir: 2, Files: 9, MaxFiles: 10},
	}}
	out.Reset()
	require.NoError(t, printStatus(&out, st, paths))
	clitest.CheckEscaped(t, "status", out.String())
	if !strings.Contains(strings.Join(strings.Fields(out.String()), " "), "25 directories at 90 % of the quota or "+
		"more; these are the 2 fullest DIRECTORY BYTES FILES /ann 990 B of 1000 B (99 %) 3 ") {
		t.Errorf("status printed\n%s", &out)
	}
	text, err := json.Marshal(statusJSON(st, paths).NearQuota)
	require.NoError(t, err)
	if !strings.Contains(string(text), `"path":"/ann","bytes":990,"max_bytes":1000,"files":3,"max_files":0}`) {
		t.Errorf("the JSON is %s", text)
	}
}
