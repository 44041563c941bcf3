// Package watchdog ends a test's process that loops or hangs. It measures CPU time, so a busy machine fails no test.
package watchdog

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
	"time"
)

// idleShare is the fraction of a processor below which a process counts as idle. One that can run gets more, unless 200
// others compete with it.
const idleShare = 200

// Limits apply to a process together with its descendants.
type Limits struct {
	CPU  time.Duration
	Idle time.Duration // also the interval of the checks
}

// Run runs a command. At a limit it sends SIGQUIT, on which a Go program prints its stacks.
func (l Limits) Run(cmd *exec.Cmd) error {
	cmd.WaitDelay = l.Idle // for a descendant that keeps the output open
	if err := cmd.Start(); err != nil {
		return err
	}
	done := make(chan error, 1)
	go func() { done <- cmd.Wait() }()
	var exceeded error
	for last, signal := time.Duration(0), syscall.SIGQUIT; ; {
		select {
		case err := <-done:
			return errors.Join(exceeded, err)
		case <-time.After(l.Idle):
		}
		pids, used := processTree(cmd.Process.Pid)
		switch {
		case len(pids) == 0: // it has just ended
			continue
		case exceeded != nil:
			signal = syscall.SIGKILL
		case used > l.CPU:
			exceeded = fmt.Errorf("it has used more than %v of CPU time", l.CPU)
		case (used - last).Abs() < l.Idle/idleShare: // an orphan takes its time along
			exceeded = fmt.Errorf("it has been idle for %v", l.Idle)
		default:
			last = used
			continue
		}
		for _, pid := range pids {
			_ = syscall.Kill(pid, signal) // it may have ended
		}
	}
}

// CPUTime returns what this process and its descendants have used.
func CPUTime() time.Duration {
	_, used := processTree(os.Getpid())
	return used
}

// processTree returns a process with its descendants, and the CPU time of these and of their ended children.
func processTree(root int) (pids []int, used time.Duration) {
	const tick = 10 * time.Millisecond
	children, ticks := map[int][]int{}, map[int]int{}
	paths, _ := filepath.Glob("/proc/[0-9]*/stat")
	for _, path := range paths {
		b, _ := os.ReadFile(path)
		fields := bytes.Fields(b[bytes.LastIndexByte(b, ')')+1:])
		if len(fields) < 15 {
			continue
		}
		pid, _ := strconv.Atoi(filepath.Base(filepath.Dir(path)))
		parent, _ := strconv.Atoi(string(fields[1]))
		children[parent] = append(children[parent], pid)
		for _, field := range fields[11:15] {
			n, _ := strconv.Atoi(string(field))
			ticks[pid] += n
		}
	}
	if _, exists := ticks[root]; exists {
		pids = []int{root}
	}
	for i := 0; i < len(pids); i++ {
		pids, used = append(pids, children[pids[i]]...), used+time.Duration(ticks[pids[i]])*tick
	}
	return pids, used
}
