package main

import (
	"context"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/machine"
	"eggsfs/internal/testing/require"
)

// The limits follow the machine only without --memory, and they reach both the mount and its client.
func TestLimitsFollowTheMachine(t *testing.T) {
	large := machine.Resources{Memory: 256 << 30, Cores: 64}
	realResources, realConnect := resources, connect
	t.Cleanup(func() { resources, connect = realResources, realConnect })
	resources = func() machine.Resources { return large }
	var config client.Config
	connect = func(_ context.Context, c client.Config) (client.API, error) {
		config = c
		return nil, eggs.Unavailable
	}
	deepQueue := large.Mount()
	deepQueue.KernelReads = 2000
	for args, want := range map[string]machine.Mount{
		"h /m --max-background=2000": deepQueue,
		"h /m":                       large.Mount(),
		"h /m --memory=100663296":    machine.Resources{}.Mount(),
		"h /m -o memory=1GiB":        machine.FixedMount(1 << 30),
	} {
		var s settings
		f := pflag.NewFlagSet("", pflag.ContinueOnError)
		s.addFlags(f)
		require.NoError(t, f.Parse(strings.Fields(args)))
		require.NoError(t, s.read(f, f.Args()))
		if s.mount.Limits != want {
			t.Errorf("%s: the mount has %+v, want %+v", args, s.mount.Limits, want)
		}
		_, _ = s.try(t.Context())
		if uploads := config.Uploads; config.StreamMemory != want.StreamBytes || uploads != want.Uploads {
			t.Errorf("%s: the client has %d bytes and %d uploads, want %+v", args, config.StreamMemory, uploads, want)
		}
	}
}
