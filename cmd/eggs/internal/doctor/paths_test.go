package doctor

import (
	"strings"
	"testing"

	"eggsfs/internal/testing/wait"
	"eggsfs/wire"
)

// TestCheckPaths: an advertised address that can't be dialed is a failure, unless the node is known to be down.
func TestCheckPaths(t *testing.T) {
	const undialable = "127.0.0.1:99999"
	all := Config{StepTimeout: wait.Limit}.checkPaths(t.Context(), []*wire.RouteNode{
		{Id: 1, Address: undialable, Alive: true}, {Id: 2, Address: undialable},
	})
	if len(all) != 1 || all[0].State != Fail || !strings.Contains(all[0].What, "advertises "+undialable) {
		t.Errorf("the findings are %+v", all)
	}
}
