package tutorial

import (
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
)

const (
	plainDev      = "bin/eggs dev --nodes 1 --data run --mount run/mnt"
	changeableDev = plainDev + " --changeable work"
	eggs          = "bin/eggs --key-file run/cluster.key "

	bothKinds = "…\n  write-once    …/mnt\n…\n  changeable    …/mnt/work\n…\n"
	missing   = "…\n  changeable    …/mnt/work does not exist…\n…\n"

	appendTwice = "echo 1 >> run/mnt/work/log && echo 2 >> run/mnt/work/log"
	readOnly    = "…Read-only file system\n"
)

// followAdvice pastes the commands that the first terminal suggests for getting a changeable directory.
func (s *session) followAdvice() {
	s.t.Helper()
	for line := range strings.Lines(s.terminal()) {
		if strings.Contains(line, " mkdir ") || strings.Contains(line, " policy set ") {
			s.expect(strings.TrimPrefix(line, "  remedy"), "")
		}
	}
}

// TestNewCluster checks that logs and git work in the changeable directory, even if the very first start failed, and
// that the remedy for EROFS elsewhere can be pasted whatever the port and the names are. A node whose port was in use
// at the first start used to get no --join afterwards, so the cluster could never start.
func TestNewCluster(t *testing.T) {
	needs.Programs(t, "git")
	s := newSession(t)
	const dev = changeableDev + " --port 4000 --nodes 2"
	taken, err := net.Listen("tcp", "127.0.0.1:4001")
	require.NoError(t, err)
	s.expect(dev+" # fails", "…\n…in use…\n…\n")
	s.expect("test -f run/node1/node.json", "")
	require.NoError(t, taken.Close())

	s.startDev(dev, bothKinds)
	s.expect(appendTwice+" && cat run/mnt/work/log", "1\n2\n")
	s.expect(`cd run/mnt/work && git init -q -b main && for i in 3 4; do
		echo $i >> log && git add log && git -c user.name=test -c user.email=test@localhost commit -qm $i
	done && git log --format=%s`, "4\n3\n")

	s.expect(`cd .. && dir="it's \"new\"" && mkdir "$dir" && echo 1 > "$dir/f"`, "")
	s.expect(`echo 2 >> "$dir/f" # fails`, readOnly)
	s.await("  remedy …\n")
	s.followAdvice()
	s.expect(`echo 2 >> "$dir/f" && cat "$dir/f"`, "1\n2\n")
}

// TestResumedCluster checks that a restart undoes none of the user's changes, and that the banner follows them.
func TestResumedCluster(t *testing.T) {
	s := newSession(t)
	s.startDev(changeableDev, bothKinds)

	s.expect(eggs+"policy set /work files=inherit", "")
	s.startDev(changeableDev, "…\n  write-once    …/mnt/work\n…\n")
	s.expect(appendTwice+" # fails", readOnly)

	s.expect("rm -r run/mnt/work", "")
	s.startDev(changeableDev, missing)
	s.expect("ls run/mnt && echo mine > run/mnt/work", "")
	s.startDev(changeableDev, "…\n  changeable    …/mnt/work is not a directory…\n…\n")
	s.expect("cat run/mnt/work", "mine\n")

	s.expect(eggs+"policy set / files=changeable", "")
	s.startDev(changeableDev, "…ready…\n\n  changeable    …/mnt\n …\n\n…\n")
}

// TestClusterWithoutTheFlag checks that a plain eggs dev creates and describes no directory, and that the banner's
// commands add one to such a cluster later.
func TestClusterWithoutTheFlag(t *testing.T) {
	s := newSession(t)
	s.startDev(plainDev, "1 node ready…\nby default, files are write-once; … policy set / files=changeable\n"+
		"\n  files …\n  status …\n  status page …\n\nCtrl-C…\n")
	s.expect("ls -A run/mnt", "")
	s.startDev(changeableDev, missing)
	s.followAdvice()
	s.expect(appendTwice, "")
}

// TestUserWithoutRoot checks that both directories belong to the user who starts the cluster. Root mounts it, since not
// every machine lets users open /dev/fuse.
func TestUserWithoutRoot(t *testing.T) {
	needs.Programs(t, "setpriv")
	s := newSession(t)
	const asUser = "setpriv --reuid 1234 --regid 1235 --clear-groups --pdeathsig keep "
	require.NoError(t, os.Chmod(filepath.Dir(s.dir), 0o755))
	s.expect("chown 1234 . && install bin/eggs bin/eggsnode .", "")
	s.startDev(asUser+"./eggs dev --nodes 1 --data run --changeable work",
		"…\n  write-once    /\n…\n  changeable    /work\n…\n")
	s.expect("mkdir mnt && bin/eggsfuse --key-file run/cluster.key 127.0.0.1:3447 mnt", "…\n")
	defer s.expect("umount mnt", "")
	s.expect("stat -c '%u:%g %a' mnt mnt/work", "1234:1235 755\n1234:1235 755\n")
}
