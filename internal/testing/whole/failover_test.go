package whole

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/mount/spool"
	"eggsfs/internal/mount/vfs"
	"eggsfs/internal/testing/memnet"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
)

// TestFailoverBound checks promise 4 with mounts, whose leases a new leader waits for. A write-behind mount dies with
// the node, which is the longest wait.
func TestFailoverBound(t *testing.T) {
	needs.Time(t)
	runScenario(t, func(s *scenario) {
		require.NoError(s.t, s.Begin())
		s.connect()
		s.awaitHealthy()
		s.quiesce()
		plain, plainHost := s.mount(false)
		behind, behindHost := s.mount(true)
		files := 0
		create := func(fs *vfs.FS) {
			files++
			_, err := fs.Mknod(writerProcess, eggs.Root, fmt.Sprint(files), 0o644, eggs.Special{})
			require.NoError(s.t, errors.Join(err, fs.Sync()))
		}
		for _, hangs := range []bool{false, true} {
			dying, dyingHost := s.mount(true)
			for _, fs := range []*vfs.FS{dying, dying, behind, behind, plain} {
				create(fs)
			}
			time.Sleep(time.Minute) // the registrations end, and a restarted node has its groups again
			_, err := plain.Lookup(plain.Context(), writerProcess, eggs.Root, "1")
			require.NoError(s.t, err)
			leader := s.client.Routes().Leaders[eggs.Root.Shard()]
			victim := s.Servers[slices.IndexFunc(s.Servers, func(x *Server) bool { return s.id(x) == leader })]
			s.isolate(dyingHost)
			began, bound := time.Now(), time.Second
			var killed errgroup.Group
			if hangs {
				bound = 3 * time.Second
				s.isolate(victim.host.IP, plainHost, behindHost)
			} else {
				killed.Go(func() error { return s.Kill([]*Server{victim}) })
				time.Sleep(time.Microsecond)
			}
			create(plain)
			create(behind)
			if s.t.Logf("the node hangs: %t; the mounts have waited %v", hangs, time.Since(began)); time.Since(began) > bound {
				s.t.Errorf("that is more than %v", bound)
			}
			require.NoError(s.t, errors.Join(killed.Wait(), s.Ready()))
		}
	})
}

// mount returns a mount without a kernel, and its host.
func (s *scenario) mount(writeBehind bool) (*vfs.FS, string) {
	c, host, err := s.ClientWith(s.t.Context(), client.Config{
		KeyFile: s.key(), Timeout: time.Minute, Lease: true, WriteBehind: writeBehind,
	})
	require.NoError(s.t, err)
	return vfs.New(vfs.Config{
		Backend: c, Kernel: noKernel{}, Processes: noKernel{}, Logger: slog.New(slog.DiscardHandler), Root: eggs.Root,
		Limits: &spool.Limits{FileMemory: 1 << 20, TotalMemory: 1 << 30},
	}), host
}

// isolate cuts a host off from all nodes, and from some other hosts.
func (s *scenario) isolate(host string, others ...string) {
	for _, x := range s.Servers {
		others = append(others, x.host.IP)
	}
	for _, other := range others {
		s.Net.Set(host, other, memnet.Path{Cut: true})
		s.Net.Set(other, host, memnet.Path{Cut: true})
	}
}
