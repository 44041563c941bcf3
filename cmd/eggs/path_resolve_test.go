package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/cmd/eggs/internal/clitest"
	"eggsfs/fuse"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
)

// pathLines has a line for each command that takes a path in the cluster. @ begins such a path, and LOCAL is a
// directory of this machine. The lines with "!" fail for another reason than their path.
var pathLines = []string{
	"cat @f", "chmod 600 @f", "chown 1 @f", "cp -r @d/. @new", "df @d", "du @d", "du --retained @d", "explain @f",
	"find @d -newer @f", "gc @d", "gc --now --yes @gone", "get @f LOCAL", "ln @f @new", "ln -s f @new", "locks @d",
	"ls @d", "mkdir -p @new/a", "mv @f @d/", "put LOCAL/given @new", "rewrite @d", "rm -r @d", "scrub @d",
	"snapshots @gone", "stat @f", "undelete @gone", "policy get @d", "policy set @d files=changeable",
	"policy set @d quota=1GiB", "snapshot diff @d s", "snapshot hold @d s", "snapshot list @d", "snapshot make @d t",
	"snapshot remove @d s", "snapshot restore @d s --to @new", "snapshot schedule @d daily=1", "volume make @new",
	"volume remove @v", "volume separate @v", "key make --role reader --volume @v NAME -o LOCAL/key",
	"!mirror promote @v", "!mirror follow @d 127.0.0.1:1/x", "!mirror run @v --once --source-key-file KEY",
	"!mirror verify @v --source-key-file KEY", "!store copy @f LOCAL --job j --state-dir LOCAL", "!store restore LOCAL @f",
}

// withoutKeyLines begin the lines that a mount answers.
var withoutKeyLines = []string{"df", "du @", "snapshots", "undelete", "policy get", "policy set @d files"}

func eachCommand(cmd *cobra.Command, f func(*cobra.Command)) {
	for _, sub := range cmd.Commands() {
		f(sub)
		eachCommand(sub, f)
	}
}

// TestPathArgumentsAreComplete: a new command would otherwise refuse relative paths, and accept mistaken ones.
func TestPathArgumentsAreComplete(t *testing.T) {
	local := []string{"sync", "warm", "backup", "restore", "disk add"}
	eachCommand(newRoot(&cli.Options{}), func(cmd *cobra.Command) {
		name := cli.CommandName(cmd)
		takesPath := regexp.MustCompile(`PATH|DIR|FROM|VOLUME`).MatchString(cmd.Use) && !slices.Contains(local, name)
		hasLine := slices.ContainsFunc(pathLines, func(l string) bool {
			return strings.HasPrefix(strings.TrimPrefix(l, "!"), name+" ")
		})
		lacksLine := takesPath && !hasLine
		if takesPath != (cli.PathArguments[name] != nil) || lacksLine {
			t.Errorf("%s: pathArguments or pathLines does not fit %q", name, cmd.Use)
		}
	})
}

// mountScript is a commandScript with mounts of its cluster.
type mountScript struct {
	commandScript
	w *memcluster.World
}

func newMountScript(t *testing.T) mountScript {
	needs.Mount(t)
	was := cli.MountTable
	t.Cleanup(func() { cli.MountTable = was })
	cli.MountTable = filepath.Join(t.TempDir(), "mountinfo")
	w := memcluster.New(t, memcluster.Config{})
	s := commandScript{t, w.Client(), []string{"--cluster", w.Nodes[0].Addr, "--key-file", keyFile(t, w)}}
	s.run(cli.ExitOK, "mkdir /home")
	return mountScript{s, w}
}

// mount mounts /home.
func (s mountScript) mount(c fuse.Config) string {
	c.Client, c.Root = s.w.ClientWith(client.Options{Lease: true}), s.attr("/home").ID
	c.Mountpoint, c.FsName = s.TempDir(), s.flags[1]+"/home"
	m, err := fuse.Mount(c)
	require.NoError(s, err)
	s.Cleanup(func() { m.Unmount() })
	table, err := os.ReadFile("/proc/self/mountinfo")
	require.NoError(s, err)
	lines := slices.DeleteFunc(strings.SplitAfter(string(table), "\n"), func(l string) bool { // of other tests
		return strings.Contains(l, "fuse.eggsfs") && !strings.Contains(l, filepath.Dir(c.Mountpoint))
	})
	require.NoError(s, os.WriteFile(cli.MountTable, []byte(strings.Join(lines, "")), 0o600))
	return c.Mountpoint
}

// state describes what commands can change in a tree, without its path, ids and times.
func (s mountScript) state(top string) (text string) {
	for _, line := range []string{"ls -lR @", "snapshot list @/d", "policy get @/d", "snapshots @"} {
		_, out := runCommand(s.T, append(strings.Fields(strings.ReplaceAll(line, "@", top)), s.flags...))
		text += strings.ReplaceAll(out, top, "")
	}
	text = regexp.MustCompile(`[0-9a-f]{16}|[-0-9]+[ T]\d\d[-:0-9.Z]+`).ReplaceAllString(text, "")
	text = strings.ReplaceAll(text, "elsewhere", "deleted") // without a key, undelete makes a copy
	return strings.Join(strings.Fields(text), " ")
}

// TestPathsOfAllCommands gives each an absolute, a relative and a mistaken path on the mount of a subdirectory.
func TestPathsOfAllCommands(t *testing.T) {
	needs.Time(t)
	s := newMountScript(t)
	mount := s.mount(fuse.Config{})
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	trees, top := 0, ""
	newTree := func() {
		trees++
		top = fmt.Sprint("/home/tree", trees, "x")
		dir := memcluster.Mkdir(t, s.c, s.attr("/home").ID, filepath.Base(top))
		memcluster.Mkdir(t, s.c, memcluster.Mkdir(t, s.c, dir, "d"), "e")
		memcluster.MakeVolume(t, s.c, dir, "v", nil)
		clitest.Write(t, s.c, dir, "f", "text")
		clitest.Write(t, s.c, dir, "gone", "text")
		require.NoError(t, s.c.Unlink(t.Context(), dir, "gone", 0))
		s.run(cli.ExitOK, "snapshot make "+top+"/d s")
		t.Chdir(filepath.Join(mount, filepath.Base(top)))
	}
	run := func(line, kind string, flags []string) (code int, out string) {
		prefix := map[string]string{"absolute": top + "/", "mistaken": mount + "/" + filepath.Base(top) + "/"}[kind]
		words := strings.NewReplacer("@", prefix, "LOCAL", localTree(t, "given"), "NAME", filepath.Base(top),
			"KEY", s.flags[3]).Replace(line)
		return runCommand(t, append(strings.Fields(words), flags...))
	}
	newTree()
	untouched := s.state(top)
	for _, line := range pathLines {
		line, fails := strings.CutPrefix(line, "!")
		answers := slices.ContainsFunc(withoutKeyLines, func(l string) bool { return strings.HasPrefix(line, l) })
		newTree()
		code, out := run(line, "mistaken", s.flags)
		if code != cli.ExitNotFound || !strings.Contains(out, " it is "+top+"/") {
			t.Errorf("%s, mistaken: exit code %d: %s", line, code, out)
		}
		for _, kind := range []string{"absolute", "relative", "mistaken"} {
			if answers && kind != "absolute" {
				continue
			}
			if code, out := run(line, kind, nil); code == cli.ExitOK {
				t.Errorf("%s, %s without a key succeeds: %s", line, kind, out)
			}
		}
		if got := s.state(top); got != untouched {
			t.Errorf("%s was refused, and leaves %s", line, got)
		}
		wantCode, out := run(line, "absolute", s.flags)
		if (wantCode != cli.ExitOK) != fails {
			t.Errorf("%s: exit code %d: %s", line, wantCode, out)
		}
		want := s.state(top)
		same := func(kind string, flags []string) {
			newTree()
			code, out := run(line, kind, flags)
			if got := s.state(top); code != wantCode || got != want || strings.Contains(out, "are absolute") {
				t.Errorf("%s, %s %q: exit code %d: %s\nleaves %s\nwant   %s", line, kind, flags, code, out, got, want)
			}
		}
		if same("relative", s.flags); answers {
			same("relative", nil)
			same("mistaken", nil)
		}
	}
	s.run(cli.ExitNotFound, "ls /"+strings.Split(mount, "/")[1])
}

// TestRelativePathsFollowKernel: a relative path never names anything but what the kernel finds there.
func TestRelativePathsFollowKernel(t *testing.T) {
	s := newMountScript(t)
	mount := s.mount(fuse.Config{})
	s.run(cli.ExitOK, "mkdir -p /home/a/b /home/cwd /outside")
	clitest.Write(t, s.c, s.attr("/home/a").ID, "f", "of a")
	t.Chdir(mount + "/cwd")
	require.NoError(t, os.Symlink(mount+"/a/b", "link"))
	s.run(cli.ExitOK, "cat link/../f", "of a")
	require.NoError(t, os.Symlink("../../outside", "up"))
	for _, line := range []string{"rm -r link/", "mv ../a/f link", "cp -r --delete ../a/. up/", "policy set up quota=1GiB"} {
		s.run(cli.ExitUsage, line, "a symlink")
	}
	s.run(cli.ExitOK, "cp ../a/f link/.")
	s.run(cli.ExitOK, "rm link up")
	s.run(cli.ExitOK, "stat /home/a/b/f")
	s.run(cli.ExitOK, "find", "find searches /", "/outside")
	s.run(cli.ExitUsage, "rm -r .")
	s.run(cli.ExitUsage, "rm -r ../a/b/../")
	s.run(cli.ExitUsage, "ls ../../outside")
	s.run(cli.ExitNotFound, "mkdir -p no/../../../new")
	s.run(cli.ExitUsage, "ls ../a/.snapshot/1s/f", "it is --at 1s /home/a/f")

	s.run(cli.ExitOK, "mv /home/cwd /home/a/moved")
	s.run(cli.ExitOK, "mkdir /home/cwd")
	s.run(cli.ExitOK, "mkdir x")
	s.run(cli.ExitOK, "rm -r /home/a/moved/x")
	s.run(cli.ExitOK, "mv /home/cwd /home/other")
	s.run(cli.ExitOK, "rm -r /home/a/moved")
	s.run(cli.ExitOK, "mv /home/other /home/a/moved")
	if code, out := runCommand(t, append([]string{"mkdir", "y"}, s.flags...)); code == cli.ExitOK {
		t.Errorf("mkdir in a removed directory: %s", out)
	}

	local := t.TempDir()
	t.Chdir(local)
	require.NoError(t, os.Symlink(mount+"/a", "link"))
	s.run(cli.ExitUsage, "rm -r link")
	s.run(cli.ExitOK, "cat link/f", "of a")

	t.Chdir(filepath.Dir(mount))
	s.run(cli.ExitUsage, "get -r --delete "+filepath.Base(mount)+" "+local, "a mount point")
	s.run(cli.ExitOK, "ls "+filepath.Base(mount)+"/.")

	t.Chdir(s.mount(fuse.Config{ReadOnly: true}))
	s.run(cli.ExitUsage, "rm a/f", "read-only", "it is /home/a/f")

	// The other cluster has the same paths and ids.
	other := newCommandScript(t)
	other.run(cli.ExitOK, "mkdir -p /home/a/b")
	t.Chdir(mount)
	other.run(cli.ExitUsage, "rm -r a", "of another cluster")
	other.run(cli.ExitOK, "du a", "a/b")
}

// TestRelativePathsWithConfinedKey: the key sees its volume as /, and nothing else.
func TestRelativePathsWithConfinedKey(t *testing.T) {
	s := newMountScript(t)
	s.run(cli.ExitOK, "volume make /home/ann")
	s.run(cli.ExitOK, "mkdir /home/ann/d /home/d")
	t.Chdir(s.mount(fuse.Config{CrossVolumes: true}))
	ann := s.commandScript
	ann.flags = []string{"--cluster", s.flags[1], "--key-file", s.w.ConfinedKeyFile(s.attr("/home/ann").ID)}
	ann.run(cli.ExitOK, "mkdir ann/d/new")
	s.run(cli.ExitOK, "stat /home/ann/d/new")
	ann.run(cli.ExitUsage, "rm -r d", "with that mount's key it is /home/d")
	ann.run(cli.ExitOK, "du d")
}

// TestOutdatedNamesOfKernel: the commands that leave a path to the kernel acted on the directory that had been renamed.
func TestOutdatedNamesOfKernel(t *testing.T) {
	needs.Time(t)
	s := newMountScript(t)
	t.Chdir(s.mount(fuse.Config{}))
	s.run(cli.ExitOK, "put -r "+localTree(t, "other")+" /upload")
	trees := 0
	// replaced returns a name that was just given to a new directory, and the path of the old one.
	replaced := func() (name, old string) {
		trees++
		name = fmt.Sprint("d", trees)
		require.NoError(t, os.Mkdir(name, 0o755))
		require.NoError(t, os.WriteFile(name+"/precious", nil, 0o644))
		s.run(cli.ExitOK, "mv "+name+" "+name+".bak")
		s.run(cli.ExitOK, "mkdir "+name)
		return name, "/home/" + name + ".bak"
	}
	name, old := replaced()
	s.run(cli.ExitOK, "get -r --delete /upload/. "+name)
	s.run(cli.ExitOK, "stat "+old+"/precious /home/"+name+"/other")

	for _, line := range []string{"get -r --delete /@/@ .", "get -r /@/. ."} { // the name is below the argument
		name, old = replaced()
		s.run(cli.ExitOK, "put -r "+localTree(t, name+"/other")+" /"+name)
		s.run(cli.ExitOK, strings.ReplaceAll(line, "@", name))
		s.run(cli.ExitOK, "stat "+old+"/precious /home/"+name+"/other")
	}

	removed, err := os.Open(t.TempDir()) // the text of its link in /proc leads nowhere
	require.NoError(t, err)
	defer removed.Close()
	require.NoError(t, os.Remove(removed.Name()))
	s.run(cli.ExitOK, fmt.Sprintf("put -r /proc/self/fd/%d/. /upload", removed.Fd()))

	name, _ = replaced()
	s.run(cli.ExitOK, "put -r "+name+" /copy")
	s.run(cli.ExitNotFound, "stat /copy/precious")

	name, old = replaced()
	s.run(cli.ExitOK, "policy set "+name+" files=changeable")
	if s.attr(old).Policies.GetFiles() != nil || s.attr("/home/"+name).Policies.GetFiles() == nil {
		t.Error("policy set has changed the renamed directory")
	}

	name, old = replaced()
	s.run(cli.ExitOK, "rm "+old+"/precious")
	s.run(cli.ExitFailure, "undelete "+name+"/precious", "it is there under another name")
	s.run(cli.ExitNotFound, "stat "+old+"/precious")
}
