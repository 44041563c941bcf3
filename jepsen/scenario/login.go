package scenario

import (
	"cmp"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
	"eggsfs/jepsen/cluster"
)

// Person is the command that starts a user's programs.
type Person string

const (
	Owner         Person = "setpriv --reuid 2001 --regid 2001 --groups 3000"
	Member        Person = "setpriv --reuid 2002 --regid 2002 --groups 3000"
	Stranger      Person = "setpriv --reuid 2003 --regid 2003 --clear-groups"
	ContainerRoot Person = " unshare --map-root-user" // follows one of the others
)

// Login is a directory on root's mount with a client key, for users who have no key.
type Login struct {
	T         *testing.T
	Cluster   *cluster.Cluster
	Top       string // has the program eggs
	Mount     string
	Dir, Path string // the working directory, and its path in the cluster
	KeyFile   string // that the owner can read; default: none
}

// LoginOf mounts with the program in the folder bin.
func LoginOf(t *testing.T, c *cluster.Cluster, bin string, flags ...string) Login {
	top, err := os.MkdirTemp(filepath.Dir(c.Key()), "login")
	require.NoError(t, err)
	Sh(t, "cd %s; chmod 755 . ..; install %s/eggs .", top, Binaries())
	Run(t, c, "key", "make", "--role", "client", filepath.Base(top), "-o", top+"/key")
	m, err := c.MountOf(bin, append(flags, "--key-file", top+"/key")...)
	require.NoError(t, err)
	t.Cleanup(m.Close)
	return Login{T: t, Cluster: c, Top: top, Mount: m.Dir, Dir: m.Dir, Path: "/"}
}

// Home returns the login in a new directory of the owner and the group. It gets its tags before the mount can cache
// them.
func (l Login) Home(t *testing.T, path string, tags ...string) Login {
	if len(tags) > 0 {
		Run(t, l.Cluster, "mkdir", path)
		Run(t, l.Cluster, append([]string{"policy", "set", path}, tags...)...)
	}
	l.T, l.Dir, l.Path = t, l.Mount+path, path
	Sh(t, "install -d -o 2001 -g 3000 -m 2775 %s", l.Dir)
	return l
}

func (l Login) Try(who Person, script string) (string, error) {
	ctx, cancel := context.WithTimeout(l.T.Context(), 3*time.Minute)
	defer cancel()
	words := append(strings.Fields(string(who)), "bash", "-ec", "umask 2; cd "+l.Dir+"\n"+script)
	cmd := exec.CommandContext(ctx, words[0], words[1:]...)
	key := cmp.Or(l.KeyFile, l.Top+"/key")
	cmd.Dir, cmd.Env = "/", []string{"PATH=" + l.Top + ":/usr/bin", "HOME=" + l.Top, "EGGS_KEY_FILE=" + key}
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// OK runs a script that must succeed, and print matches of some patterns.
func (l Login) OK(who Person, script string, patterns ...string) string {
	l.T.Helper()
	out, err := l.Try(who, script)
	if err != nil {
		l.T.Fatalf("%s: %s: %v\n%s", who, script, err, out)
	}
	for _, p := range patterns {
		if !regexp.MustCompile(p).MatchString(out) {
			l.T.Errorf("%s: %s: no match of %q in\n%s", who, script, p, out)
		}
	}
	return out
}

// Refused runs a command that must fail.
func (l Login) Refused(who Person, command string, patterns ...string) string {
	l.T.Helper()
	return l.OK(who, "! "+command, patterns...)
}

func (l Login) Await(script string) {
	l.T.Helper()
	wait.Until(l.T, script, func() bool { _, err := l.Try(Owner, script); return err == nil })
}

// WithKey returns the login of an owner who can read the mount's key.
func (l Login) WithKey() Login {
	Sh(l.T, "cd %s; install -o 2001 -m 600 key user.key", l.Top)
	l.KeyFile = l.Top + "/user.key"
	return l
}

// EraseBig removes the directory results, of whose files big and note the first is then erased. It returns a time at
// which they existed.
func (l Login) EraseBig() (at string) {
	at = l.OK(Owner, `mkdir results; echo 1 >results/big; echo 2 >results/note; sleep 1.1
		date -u +%FT%T.%NZ; sleep .1; rm -r results`)
	l.Erase("results/big")
	return strings.TrimSpace(at)
}

// Erase erases the newest old version of a path, as a budget does.
func (l Login) Erase(p string) {
	c, err := l.Cluster.Client(l.T.Context())
	require.NoError(l.T, err)
	defer c.Close()
	dir, name, err := c.NameOf(l.T.Context(), l.Path+"/"+p)
	require.NoError(l.T, err)
	memcluster.Erase(l.T, c, dir, name)
}
