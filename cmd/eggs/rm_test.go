package main

import (
	"maps"
	"testing"

	"eggsfs"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/cmd/eggs/internal/clitest"
	"eggsfs/fuse"
)

// checkPathEndings runs rm and mv on paths that begin with prefix, which stands for /home/.
func checkPathEndings(s commandScript, prefix string, symlinkCode int) {
	s.run(cli.ExitOK, "mkdir -p /home/d/sub /home/other")
	clitest.Write(s.T, s.c, s.attr("/home").ID, "f", "text")
	for _, line := range []string{"d /home/to-dir", "f /home/to-file", "no /home/dangling"} {
		s.run(cli.ExitOK, "ln -s "+line)
	}
	before := contentsOf(s.T, eggsfs.New(s.c), "home")
	for p, code := range map[string]int{
		"d/.": cli.ExitUsage, "d/./": cli.ExitUsage, "d/sub/..": cli.ExitUsage, "d/sub/../": cli.ExitUsage,
		"f/.": cli.ExitUsage, "to-dir/.": cli.ExitUsage, "f/": cli.ExitFailure, "f//": cli.ExitFailure,
		"to-dir/": symlinkCode, "to-file/": symlinkCode, "dangling/": symlinkCode,
	} {
		for _, command := range []string{"rm ", "rm -r ", "rm -rf "} {
			s.run(code, command+prefix+p)
		}
		s.run(code, "mv "+prefix+p+" "+prefix+"new")
	}
	s.run(cli.ExitFailure, "mv "+prefix+"dangling "+prefix+"f/.", "not a directory")
	s.run(cli.ExitUsage, "rm -r "+prefix+"other "+prefix+"d/.", "name the directory")
	if after := contentsOf(s.T, eggsfs.New(s.c), "home"); !maps.Equal(after, before) {
		s.Fatalf("refused commands have changed %v to %v", before, after)
	}

	s.run(cli.ExitNotFound, "rm "+prefix+"no/")
	s.run(cli.ExitOK, "rm -f "+prefix+"no/")
	s.run(cli.ExitOK, "cp -r "+prefix+"d/. "+prefix+"copy")
	s.run(cli.ExitOK, "mv "+prefix+"copy/sub/ "+prefix+"other/.")
	s.run(cli.ExitOK, "rm -r "+prefix+"other/sub/ "+prefix+"to-dir/sub/")
}

// TestPathEndings: "rm -r d/." removed d, and "rm f/" and "mv f/ g" acted on a file. Coreutils refuse them.
func TestPathEndings(t *testing.T) {
	t.Run("absolute", func(t *testing.T) { checkPathEndings(newCommandScript(t), "/home/", cli.ExitFailure) })
	t.Run("relative", func(t *testing.T) {
		s := newMountScript(t)
		t.Chdir(s.mount(fuse.Config{}))
		checkPathEndings(s.commandScript, "", cli.ExitUsage)
	})
}
