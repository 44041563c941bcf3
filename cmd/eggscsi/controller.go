package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"eggsfs/client"
	"eggsfs/cmd/eggscsi/controller"
	"eggsfs/cmd/eggscsi/plugin"
	"eggsfs/cmd/eggscsi/secrets"
	"eggsfs/cmd/eggscsi/seeds"
	"eggsfs/eggs"
	"eggsfs/internal/backoff"
	"eggsfs/internal/model/auth"
)

// connectPause lies between two attempts to reach the cluster, which the same chart may be starting.
const connectPause = 2 * time.Second

// watchPause lies between two checks for a restored cluster. Each costs a TLS handshake with every address.
const watchPause = 5 * time.Second

type controllerFlags struct{ socket, cluster, keyFile, dir, accountDir string }

func controllerCommand(log *slog.Logger) *cobra.Command {
	var f controllerFlags
	cmd := &cobra.Command{
		Use: "controller", Short: "create, expand, snapshot and delete volumes", Args: cobra.NoArgs,
		Long: `controller serves the provisioner, resizer and snapshotter sidecars. It needs the cluster key,
and stores the key of each volume in a Secret of its own namespace. Run one controller for
each Kubernetes cluster, and give each its own --dir.

` + exitCodes,
		RunE: func(cmd *cobra.Command, _ []string) error { return f.serve(cmd.Context(), log) },
	}
	cmd.Flags().StringVar(&f.socket, "socket", "/csi/csi.sock", "Unix socket for the sidecars")
	cmd.Flags().StringVar(&f.cluster, "cluster", "", "addresses of one or more nodes, ADDR[,ADDR…]")
	cmd.Flags().StringVar(&f.keyFile, "key-file", "", "file with the cluster key")
	cmd.Flags().StringVar(&f.dir, "dir", "/kubernetes", "directory in EggsFS that holds the volumes")
	cmd.Flags().StringVar(&f.accountDir, "service-account-dir", secrets.ServiceAccountDir,
		"directory with the files token, ca.crt and namespace")
	_ = cmd.MarkFlagRequired("cluster")
	_ = cmd.MarkFlagRequired("key-file")
	return cmd
}

func (f *controllerFlags) serve(ctx context.Context, log *slog.Logger) error {
	addrs, err := parseCluster(f.cluster)
	if err != nil {
		return err
	}
	if !path.IsAbs(f.dir) || path.Clean(f.dir) == "/" {
		return usageError{fmt.Errorf("--dir: %q is not an absolute path below /", f.dir)}
	}
	if key, err := client.ReadKeyFile(f.keyFile); err != nil {
		return err
	} else if key.Role != "" {
		return fmt.Errorf("--key-file: %s has a key of role %s, and not the cluster key", f.keyFile, key.Role)
	}
	store, err := secrets.InCluster(f.accountDir)
	if err != nil {
		return err
	}
	ln, err := plugin.Listen(f.socket)
	if err != nil {
		return err
	}
	c := controller.New(controller.Config{Dir: path.Clean(f.dir), Secrets: store, Logger: log})
	server := plugin.NewServer(log)
	csi.RegisterIdentityServer(server, plugin.Identity{Ready: c.Ready})
	csi.RegisterControllerServer(server, c)
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return plugin.Serve(ctx, server, ln) })
	g.Go(func() error {
		cl, err := start(ctx, c, client.Config{Addrs: addrs, KeyFile: f.keyFile, Logger: log})
		if cl == nil {
			return err
		}
		log.Info("ready", "dir", c.Dir, "version", eggs.BuildVersion)
		err = f.watchCluster(ctx, addrs, eggs.ClusterID(cl.Routes().GetCluster()))
		c.Close()
		return errors.Join(err, cl.Close())
	})
	return g.Wait()
}

// watchCluster returns when ctx ends. It fails once another cluster has replaced this one, or the nodes refuse the
// key, so that Kubernetes starts a new controller.
func (f *controllerFlags) watchCluster(ctx context.Context, addrs []string, cluster eggs.ClusterID) error {
	for backoff.Sleep(ctx, watchPause) {
		key, err := auth.LoadKey(f.keyFile) // a rotation changes it
		if err != nil {
			continue // the client keeps its key until the file is valid again
		}
		if err := (seeds.Seeds{Addrs: addrs, Key: key}).Check(ctx, cluster); err != nil {
			return err
		}
	}
	return nil
}

// start connects and starts the controller. It waits for a cluster that is not up yet, and returns no client if ctx
// ends first.
func start(ctx context.Context, c *controller.Controller, cfg client.Config) (*client.Client, error) {
	for {
		cl, err := client.Open(ctx, cfg)
		if err == nil {
			if err = c.Start(ctx, cl); err == nil {
				return cl, nil
			}
			err = errors.Join(err, cl.Close())
		}
		switch eggs.KindOf(err) {
		case eggs.Permission, eggs.WrongCluster, eggs.Invalid, eggs.NotDir, eggs.Exist:
			return nil, err
		}
		if ctx.Err() == nil {
			cfg.Logger.Warn("waiting for the cluster", "err", err)
		}
		if !backoff.Sleep(ctx, connectPause) {
			return nil, nil
		}
	}
}
