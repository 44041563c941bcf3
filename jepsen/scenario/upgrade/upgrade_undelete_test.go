//go:build upgrade

package upgrade

import (
	"strings"
	"testing"

	"eggsfs/internal/testing/needs"
	"eggsfs/jepsen/scenario"
)

// storedAccidents runs on a mount of the release, in each of some directories at once.
const storedAccidents = `for d in new-mount old-mount old-command key; do (
	mkdir -p $d/tables; cd $d
	echo earlier >result; echo 1 >tables/1.csv; echo 2 >tables/2.csv; sqlite3 tables/db 'create table t(x)'
	sleep 2; rm tables/*.csv
	until test "$(eggs snapshots result | wc -l)" -gt 4; do echo line; sleep 1; done >result
	sqlite3 tables/db 'insert into t values(1)'; echo x >tables/.run.sh.swp; unlink tables/.run.sh.swp
) & jobs+=($!); done; for job in "${jobs[@]}"; do wait $job; done`

// undeleteAfterUpgrade: the new command undoes accidents whose versions the release has stored, also through a mount of
// the release. The command of the release works through a new mount.
func undeleteAfterUpgrade(t *testing.T, r release) {
	needs.Programs(t, "sqlite3", "setpriv")
	c := scenario.StartOf(t, r.bin, 1, "--reserve", "1MiB")
	old := scenario.LoginOf(t, c, r.bin).Home(t, "/home", "files=changeable", "quota=1GiB")
	old.OK(scenario.Owner, storedAccidents)
	upgradeNode(t, c, c.Node(0))
	now := scenario.LoginOf(t, c, scenario.Binaries()).Home(t, "/home")

	const tables = "cat tables/*.csv; sqlite3 tables/db 'select count(*) from t'; test ! -e tables/db-journal"
	old.OK(scenario.Owner, "cd old-mount; eggs undelete -r tables; "+tables, "\n1\n2\n1\n$")
	now.OK(scenario.Owner, "cd new-mount; eggs undelete -r tables; "+tables, "\n1\n2\n1\n$")
	now.OK(scenario.Owner, "cd new-mount; eggs undelete --as before result; cat before", "\nearlier\n$")
	// The cluster's own command is the release's.
	withKey := scenario.Binaries() + "/eggs " + strings.Join(c.ClientFlags(), " ")
	scenario.Sh(t, "%s undelete -r /home/key/tables", withKey)
	scenario.Sh(t, "%s undelete --as before /home/key/result", withKey)
	now.OK(scenario.Owner, "cd key; cat before; "+tables, "^earlier\n1\n2\n1\n$")

	scenario.Sh(t, "install %s/eggs %s/eggs", r.bin, now.Top)
	now.OK(scenario.Owner, "cd old-command; eggs snapshots tables; eggs undelete tables/{1,2}.csv; "+tables,
		"\n1\n2\n1\n$")
}
