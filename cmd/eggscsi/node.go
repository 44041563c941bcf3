package main

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"
	registration "k8s.io/kubelet/pkg/apis/pluginregistration/v1"

	"eggsfs/cmd/eggscsi/mounter"
	"eggsfs/cmd/eggscsi/mounts"
	"eggsfs/cmd/eggscsi/node"
	"eggsfs/cmd/eggscsi/plugin"
	"eggsfs/eggs"
)

type nodeFlags struct{ nodeID, cluster, stateDir, registrationDir, program string }

func nodeCommand(log *slog.Logger) *cobra.Command {
	var f nodeFlags
	cmd := &cobra.Command{
		Use: "node", Short: "mount volumes into the pods of one host", Args: cobra.NoArgs,
		Long: `node serves the kubelet at csi.sock in the state directory. It needs the mounter of its host,
with the same state directory. It can be stopped or replaced while pods use their volumes.

` + exitCodes,
		RunE: func(cmd *cobra.Command, _ []string) error { return f.serve(cmd.Context(), log) },
	}
	cmd.Flags().StringVar(&f.nodeID, "node-id", "", "name of this host in Kubernetes")
	cmd.Flags().StringVar(&f.cluster, "cluster", "", "addresses of one or more nodes, ADDR[,ADDR…]")
	cmd.Flags().StringVar(&f.stateDir, "state-dir", defaultStateDir,
		"directory that the kubelet and the mounter see at the same path")
	cmd.Flags().StringVar(&f.registrationDir, "registration-dir", kubeletDir+"/plugins_registry",
		"directory in which the kubelet looks for plugins")
	cmd.Flags().StringVar(&f.program, "eggsfuse", "eggsfuse", "program for new mounts")
	_ = cmd.MarkFlagRequired("node-id")
	_ = cmd.MarkFlagRequired("cluster")
	return cmd
}

func (f *nodeFlags) serve(ctx context.Context, log *slog.Logger) error {
	addrs, err := parseCluster(f.cluster)
	if err != nil {
		return err
	}
	if f.nodeID == "" || !filepath.IsAbs(f.stateDir) {
		return usageError{errors.New("--node-id is empty, or --state-dir is not an absolute path")}
	}
	if err := mounts.CheckKernel(); err != nil {
		return err
	}
	program, err := exec.LookPath(f.program)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(f.stateDir, 0o700); err != nil {
		return err
	}
	socket := filepath.Join(f.stateDir, "csi.sock")
	ln, err := plugin.Listen(socket) // first, since it fails while another node service uses its program
	if err != nil {
		return err
	}
	defer ln.Close()
	if program, err = node.InstallProgram(program, filepath.Join(f.stateDir, "programs")); err != nil {
		return err
	}
	service := &node.Service{
		NodeID: f.nodeID, Cluster: strings.Join(addrs, ","), Program: program, Mounter: mounter.NewClient(f.stateDir),
		ClusterDir: filepath.Join(f.stateDir, "clusters"), Logger: log,
	}
	server := plugin.NewServer(log)
	csi.RegisterIdentityServer(server, plugin.Identity{Ready: service.Ready})
	csi.RegisterNodeServer(server, service)

	registry, err := plugin.Listen(filepath.Join(f.registrationDir, plugin.Name+"-reg.sock"))
	if err != nil {
		return err
	}
	g, ctx := errgroup.WithContext(ctx)
	registrar := plugin.NewServer(log)
	refused := make(chan error, 1)
	registration.RegisterRegistrationServer(registrar, &node.Registration{Endpoint: socket, Refused: func(err error) {
		select {
		case refused <- err:
		default:
		}
	}})
	g.Go(func() error { return plugin.Serve(ctx, server, ln) })
	g.Go(func() error { return plugin.Serve(ctx, registrar, registry) })
	g.Go(func() error {
		select {
		case err := <-refused:
			return err
		case <-ctx.Done():
			return nil
		}
	})
	log.Info("ready", "socket", socket, "version", eggs.BuildVersion)
	return g.Wait()
}
