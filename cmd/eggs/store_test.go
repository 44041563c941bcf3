package main

import (
	"os"
	"testing"

	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/cmd/eggs/internal/commands/storecmd"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
)

// TestStoreCommands checks the exit codes, on which the scripts around eggs-rclone rely.
func TestStoreCommands(t *testing.T) {
	needs.Time(t)
	needs.Programs(t, "rclone")
	t.Setenv("RCLONE_CONFIG", "/dev/null")
	s, store := newSite(t, 0xa), t.TempDir()
	tenant := s.withNewKey("tenant", "--role client --volume /v")
	run := "store copy / " + store + " --state-dir " + t.TempDir()
	tenant.run(cli.ExitUsage, run, "--job needs a name")
	s.run(cli.ExitUsage, "store verify relative", "nor an absolute path")
	s.run(cli.ExitFailure, "store status "+store, "no complete copy")

	s.put("f", "text")
	s.putInBlocks("lost")
	s.lose("lost")
	tenant.run(cli.ExitPartly, run+" --job j", "lost: not copied", "1 uploaded")
	tenant.run(storecmd.ExitRefused, run+" --job other", "belongs to the job")
	tenant.run(storecmd.ExitRefused, run+" --job other")
	tenant.run(0, "snapshot list /", "store-copy-failing.other")
	s.run(cli.ExitFailure, "store status "+store, "no complete copy", `"exceptions": 1`, `"age_seconds"`)
	s.run(cli.ExitPartly, "store restore "+store+" /back", "lost: not copied")
	s.output("cat /back/f", "text")
	s.run(cli.ExitUsage, "store restore --path f --path g "+store+" /one", "one path")
	s.run(0, "store restore --path f "+store+" /one", "1 path")
	s.output("cat /one/f", "text")
	require.NoError(t, os.Remove(store+"/tree/f"))
	s.run(cli.ExitFailure, "store verify "+store, "1 missing or damaged object")
	s.run(cli.ExitPartly, "store restore "+store+" /again", "f: not restored", "--skip-damaged")
	s.run(cli.ExitPartly, "store restore --skip-damaged "+store+" /again", "f: not restored")
	s.output("ls /again", "")
}
