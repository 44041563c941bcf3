package blackbox

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"eggsfs/internal/procs"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/jepsen/cluster"
)

var uids = map[string]uint32{"anna": 2001, "ben": 2002, "olga": 2003}

// idProgram is the id(1) of a machine that has those users. Olga is not in the lab.
const idProgram = `#!/bin/sh
for name; do :; done
case $name in anna) ids='2001 3000';; ben) ids='2002 3000';; olga) ids=2003;; *) exit 1;; esac
[ "$1" = -G ] || ids=${ids% *}
echo $ids
`

// homes is a system with homes as the installation guide makes them, and a gateway to them that has the mounts' key.
type homes struct {
	t    *testing.T
	s    *system
	addr string
}

func newHomes(t *testing.T) *homes {
	needs.Root(t)
	needs.Mount(t)
	needs.Programs(t, "setfacl", "/usr/bin/aws", "/usr/bin/rclone")
	t.Parallel()
	s, err := start()
	require.NoError(t, err)
	t.Cleanup(s.close)
	h := &homes{t: t, s: s}
	h.addr, err = cluster.FreeAddr()
	require.NoError(t, err)
	require.NoError(t, os.Chmod(s.dir, 0o755))
	require.NoError(t, os.WriteFile(filepath.Join(s.dir, "id"), []byte(idProgram), 0o755))
	h.asRoot("eggs mkdir /home; eggs policy set /home files=changeable snapshot=7d; cp " + s.bin + "/eggs " + s.dir)
	for name, uid := range uids {
		h.asRoot(fmt.Sprintf("eggs mkdir /home/%s; eggs chown %d:%[2]d /home/%[1]s; "+
			"eggs policy set /home/%[1]s quota=8MiB history=100MiB", name, uid))
	}
	gateway, err := procs.Start(procs.Command{
		Name: "gateway", Path: filepath.Join(s.bin, "eggss3"), Log: filepath.Join(s.dir, "homes.log"),
		Args: []string{s.Addrs()[0], "--key-file", s.key, "--listen", h.addr, "--dir", "/home"},
		Env:  []string{"PATH=" + s.dir},
	})
	require.NoError(t, err)
	t.Cleanup(func() { gateway.Stop(0) })
	require.NoError(t, gateway.WaitReady(t.Context()))
	return h
}

// asRoot runs commands of the docs.
func (h *homes) asRoot(script string) string {
	h.t.Helper()
	script = strings.NewReplacer(":lab", fmt.Sprint(":", labGroup), "/mnt/eggs", h.s.mnt, " && ", "; ").Replace(script)
	return h.s.run(h.t, []string{
		"PATH=" + h.s.bin + ":" + h.s.dir + ":/usr/bin:/bin", "EGGS_CLUSTER=" + h.s.Addrs()[0], "EGGS_KEY_FILE=" + h.s.key,
	}, "bash", "-ec", script)
}

// addMember runs the commands that add anna's account, for any name. They end by printing the secret.
func (h *homes) addMember(name, script string) *member {
	h.t.Helper()
	printed := strings.Fields(h.asRoot(strings.ReplaceAll(script, "anna", name)))
	m := &member{t: h.t, s: h.s, name: name, uid: uids[name], secret: printed[len(printed)-1], endpoint: "http://" + h.addr}
	var err error
	m.s3, err = minio.NewCore(h.addr, &minio.Options{Creds: credentials.NewStaticV4(name, m.secret, ""), Region: region})
	require.NoError(h.t, err)
	return m
}

// blocksOf returns the blocks of commands in a section of the docs.
func blocksOf(t *testing.T, page, heading string) []string {
	text, err := os.ReadFile("../../../docs/" + page)
	require.NoError(t, err)
	_, section, _ := strings.Cut(string(text), "\n"+heading+"\n")
	section, _, _ = strings.Cut(section, "\n## ")
	return regexp.MustCompile(`(?m)(^    .*\n)+`).FindAllString(section, -1)
}
