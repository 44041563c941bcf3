//go:build kubernetes

package kubetest

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// writer is a script that writes numbered files until its container ends. It reports each file whose fsync(2) and
// close(2) have succeeded in /report/acknowledged, and each error in /report/errors.
const writer = `run=$(cat /proc/sys/kernel/random/uuid); i=0; touch /report/errors
while :; do
  i=$((i+1)); file=written.$run.$i
  seq $i $((i+5000)) | dd of=/data/$file bs=64k conv=fsync status=none 2>>/report/errors &&
    echo $file >>/report/acknowledged
  sleep 0.3
done`

// holder is a script that keeps /data/held open. It appends each line of /report/input to it, and then to
// /report/output.
const holder = `exec 3>/data/held; touch /report/input /report/output
tail -f /report/input | while read line; do echo $line >&3 && echo $line >>/report/output; done`

func (n namespace) acknowledged(pod string) []string {
	text, _ := os.ReadFile(n.report(pod, "acknowledged")) // it is missing at first
	return strings.Fields(string(text))
}

// awaitProgress waits until each writer has had more files acknowledged, and returns how long each has taken.
func (n namespace) awaitProgress(pods ...string) map[string]time.Duration {
	n.Helper()
	start, before, took := time.Now(), map[string]int{}, map[string]time.Duration{}
	for _, pod := range pods {
		before[pod] = len(n.acknowledged(pod))
	}
	await(n.T, "progress of the writers", func() (err error) {
		for _, pod := range pods {
			if len(n.acknowledged(pod)) < before[pod]+3 { // one may have been in flight
				err = fmt.Errorf("%s writes nothing", pod)
			} else if took[pod] == 0 {
				took[pod] = time.Since(start).Round(time.Second)
			}
		}
		return err
	})
	return took
}

// checkAcknowledged reads a writer's acknowledged files from a directory of the cluster, without a mount.
func (n namespace) checkAcknowledged(pod, dir string) {
	n.Helper()
	files, command := n.acknowledged(pod), []string{"eggs", "cat"}
	var want strings.Builder
	for _, file := range files {
		command = append(command, dir+"/"+file)
		first, err := strconv.Atoi(filepath.Ext(file)[1:])
		check(n.T, err)
		for i := range 5001 {
			fmt.Fprintln(&want, first+i)
		}
	}
	if got := n.run(command...); got+"\n" != want.String() {
		n.Fatalf("the acknowledged files of %s have other content: %d bytes, want %d", pod, len(got)+1, want.Len())
	}
}

func (n namespace) checkNoErrors(pod string) {
	n.Helper()
	n.expect(prints("", "cat", n.report(pod, "errors")))
}

// hold makes a holder write a line to its open file.
func (n namespace) hold(pod, line string) {
	n.Helper()
	n.run("sh", "-c", "echo "+line+" >>"+n.report(pod, "input"))
	await(n.T, "a write to the open file", succeeds("grep", "-qx", line, n.report(pod, "output")))
}

// checkLocalDisk fails if a writer's file is on the host's disk: below a mount point, or in a container's layer.
func checkLocalDisk(t *testing.T) {
	t.Helper()
	tree, err := unix.OpenTree(unix.AT_FDCWD, "/var/lib", unix.OPEN_TREE_CLONE|unix.OPEN_TREE_CLOEXEC) // no submounts
	check(t, err)
	defer unix.Close(tree)
	targets := 0
	root := fmt.Sprintf("/proc/self/fd/%d/", tree)
	check(t, filepath.WalkDir(root, func(path string, e fs.DirEntry, err error) error {
		if err == nil && strings.HasPrefix(e.Name(), "written.") {
			return fmt.Errorf("a pod has written to the local disk: %s", path)
		}
		if strings.Contains(path, "kubernetes.io~csi") {
			targets++
		}
		return nil // other pods come and go
	}))
	if targets == 0 {
		t.Fatal("the search of the local disk has found no target directory")
	}
}
