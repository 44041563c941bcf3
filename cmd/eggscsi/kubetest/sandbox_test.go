//go:build kubernetes

package kubetest

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// Paths in the sandbox. All but logDir are read-only.
const (
	repository = "/opt/repository"
	programs   = "/opt/programs"
	debian     = "/opt/debian"
	kubernetes = "/opt/kubernetes"
	coredns    = "/opt/coredns"
	sidecars   = "/opt/sidecars"
	released   = "/opt/released"
	self       = "/opt/kubetest"
	busybox    = debian + "/bin/busybox"
	logDir     = "/var/log"
)

// The sandbox's loopback interface has these addresses too. The kubelet does not accept 127.0.0.1.
const (
	hostName    = "host"
	hostAddress = "10.95.0.1"
	apiAddress  = "10.96.0.1" // of the Service kubernetes
	dnsAddress  = "10.96.0.10"
)

// namespaces are those that process 1 starts with. It creates the cgroup namespace after it has entered its cgroups.
const namespaces = unix.CLONE_NEWNS | unix.CLONE_NEWPID | unix.CLONE_NEWNET | unix.CLONE_NEWUTS | unix.CLONE_NEWIPC

var readOnly = &unix.MountAttr{Attr_set: unix.MOUNT_ATTR_RDONLY}

// cgroupVariable passes the name of the sandbox's cgroups to its first process.
const cgroupVariable = "EGGS_KUBETEST_CGROUP"

var sandboxEnv = []string{
	"PATH=" + strings.Join([]string{
		programs, kubernetes + "/bin", coredns + "/bin", sidecars, debian + "/usr/bin", debian + "/usr/sbin",
		"/usr/bin", "/usr/sbin", "/bin", "/sbin",
	}, ":"),
	"HOME=/root", "KUBECONFIG=" + kubeconfig("admin"), "EGGS_CLUSTER=" + clusterAddress, "EGGS_KEY_FILE=" + clusterKey,
	stageVariable + "=test",
}

// kubeletSysctls are the values that the kubelet demands. It finds them in files that cover the real ones.
var kubeletSysctls = map[string]string{
	"vm/overcommit_memory": "1", "vm/panic_on_oom": "0", "kernel/panic": "10", "kernel/panic_on_oops": "1",
	"kernel/keys/root_maxkeys": "1000000", "kernel/keys/root_maxbytes": "25000000",
}

func refused(step string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("the host refuses to %s: %w", step, err)
}

func awaitSignal() {
	c := make(chan os.Signal, 1)
	signal.Notify(c, os.Interrupt, syscall.SIGTERM)
	<-c
}

// runSandbox runs the tests in a sandbox, and fails if they fail or if the host has changed.
func runSandbox() error {
	for _, dir := range []string{*repositoryDir, *toolsDir, *programsDir, *outDir} {
		if !filepath.IsAbs(dir) {
			return errors.New("-repository, -tools, -programs and -out need absolute paths: run make kubernetes-test")
		}
	}
	if os.Geteuid() != 0 {
		return errors.New("namespaces, cgroups and mounts need root")
	}
	lock, err := prepareOutput()
	if err != nil {
		return err
	}
	defer lock.Close()
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGPIPE)
	name := cgroupPrefix + strconv.Itoa(os.Getpid())
	before, err := readHost(name)
	if err != nil {
		return err
	}
	created, err := createCgroups(name)
	if err == nil {
		err = superviseSandbox(name, signals)
	}
	err = errors.Join(err, removeCgroups(created))
	after, readErr := readHost(name)
	if readErr != nil {
		return errors.Join(err, readErr)
	}
	return errors.Join(err, compareHost(before, after))
}

// prepareOutput locks the output directory, and replaces the root directory of the previous run.
func prepareOutput() (*os.File, error) {
	if err := os.MkdirAll(*outDir, 0o700); err != nil {
		return nil, err
	}
	lock, err := os.Open(*outDir)
	if err != nil {
		return nil, err
	}
	if err := unix.Flock(int(lock.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		return nil, fmt.Errorf("another sandbox uses %s: %w", *outDir, err)
	}
	root := filepath.Join(*outDir, "root")
	if _, err := os.Stat(root + self); err == nil { // otherwise it is not ours, and Mkdir fails
		if err := os.RemoveAll(root); err != nil {
			return nil, err
		}
	}
	if err := os.Mkdir(root, 0o755); err != nil {
		return nil, err
	}
	return lock, writeFile(root+self, "")
}

// startSandbox starts process 1 at a moment when the host has no live EggsFS mount. The new namespace would keep a copy
// of it, and its daemon could not exit.
func startSandbox(cgroup string, signals <-chan os.Signal) (*exec.Cmd, error) {
	runtime.LockOSThread() // the kernel sends the parent-death signal when this thread ends
	for start, reported := time.Now(), false; ; reported = true {
		busy := checkNoLiveMount()
		if busy == nil {
			cmd := exec.Command("/proc/self/exe", os.Args[1:]...)
			cmd.Env = []string{stageVariable + "=init", cgroupVariable + "=" + cgroup}
			cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
			cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: namespaces, Setsid: true}
			if err := cmd.Start(); err != nil {
				return nil, refused("create namespaces", err)
			}
			if busy = checkNoLiveMount(); busy == nil {
				return cmd, nil
			}
			return nil, errors.Join(busy, cmd.Process.Kill(), cmd.Wait())
		}
		if time.Since(start) > limit {
			return nil, busy
		}
		if !reported {
			fmt.Printf("Waiting for up to %v: %v\n", limit, busy)
		}
		select {
		case <-signals:
			return nil, busy
		case <-time.After(pollInterval):
		}
	}
}

func superviseSandbox(cgroup string, signals <-chan os.Signal) error {
	cmd, err := startSandbox(cgroup, signals)
	if err != nil {
		return err
	}
	enter := filepath.Join(*outDir, "enter")
	defer os.Remove(enter)
	// The process id alone might belong to another process, if this one is killed and leaves the script.
	script := fmt.Sprintf(`#!/bin/sh
grep -qs '/%[1]s$' /proc/%[2]d/cgroup || { echo "the sandbox has ended" >&2; exit 1; }
[ $# -gt 0 ] || set -- bash
exec nsenter --target %[2]d --mount --uts --ipc --net --pid --cgroup env -i -C %[3]s TERM="$TERM" %[4]s "$@"
`, cgroup, cmd.Process.Pid, repository, strings.Join(sandboxEnv, " "))
	if err := os.WriteFile(enter, []byte(script), 0o700); err != nil {
		return errors.Join(err, cmd.Process.Kill(), cmd.Wait())
	}
	go func() {
		<-signals
		_ = cmd.Process.Kill() // it may have exited
	}()
	if err := cmd.Wait(); err != nil {
		return fmt.Errorf("the sandbox has ended (%w); its logs are in %s/root%s", err, *outDir, logDir)
	}
	return nil
}

// initSandbox is process 1 of the sandbox. It returns only an error.
func initSandbox() error {
	if os.Getpid() != 1 {
		return fmt.Errorf("%s is set outside a sandbox", stageVariable)
	}
	runtime.LockOSThread() // only this thread gets the cgroup namespace, and execve(2) ends the others
	if err := unix.Prctl(unix.PR_SET_PDEATHSIG, uintptr(unix.SIGKILL), 0, 0, 0); err != nil {
		return refused("set the parent-death signal", err)
	}
	hierarchies, err := joinCgroups(os.Getenv(cgroupVariable))
	if err != nil {
		return err
	}
	if err := unix.Unshare(unix.CLONE_NEWCGROUP); err != nil {
		return refused("create a cgroup namespace", err)
	}
	if err := unix.Sethostname([]byte(hostName)); err != nil {
		return refused("set the sandbox's host name", err)
	}
	if err := enterRoot(); err != nil {
		return err
	}
	if err := mountSystem(hierarchies); err != nil {
		return err
	}
	if err := populateRoot(); err != nil {
		return err
	}
	for _, command := range []string{
		"link set lo up", "address add " + hostAddress + "/32 dev lo", "address add " + apiAddress + "/32 dev lo",
		"address add " + dnsAddress + "/32 dev lo",
	} {
		if out, err := exec.Command(busybox, strings.Fields("ip "+command)...).CombinedOutput(); err != nil {
			return refused("run ip "+command, fmt.Errorf("%w: %s", err, out))
		}
	}
	return unix.Exec(busybox, append([]string{"sh", "-c", `"$@"; exit $?`, "init", self}, os.Args[1:]...), sandboxEnv)
}

// enterRoot covers the inherited mounts with the sandbox's root directory, which has read-only views of the programs.
func enterRoot() error {
	if err := unix.Mount("", "/", "", unix.MS_PRIVATE|unix.MS_REC, ""); err != nil {
		return refused("stop the propagation of mounts between host and sandbox", err)
	}
	program, err := os.Executable()
	if err != nil {
		return err
	}
	sources := map[string]string{
		repository: *repositoryDir, programs: *programsDir, debian: *toolsDir + "/debian", self: program,
		kubernetes: *toolsDir + "/kubernetes", coredns: *toolsDir + "/coredns", sidecars: *toolsDir + "/sidecars",
		released: *toolsDir + "/released",
	}
	for _, dir := range []string{"/usr", "/bin", "/sbin", "/lib", "/lib64", "/etc/alternatives"} {
		if _, err := os.Stat(dir); err == nil {
			sources[dir] = dir
		}
	}
	trees := map[string]int{}
	for target, source := range sources {
		tree, err := unix.OpenTree(unix.AT_FDCWD, source, unix.OPEN_TREE_CLONE|unix.OPEN_TREE_CLOEXEC)
		if err == nil {
			err = unix.MountSetattr(tree, "", unix.AT_EMPTY_PATH, readOnly)
		}
		if err != nil {
			return refused("make a read-only view of "+source, err)
		}
		trees[target] = tree
	}
	root, err := unix.OpenTree(unix.AT_FDCWD, *outDir+"/root", unix.OPEN_TREE_CLONE|unix.OPEN_TREE_CLOEXEC)
	if err == nil {
		err = unix.MoveMount(root, "", unix.AT_FDCWD, "/", unix.MOVE_MOUNT_F_EMPTY_PATH)
	}
	if err == nil {
		err = unix.Fchdir(root)
	}
	if err == nil {
		err = unix.Chroot(".")
	}
	if err != nil {
		return refused("mount the sandbox's root", err)
	}
	for target, tree := range trees {
		if target != self {
			if err := os.MkdirAll(target, 0o755); err != nil {
				return err
			}
		}
		if err := unix.MoveMount(tree, "", unix.AT_FDCWD, target, unix.MOVE_MOUNT_F_EMPTY_PATH); err != nil {
			return refused("mount "+target, err)
		}
	}
	return nil
}

func mountSystem(hierarchies []hierarchy) error {
	type mount struct{ kind, path, options string }
	mounts := []mount{
		{"proc", "/proc", ""},
		{"sysfs", "/sys", ""},
		{"fusectl", "/sys/fs/fuse/connections", ""},
		{"tmpfs", "/sys/fs/cgroup", "mode=755"},
		{"tmpfs", "/dev", "mode=755"},
		{"devpts", "/dev/pts", "newinstance,ptmxmode=666"},
		{"tmpfs", "/dev/shm", ""},
		{"tmpfs", "/run", "mode=755"},
		{"tmpfs", "/tmp", ""},
		{"tmpfs", "/var/lib", "mode=755,size=12g"},
	}
	for _, h := range hierarchies {
		mounts = append(mounts, mount{"cgroup", h.mountpoint, h.controllers})
	}
	for _, m := range mounts {
		if err := os.MkdirAll(m.path, 0o755); err != nil {
			return err
		}
		if err := unix.Mount(m.kind, m.path, m.kind, 0, m.options); err != nil {
			return refused("mount "+m.path, err)
		}
	}
	if err := unix.MountSetattr(unix.AT_FDCWD, "/sys", 0, readOnly); err != nil {
		return refused("make the sandbox's /sys read-only", err)
	}
	for name, value := range kubeletSysctls {
		if err := writeFile("/run/sysctl/"+name, value+"\n"); err != nil {
			return err
		}
		if err := unix.Mount("/run/sysctl/"+name, "/proc/sys/"+name, "", unix.MS_BIND, ""); err != nil {
			return refused("cover the sysctl "+name, err)
		}
	}
	return refused("share the sandbox's mounts", unix.Mount("", "/", "", unix.MS_SHARED|unix.MS_REC, ""))
}

// populateRoot creates /dev and /etc. Privileged pods get these devices, and thus none of the host's disks.
func populateRoot() error {
	defer unix.Umask(unix.Umask(0))
	for name, device := range map[string][2]uint32{
		"null": {1, 3}, "zero": {1, 5}, "full": {1, 7}, "random": {1, 8}, "urandom": {1, 9}, "tty": {5, 0},
		"fuse": {10, 229},
	} {
		if err := unix.Mknod("/dev/"+name, unix.S_IFCHR|0o666, int(unix.Mkdev(device[0], device[1]))); err != nil {
			return refused("create /dev/"+name, err)
		}
	}
	var err error
	for link, target := range map[string]string{
		"/dev/kmsg": "null", "/dev/ptmx": "pts/ptmx", "/dev/fd": "/proc/self/fd", "/dev/stdin": "fd/0",
		"/dev/stdout": "fd/1", "/dev/stderr": "fd/2", "/var/run": "/run", "/etc/mtab": "/proc/self/mounts",
	} {
		err = errors.Join(err, os.Symlink(target, link))
	}
	for file, content := range map[string]string{
		"/etc/hosts":       "127.0.0.1 localhost\n" + hostAddress + " " + hostName + "\n",
		"/etc/resolv.conf": "nameserver " + dnsAddress + "\nsearch cluster.local\noptions ndots:5\n",
		"/etc/passwd":      "root:x:0:0::/root:/bin/sh\n", "/etc/group": "root:x:0:\n",
		"/etc/machine-id": strings.Repeat("e", 32) + "\n",
	} {
		err = errors.Join(err, writeFile(file, content))
	}
	return errors.Join(err, os.Mkdir("/root", 0o700), os.Mkdir(logDir, 0o755))
}

func writeFile(path, content string) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	return os.WriteFile(path, []byte(content), 0o644)
}
