package whole

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/seed"
)

// runOne does one run, in a process of its own. It exits within the bubble, which would otherwise wait for leaked
// goroutines forever.
func runOne(t *testing.T) {
	o := OptionsOf(seed.Get(t))
	o.Data, o.Out = os.Getenv(dataEnv), os.Getenv(outEnv)
	began := wallClock()
	synctest.Test(t, func(t *testing.T) {
		begin := time.Now()
		err := Run(t.Context(), o)
		fmt.Printf("%d nodes, %s of fake time in %.1f s\n", o.Nodes, time.Since(begin).Round(time.Second),
			wallClock()-began)
		if left := leaks(); left != "" {
			err = errors.Join(err, fmt.Errorf("the closed cluster has left goroutines behind:\n%s", left))
		}
		if err != nil {
			fmt.Println(err)
			os.Exit(1)
		}
		os.Exit(0)
	})
}

// leaks lists the goroutines of a bubble that still run when none should. It leaves out those that wait for
// hashicorp/raft to answer a proposal: raft never answers one that it was given at the moment of its shutdown.
func leaks() string {
	time.Sleep(time.Minute) // by now everything has ended that ends by itself
	all := make([]byte, 32<<20)
	return stuck(all[:runtime.Stack(all, true)], func(head, stack string) bool {
		return !strings.Contains(head, "[running") && !strings.Contains(head, "[synctest.Run") &&
			!strings.Contains(stack, ".testingSynctestTest(") && !strings.Contains(stack, "raft.(*deferError).Error")
	})
}

// startProcess does one run of a test in a new process.
func startProcess(t *testing.T, test string, seed uint64, attr *syscall.SysProcAttr, env ...string) {
	summary, err := runProcess(t, test, seed, attr, env...)
	if err != nil {
		t.Error(err)
		return
	}
	t.Logf("seed %d: %s", seed, summary)
}

// runProcess is startProcess, but returns the first line that the run has printed, or its failure.
func runProcess(t *testing.T, test string, n uint64, attr *syscall.SysProcAttr, env ...string) (string, error) {
	data, err := os.MkdirTemp(memoryDir(), "eggs-whole-")
	require.NoError(t, err)
	defer os.RemoveAll(data)
	out, err := filepath.Abs(filepath.Join("../../../run", strings.ToLower(strings.TrimPrefix(test, "Test")), fmt.Sprint(n)))
	if err == nil {
		err = os.RemoveAll(out)
	}
	if err == nil {
		err = os.MkdirAll(out, 0o755)
	}
	require.NoError(t, err)
	cmd := exec.Command(os.Args[0], "-test.run=^"+test+"$", "-test.v")
	cmd.SysProcAttr = attr
	cmd.Env = append(os.Environ(), fmt.Sprint(seed.Variable, "=", n), dataEnv+"="+data, outEnv+"="+out, "GOTRACEBACK=all")
	if !seed.Chosen() { // runs are parallel, and idle threads would spin
		cmd.Env = append(cmd.Env, "GOMAXPROCS=1")
	}
	cmd.Env = append(cmd.Env, env...)
	var output bytes.Buffer
	cmd.Stdout, cmd.Stderr = &output, &output
	err = runLimits.Run(cmd)
	text := output.Bytes()
	if err != nil {
		werr := os.WriteFile(filepath.Join(out, "output.txt"), text, 0o644)
		return "", fmt.Errorf("seed %d: %w; the history, the schedule and the logs are in %s (%v)\n%s\n"+
			"fake time does not pass for:\n%s", n, err, out, werr,
			text[:min(len(text), 4<<10)], stuck(text, func(head, _ string) bool { return !strings.Contains(head, "(durable)") }))
	}
	return string(bytes.Split(text, []byte("\n"))[2]), os.RemoveAll(out) // after the name and the seed
}

// stuck returns a few of a bubble's goroutines.
func stuck(text []byte, which func(head, stack string) bool) string {
	var some []string
	for g := range strings.SplitSeq(string(text), "\n\n") {
		head, stack, _ := strings.Cut(g, "\n")
		if strings.Contains(head, "synctest bubble") && which(head, stack) {
			some = append(some, g)
		}
	}
	return strings.Join(some[:min(len(some), 5)], "\n\n")
}

// memoryDir returns a directory in memory, where syncs cost nothing, or "" if none has enough free space.
func memoryDir() string {
	const shm, need = "/dev/shm", 2 << 30
	var st syscall.Statfs_t
	if syscall.Statfs(shm, &st) != nil || st.Bavail*uint64(st.Bsize) < need {
		return ""
	}
	return shm
}
