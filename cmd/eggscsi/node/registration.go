package node

import (
	"context"
	"fmt"

	registration "k8s.io/kubelet/pkg/apis/pluginregistration/v1"

	"eggsfs/cmd/eggscsi/plugin"
)

// Registration tells the kubelet where the node service is. It takes the place of the sidecar node-driver-registrar.
type Registration struct {
	registration.UnimplementedRegistrationServer

	Endpoint string      // the socket of the node service, as the kubelet sees it
	Refused  func(error) // the kubelet tries again when the registration socket is created anew
}

// GetInfo implements registration.RegistrationServer.
func (r *Registration) GetInfo(context.Context, *registration.InfoRequest) (*registration.PluginInfo, error) {
	return &registration.PluginInfo{
		Type: registration.CSIPlugin, Name: plugin.Name, Endpoint: r.Endpoint, SupportedVersions: []string{"1.0.0"},
	}, nil
}

// NotifyRegistrationStatus implements registration.RegistrationServer.
func (r *Registration) NotifyRegistrationStatus(_ context.Context, s *registration.RegistrationStatus) (
	*registration.RegistrationStatusResponse, error,
) {
	if !s.PluginRegistered {
		r.Refused(fmt.Errorf("register with the kubelet: %s", s.Error))
	}
	return &registration.RegistrationStatusResponse{}, nil
}
