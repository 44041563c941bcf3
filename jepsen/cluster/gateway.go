package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"

	"eggsfs/internal/procs"
)

// Gateway is an S3 gateway, and an account that can use all buckets.
type Gateway struct {
	URL    string
	Access string `json:"access_key"`
	Secret string `json:"secret_key"`
}

// StartGateway starts eggss3 on a loopback address, and waits until it is ready. Its buckets are the directories in the
// root. It runs until Close; a cluster can have one.
func (c *Cluster) StartGateway(ctx context.Context) (g Gateway, err error) {
	path, flags := filepath.Join(c.cfg.Bin, "eggss3"), append(c.ClientFlags(), "--config", os.DevNull)
	var stderr strings.Builder
	add := exec.CommandContext(ctx, path, slices.Concat(flags, strings.Fields("user add jepsen --admin -o json"))...)
	add.Env, add.Stderr = c.env(), &stderr
	account, err := add.Output()
	if err == nil {
		err = json.Unmarshal(account, &g)
	}
	if err != nil {
		return g, fmt.Errorf("eggss3 user add: %w: %s", err, stderr.String())
	}
	addr, err := FreeAddr()
	if err != nil {
		return g, err
	}
	p, err := startChild(procs.Command{
		Name: "the gateway", Path: path, Args: append(flags, "--listen", addr), Env: c.env(),
		Log: filepath.Join(c.cfg.Dir, "eggss3.log"),
	})
	if err != nil {
		return g, err
	}
	c.mu.Lock()
	c.gateway = p
	c.mu.Unlock()
	g.URL = "http://" + addr
	return g, p.WaitReady(ctx)
}

// startChild starts a process that ends with this one. It is in no network namespace, so netns.Sweep would not find it.
func startChild(cmd procs.Command) (*procs.Process, error) {
	cmd.Attr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	var p *procs.Process
	started := make(chan error)
	go func() {
		runtime.LockOSThread() // the signal is sent when the parent thread ends
		defer runtime.UnlockOSThread()
		var err error
		p, err = procs.Start(cmd)
		if started <- err; err == nil {
			<-p.Done()
		}
	}()
	err := <-started
	return p, err
}
