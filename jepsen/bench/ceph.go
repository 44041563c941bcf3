package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"eggsfs/jepsen/slowdisk"
)

const (
	cephOSDs = 3
	cephID   = "5e0e9c1a-7b0f-4d2e-9a55-3c1f0b6d8e42" // of the cluster; any UUID serves
)

// cephConfig has the directory, the monitor's address, the cluster's id and the servers' IP address as arguments.
// Everything stays in the directory and on that address. By default each OSD is a sparse file.
const cephConfig = `[global]
fsid = %[3]s
mon host = [v2:%[2]s]
ms bind msgr1 = false
auth cluster required = none
auth service required = none
auth client required = none
keyring = /dev/null
run dir = %[1]s
crash dir = %[1]s
admin socket =
log to file = false
mon cluster log to file = false
mon data = %[1]s/mon
mon data avail crit = 1
mds data = %[1]s
osd data = %[1]s/osd$id
osd crush chooseleaf type = 0
osd pool default size = 3
osd pool default min size = 3
bluestore block create = true
bluestore block size = 30G
[osd]
public addr = %[4]s
cluster addr = %[4]s
[mds]
public addr = %[4]s
`

// cephLayout is where CephFS stores what.
type cephLayout struct {
	osds   int
	config string   // follows cephConfig
	pools  []string // arguments of the commands that make the pools and the file system
}

var cephReplicated = cephLayout{osds: cephOSDs, pools: []string{
	"osd pool create metadata 16", "osd pool create data 32", "fs new bench metadata data",
}}

// cephOn stores the data as 4+2 on raw disks, and the metadata on one more OSD in a file. The OSDs cache no data, so
// that every read is cold.
func (e *env) cephOn(ctx context.Context, set *slowdisk.Set) (*running, error) {
	layout := cephLayout{osds: len(set.Disks) + 1, pools: []string{
		"osd crush add-bucket flash root",
		"osd crush rule create-replicated flash flash osd",
		"osd pool create metadata 8 8 replicated flash --size 1",
		"osd erasure-code-profile set wide k=4 m=2 crush-failure-domain=osd",
		"osd pool create data 32 32 erasure wide",
		"osd pool set data allow_ec_overwrites true",
		"fs new bench metadata data --force",
	}}
	for i, d := range set.Disks {
		layout.config += fmt.Sprintf("[osd.%d]\nbluestore block path = %s\n", i, d.Device) +
			"bluestore default buffered read = false\n"
	}
	layout.config += fmt.Sprintf("[osd.%d]\ncrush location = root=flash host=metadata\n", len(set.Disks))
	return e.cephWith(ctx, layout)
}

// cephCluster is the servers of CephFS.
type cephCluster struct {
	*group
	config string // the path of ceph.conf
}

func (e *env) ceph(ctx context.Context) (*running, error) { return e.cephWith(ctx, cephReplicated) }

// cephWith starts a monitor, the OSDs and a metadata server. It starts no manager, which serves no file.
func (e *env) cephWith(ctx context.Context, layout cephLayout) (r *running, err error) {
	mounter, err := e.program(ctx, "ceph-fuse", "--version")
	if err != nil {
		return nil, err
	}
	ports, err := freePorts(1)
	if err != nil {
		return nil, err
	}
	g, err := e.group("cephfs", "CephFS:")
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			g.end()
		}
	}()
	c, addr := cephCluster{g, filepath.Join(g.dir, "ceph.conf")}, fmt.Sprintf("%s:%d", e.servers.ip(), ports[0])
	config := fmt.Appendf(nil, cephConfig, g.dir, addr, cephID, e.servers.ip())
	if err := os.WriteFile(c.config, append(config, layout.config...), 0o644); err != nil {
		return nil, err
	}
	if err := c.startServers(ctx, addr, layout); err != nil {
		return nil, err
	}
	return &running{end: g.end, mount: func() (system, func(), error) {
		return g.mount(mounter, func(dir, _ string) []string { return []string{"--conf", c.config, "-f", dir} })
	}}, nil
}

func (c cephCluster) startServers(ctx context.Context, addr string, layout cephLayout) (err error) {
	run := func(program string, args ...string) {
		if err == nil {
			_, err = c.run(ctx, program, args...)
		}
	}
	start := func(program, id string, args ...string) {
		if err == nil {
			err = c.start(addr, program, append(args, "-f", "-i", id)...)
		}
	}
	run("ceph-mon", "--mkfs", "-i", "a", "--public-addr", "v2:"+addr)
	start("ceph-mon", "a", "--public-addr", "v2:"+addr)
	for i := range layout.osds {
		id, uuid := strconv.Itoa(i), cephID[:len(cephID)-2]+fmt.Sprintf("%02d", i)
		if err == nil {
			err = os.Mkdir(filepath.Join(c.dir, "osd"+id), 0o755)
		}
		run("ceph", "osd", "new", uuid, id)
		run("ceph-osd", "--mkfs", "-i", id, "--osd-uuid", uuid)
		start("ceph-osd", id)
	}
	for _, args := range layout.pools {
		run("ceph", strings.Fields(args)...)
	}
	start("ceph-mds", "a")
	if err == nil {
		err = c.await(ctx, "osd", fmt.Sprintf(": %d up", layout.osds))
	}
	if err == nil {
		err = c.await(ctx, "mds", "up:active")
	}
	return err
}

// await waits until the state of a kind of daemon contains a text.
func (c cephCluster) await(ctx context.Context, kind, want string) error {
	for end := time.Now().Add(startLimit); ; time.Sleep(time.Second) {
		state, err := c.run(ctx, "ceph", kind, "stat")
		switch {
		case err != nil || strings.Contains(state, want):
			return err
		case time.Now().After(end):
			return fmt.Errorf("ceph-%s is not ready after %s: %s", kind, startLimit, state)
		}
	}
}

// run runs one of Ceph's programs to its end, and returns its output.
func (c cephCluster) run(ctx context.Context, program string, args ...string) (string, error) {
	path, err := findProgram(program)
	if err != nil {
		return "", err
	}
	ctx, cancel := context.WithTimeout(ctx, startLimit)
	defer cancel()
	var out []byte
	err = c.e.servers.within(func() (err error) {
		out, err = exec.CommandContext(ctx, path, append([]string{"--conf", c.config}, args...)...).CombinedOutput()
		return err
	})
	if err != nil {
		return "", fmt.Errorf("%s %s: %w: %s", program, strings.Join(args, " "), err, last(string(out), 300))
	}
	return string(out), nil
}

// start starts a daemon, and waits until the monitor at addr listens.
func (c cephCluster) start(addr, program string, args ...string) error {
	path, err := findProgram(program)
	if err != nil {
		return err
	}
	return c.serve(addr, path, append([]string{"--conf", c.config}, args...)...)
}
