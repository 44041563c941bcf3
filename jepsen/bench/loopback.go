package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
)

// loopback returns what mounts go-fuse's loopback, which passes all calls on to a directory and syncs nothing. The
// kernel may use names and attributes for keep without asking again. Each mount is a process of its own: this program.
func (e *env) loopback(name, label string, keep time.Duration) func(context.Context) (*running, error) {
	return func(context.Context) (*running, error) {
		self, err := os.Executable()
		if err != nil {
			return nil, err
		}
		under, err := os.MkdirTemp(e.dir, "under")
		if err != nil {
			return nil, err
		}
		mount := func() (system, func(), error) {
			dir, err := os.MkdirTemp(e.dir, "loop")
			if err != nil {
				return system{}, nil, err
			}
			d, unmount, err := e.fuse(dir, filepath.Base(dir), nil, self, "loopback", keep.String(), under, dir)
			if err != nil {
				return system{}, nil, err
			}
			pids := []int{d.Process.Pid}
			s := system{name: name, label: label, dir: dir, daemon: pids[0], pids: func() []int { return pids }}
			return s, unmount, nil
		}
		return &running{mount: mount, end: func() { os.RemoveAll(under) }}, nil
	}
}

// serveLoopback is that process, with the options of go-fuse's example besides keep.
func serveLoopback(keep, under, dir string) error {
	d, err := time.ParseDuration(keep)
	if err != nil {
		return err
	}
	root, err := fs.NewLoopbackRoot(under)
	if err != nil {
		return err
	}
	server, err := fs.Mount(dir, root, &fs.Options{
		AttrTimeout: &d, EntryTimeout: &d, NullPermissions: true,
		FsName: under, Name: "loopback",
	})
	if err != nil {
		return fmt.Errorf("loopback at %s: %w", dir, err)
	}
	stop := make(chan os.Signal, 1)
	signal.Notify(stop, os.Interrupt, syscall.SIGTERM)
	go func() {
		<-stop
		_ = server.Unmount()
	}()
	server.Wait()
	return nil
}
