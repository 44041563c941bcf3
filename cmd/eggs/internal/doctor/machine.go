package doctor

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/moby/sys/mountinfo"
	"golang.org/x/sys/unix"

	"eggsfs/cmd/eggs/internal/nodeaddr"
	"eggsfs/internal/display"
	"eggsfs/internal/mount/mountctl"
)

const (
	minOpenFiles = 4096            // open files; a lower limit is reached with a few hundred clients and disks
	mountTime    = 2 * time.Second // a healthy mount responds at once, also while the cluster does not
)

// checkLimits looks at the cluster's nodes that run on this machine, as far as this user may.
func checkLimits(proc string, own nodeaddr.Cluster) (all findings) {
	names, _ := filepath.Glob(proc + "/[0-9]*/comm") // none without /proc
	for _, name := range names {
		if comm, err := os.ReadFile(name); err != nil || string(comm) != "eggsnode\n" {
			continue
		}
		dir := filepath.Dir(name)
		limits, err := os.ReadFile(dir + "/limits")
		if err != nil {
			continue // it has ended
		}
		node := "eggsnode (process " + filepath.Base(dir) + ")"
		if addrs := addressFlags(dir); own.Excludes(addrs) {
			all.add(OK, "", "%s is not checked: %s is not an address of this cluster", node, addrs[0])
			continue
		}
		limit, open := openFilesLimit(limits), openFiles(dir)
		do := "raise the limit: LimitNOFILE=65536 in its systemd unit, or 'ulimit -n 65536' before its start"
		switch {
		case limit == 0:
		case open > limit*3/4:
			all.add(Fail, do, "%s has %d open files of the %d that it may have", node, open, limit)
		case limit < minOpenFiles:
			all.add(Warn, do, "%s may have %d open files only", node, limit)
		default:
			all.add(OK, "", "%s may have %d open files", node, limit)
		}
	}
	return all
}

// addressFlags returns the values of --listen and --advertise on the command line of the process with this directory in
// /proc. It returns none if the listen address is set elsewhere.
func addressFlags(dir string) (addrs []string) {
	line, _ := os.ReadFile(dir + "/cmdline") // empty if it has ended
	words := strings.FieldsFunc(string(line), func(c rune) bool { return c == 0 || c == '=' })
	for _, flag := range []string{"--listen", "--advertise"} {
		i := slices.Index(words, flag)
		if i < 0 || i+1 == len(words) {
			break
		}
		addrs = append(addrs, words[i+1])
	}
	return addrs
}

// openFiles counts the open files of the process with this directory in /proc, or returns 0 if it can't. Only root can
// list those of a node, but since Linux 6.2 the size of their directory is their number.
func openFiles(dir string) int {
	if open, err := os.ReadDir(dir + "/fd"); err == nil {
		return len(open)
	}
	if info, err := os.Stat(dir + "/fd"); err == nil {
		return int(info.Size())
	}
	return 0
}

// openFilesLimit returns the limit that a process has now, from its /proc/PID/limits. It is 0 when there is none.
func openFilesLimit(limits []byte) int {
	for line := range bytes.Lines(limits) {
		if rest, ok := bytes.CutPrefix(line, []byte("Max open files")); ok {
			n, _ := strconv.Atoi(string(bytes.Fields(rest)[0])) // 0 for "unlimited"
			return n
		}
	}
	return 0
}

// checkFuse says whether the file system can be mounted here.
func checkFuse(device, conf string) (all findings) {
	_, missing := exec.LookPath("fusermount3")
	switch err := unix.Access(device, unix.R_OK|unix.W_OK); {
	case errors.Is(err, unix.ENOENT):
		all.add(Warn, "modprobe fuse; a container needs --device /dev/fuse --cap-add SYS_ADMIN",
			"nothing can be mounted here: there is no %s", device)
	case err != nil:
		all.add(Warn, "chmod 666 "+device+", as distributions have it", "this user can't mount: %s: %v", device, err)
	case missing != nil:
		all.add(Warn, "install fuse3: apt install fuse3, or dnf install fuse3",
			"users can't mount or unmount: there is no fusermount3")
	case os.Getuid() != 0 && !allowsOther(conf):
		all.add(OK, "for eggsfuse --allow-other, add the line user_allow_other to "+conf,
			"this user can mount, but without --allow-other")
	default:
		all.add(OK, "", "this user can mount")
	}
	return all
}

func allowsOther(conf string) bool {
	text, _ := os.ReadFile(conf) // without the file nothing is allowed
	for line := range strings.Lines(string(text)) {
		if strings.TrimSpace(line) == "user_allow_other" {
			return true
		}
	}
	return false
}

// checkMounts finds the cluster's mounts on this machine that don't answer.
func checkMounts(table string, own nodeaddr.Cluster) findings {
	f, err := os.Open(table)
	if err != nil {
		return nil
	}
	defer f.Close()
	mounts, _ := mountinfo.GetMountsFromReader(f, mountinfo.FSTypeFilter("fuse.eggsfs")) // none if it is malformed
	each := make([]findings, len(mounts))
	var wg sync.WaitGroup
	for i, m := range mounts {
		wg.Go(func() {
			// The source is ADDR[,ADDR…][/SUBDIR], unless the option fsname has replaced it.
			if addrs, _ := mountctl.SplitSource(m.Source); own.Excludes(strings.Split(addrs, ",")) {
				each[i].add(OK, "", "the mount at %s is not checked: %s is not an address of this cluster",
					display.Quote(m.Mountpoint), addrs)
			} else {
				each[i] = checkMount(m.Mountpoint)
			}
		})
	}
	wg.Wait()
	return slices.Concat(each...)
}

// checkMount calls statfs on a mount. A child process makes the call, because a process that is blocked on a hung mount
// can't be killed.
func checkMount(point string) (all findings) {
	unmount := fmt.Sprintf("fusermount3 -uz %s, then mount it again; the daemon's log says more",
		display.ShellWord(point))
	ask := exec.Command("stat", "-f", "--", point)
	if err := ask.Start(); err != nil {
		return nil // without that program nothing can be said
	}
	answered := make(chan error, 1)
	go func() { answered <- ask.Wait() }()
	select {
	case err := <-answered:
		var st unix.Statfs_t
		if err != nil {
			err = unix.Statfs(point, &st) // which answers now, too
		}
		switch {
		case errors.Is(err, syscall.ENOTCONN) || errors.Is(err, syscall.ECONNABORTED):
			all.add(Fail, unmount, "the mount at %s is dead: its eggsfuse has ended", display.Quote(point))
		case errors.Is(err, syscall.EACCES):
			all.add(OK, "", "the mount at %s is another user's", display.Quote(point))
		case err != nil:
			all.add(Fail, unmount, "the mount at %s does not work: %v", display.Quote(point), err)
		default:
			all.add(OK, "", "the mount at %s answers", display.Quote(point))
		}
	case <-time.After(mountTime):
	}
	if len(all) == 0 {
		_ = ask.Process.Kill() // it ends when the mount does
		all.add(Fail, "look for its eggsfuse: if it was stopped (state T in ps), kill -CONT it; else "+unmount,
			"the mount at %s hangs", display.Quote(point))
	}
	return all
}
