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
	"time"

	"eggsfs/internal/procs"
)

// Gateway is an S3 gateway, and an account that can use all buckets.
type Gateway struct {
	URL    string
	Access string `json:"access_key"`
	Secret string `json:"secret_key"`
}

// StartGateway adds an account, and calls ServeS3.
func (c *Cluster) StartGateway(ctx context.Context) (g Gateway, err error) {
	path, flags := c.gatewayCommand(c.cfg.Bin)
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
	g.URL, err = c.ServeS3(ctx)
	return g, err
}

func (c *Cluster) gatewayCommand(bin string) (path string, flags []string) {
	return filepath.Join(bin, "eggss3"), append(c.ClientFlags(), "--config", os.DevNull)
}

// ServeS3 starts eggss3 on a loopback address, and waits until it is ready. Its buckets are the directories in the
// root. It runs until Close or KillGateway; a cluster can have one.
func (c *Cluster) ServeS3(ctx context.Context) (url string, err error) {
	return c.ServeS3Of(ctx, c.cfg.Bin)
}

// ServeS3Of is ServeS3 with the eggss3 in the folder bin.
func (c *Cluster) ServeS3Of(ctx context.Context, bin string) (url string, err error) {
	addr, err := FreeAddr()
	if err != nil {
		return "", err
	}
	path, flags := c.gatewayCommand(bin)
	p, err := startChild(procs.Command{
		Name: "the gateway", Path: path, Args: append(flags, "--listen", addr), Env: c.env(),
		Log: filepath.Join(c.cfg.Dir, "eggss3.log"),
	})
	if err != nil {
		return "", err
	}
	c.mu.Lock()
	c.gateway = p
	c.mu.Unlock()
	return "http://" + addr, p.WaitReady(ctx)
}

// KillGateway ends the gateway at once, if one runs.
func (c *Cluster) KillGateway() { c.StopGateway(0) }

// StopGateway asks the gateway to end, if one runs, and kills it after some time.
func (c *Cluster) StopGateway(grace time.Duration) {
	c.mu.Lock()
	gateway := c.gateway
	c.gateway = nil
	c.mu.Unlock()
	if gateway != nil {
		gateway.Stop(grace)
	}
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
