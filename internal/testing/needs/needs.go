// Package needs is how a test says what it requires beyond Go and about a second.
//
// Each function skips the test, with the reason, if the requirement is missing. It also skips it under go test -short,
// so that `make test` runs the same quick tests for every user and on every machine. `make check` runs all tests, and
// fails if one is skipped.
package needs

import (
	"bytes"
	"os"
	"os/exec"
	"testing"

	"golang.org/x/sys/unix"
)

// Time marks a test that takes more than about a second on a busy machine.
func Time(t testing.TB) {
	t.Helper()
	skipUnless(t, true, "more time")
}

// Nodes marks a test that builds the project's programs and runs them as processes.
func Nodes(t testing.TB) {
	t.Helper()
	skipUnless(t, true, "real nodes")
}

// Root marks a test that mounts, changes users or creates network namespaces. The root of an unprivileged container
// does not count.
func Root(t testing.TB) {
	t.Helper()
	skipUnless(t, isPrivileged(), "root")
}

// Privileged reports whether the process has what Root asks for. It is for a test that covers more cases as root.
func Privileged(t testing.TB) bool {
	t.Helper()
	if !isPrivileged() {
		Repeat(t, "as root")
	}
	return isPrivileged()
}

// Repeat marks a test that has left something out. CI's `make check` omits all others that its `make test` has passed.
func Repeat(t testing.TB, how string) {
	t.Helper()
	t.Log("make check covers more " + how) // for tools/remaining.sh
}

func isPrivileged() bool {
	const wanted = 1<<unix.CAP_SYS_ADMIN | 1<<unix.CAP_NET_ADMIN | 1<<unix.CAP_MKNOD
	var sets [2]unix.CapUserData
	err := unix.Capget(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &sets[0])
	users, _ := os.ReadFile("/proc/self/uid_map") // it is missing without user namespaces
	allUsers := len(users) == 0 || bytes.Contains(users, []byte("4294967295"))
	return os.Geteuid() == 0 && allUsers && err == nil && sets[0].Effective&wanted == wanted
}

// Mount marks a test that mounts a FUSE file system as root.
func Mount(t testing.TB) {
	t.Helper()
	Root(t)
	skipUnless(t, unix.Access("/dev/fuse", unix.R_OK|unix.W_OK) == nil, "/dev/fuse")
}

// Programs marks a test that runs other programs. Each name is a path, or is looked up in PATH.
func Programs(t testing.TB, names ...string) {
	t.Helper()
	for _, name := range names {
		_, err := exec.LookPath(name)
		skipUnless(t, err == nil, "the program "+name)
	}
}

// PythonModule marks a test that imports a module in Debian's Python, /usr/bin/python3.
func PythonModule(t testing.TB, name string) {
	t.Helper()
	Programs(t, "/usr/bin/python3")
	skipUnless(t, exec.Command("/usr/bin/python3", "-c", "import "+name).Run() == nil, "the package python3-"+name)
}

// skipUnless gives the reason in the form that `make test` counts.
func skipUnless(t testing.TB, available bool, what string) {
	t.Helper()
	if !available || testing.Short() {
		t.Skip("needs " + what)
	}
}
