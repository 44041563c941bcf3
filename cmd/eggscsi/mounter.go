package main

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"eggsfs/cmd/eggscsi/mounter"
	"eggsfs/cmd/eggscsi/plugin"
	"eggsfs/eggs"
	"eggsfs/internal/settings/units"
)

type mounterFlags struct{ stateDir, keyDir, cacheDir, cacheMax string }

func mounterCommand(log *slog.Logger) *cobra.Command {
	var f mounterFlags
	cmd := &cobra.Command{
		Use: "mounter", Short: "run the mount daemons of one host", Args: cobra.NoArgs,
		Long: `mounter runs one eggsfuse for each volume that pods on its host use. It needs the host's PID
namespace. Stopping it ends all mounts, so drain the host first. After SIGTERM it exits within
a minute, with 1 if a mount has lost data.

` + exitCodes,
		RunE: func(cmd *cobra.Command, _ []string) error { return f.serve(cmd.Context(), log) },
	}
	cmd.Flags().StringVar(&f.stateDir, "state-dir", defaultStateDir, "directory that the node service shares")
	cmd.Flags().StringVar(&f.keyDir, "key-dir", "/run/eggscsi", "directory for the keys of mounts, best in memory")
	cmd.Flags().StringVar(&f.cacheDir, "cache-dir", "",
		"directory for the caches of volumes with cache_size (default: cache in the state directory)")
	cmd.Flags().StringVar(&f.cacheMax, "cache-max", "16GiB", "total size of the caches of volumes that are not mounted")
	return cmd
}

func (f *mounterFlags) serve(ctx context.Context, log *slog.Logger) error {
	cacheMax, err := units.ParseSize(f.cacheMax)
	if err != nil {
		return usageError{fmt.Errorf("--cache-max: %w", err)}
	}
	if cacheMax > 1<<62 {
		return usageError{fmt.Errorf("--cache-max: %q is more than 4 EiB", f.cacheMax)}
	}
	cacheDir := cmp.Or(f.cacheDir, filepath.Join(f.stateDir, "cache"))
	for _, dir := range []string{f.stateDir, f.keyDir, cacheDir} {
		if !filepath.IsAbs(dir) {
			return usageError{fmt.Errorf("the directory %q is not an absolute path", dir)}
		}
	}
	if err := os.MkdirAll(f.stateDir, 0o700); err != nil {
		return err
	}
	server, err := mounter.NewServer(mounter.Config{
		SpillDir: filepath.Join(f.stateDir, "spill"), KeyDir: f.keyDir, CacheDir: cacheDir, CacheMax: int64(cacheMax),
		Output: os.Stderr, Logger: log,
	})
	if err != nil {
		return err
	}
	ln, err := plugin.Listen(mounter.Socket(f.stateDir))
	if err != nil {
		return err
	}
	log.Info("ready", "version", eggs.BuildVersion)
	return server.Serve(ctx, ln)
}
