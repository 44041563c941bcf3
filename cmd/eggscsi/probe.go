package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"github.com/spf13/cobra"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
)

// probeLimit is below the timeout of the chart's probes, so that the pod's event has a reason.
const probeLimit = 4 * time.Second

func probeCommand() *cobra.Command {
	var live bool
	cmd := &cobra.Command{
		Use: "probe SOCKET", Short: "check the controller or the node service", Args: cobra.ExactArgs(1),
		Long: `probe succeeds if the service at SOCKET is ready: the controller has reached the cluster, or
the node service reaches its mounter.

` + exitCodes,
		RunE: func(cmd *cobra.Command, a []string) error {
			if err := probe(cmd.Context(), a[0], live); err != nil {
				return fmt.Errorf("probe %s: %s", a[0], status.Convert(err).Message())
			}
			return nil
		},
	}
	cmd.Flags().BoolVar(&live, "live", false, "check only that the service responds")
	return cmd
}

func probe(ctx context.Context, socket string, live bool) error {
	conn, err := grpc.NewClient("unix:"+socket, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		return err
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(ctx, probeLimit)
	defer cancel()
	identity := csi.NewIdentityClient(conn)
	if live {
		_, err := identity.GetPluginInfo(ctx, &csi.GetPluginInfoRequest{})
		return err
	}
	reply, err := identity.Probe(ctx, &csi.ProbeRequest{})
	if err == nil && !reply.Ready.GetValue() {
		err = errors.New("the service is not ready: see its log")
	}
	return err
}
