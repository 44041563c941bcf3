package users

import (
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
)

const (
	annasEntry = "anna:x:2001:2001::/:/bin/sh\n"
	bothGroups = "lab:x:3000:ben,anna\nwiki:x:3001:anna\n"
	allIDs     = "[2001 3000 3001]"
)

var discard = slog.New(slog.DiscardHandler)

// machine has its own users and groups, which the real id(1) and getent(1) read. Its /etc/group stands for LDAP, and
// groupFile for its local groups. Only the test's goroutine sees it.
type machine struct {
	*testing.T
	dir     string
	c       *client.Client
	gateway *Store
	anna    User
}

func newMachine(t *testing.T) *machine {
	needs.Root(t)
	needs.Programs(t, "id", "getent")
	m := &machine{T: t, dir: t.TempDir(), c: memcluster.New(t, memcluster.Config{}).Client()}
	runtime.LockOSThread() // the thread ends with the test
	require.NoError(t, unix.Unshare(unix.CLONE_NEWNS|unix.CLONE_NEWUTS))
	require.NoError(t, unix.Mount("", "/", "", unix.MS_REC|unix.MS_SLAVE, ""))
	for name, text := range map[string]string{
		"passwd": annasEntry, "group": bothGroups, "nsswitch.conf": "passwd: files\ngroup: files\n",
	} {
		m.set(name, text)
		require.NoError(t, unix.Mount(filepath.Join(m.dir, name), "/etc/"+name, "", unix.MS_BIND, ""))
	}
	groupFile = filepath.Join(m.dir, "local")
	t.Cleanup(func() { groupFile = "/etc/group" })
	m.anna = User{Access: "anna-key", Secret: "a secret", Login: "anna", UID: 2001, GID: 2001}
	m.restart()
	require.NoError(t, m.gateway.Add(t.Context(), m.anna))
	return m
}

func (m *machine) set(file, text string) {
	require.NoError(m, os.WriteFile(filepath.Join(m.dir, file), []byte(text), 0o644))
}

func (m *machine) restart() { m.gateway = New(m.c, "/") }

// lookUp returns Anna's ids once the last answer has expired.
func (m *machine) lookUp() (IDs, error) {
	if l, ok := m.gateway.logins.Load(recordName(&m.anna)); ok {
		if left := time.Until(l.(*login).until); left+lookupLimit >= time.Minute {
			m.Errorf("a change must take effect within a minute, and the answer is kept for %v", left)
		}
		l.(*login).until = time.Time{}
	}
	return m.gateway.IDsOf(&m.anna, discard)
}

func (m *machine) has(groups string) {
	m.Helper()
	if ids, err := m.lookUp(); err != nil || fmt.Sprint(ids.Groups) != groups {
		m.Fatalf("the groups are %v, %v; want %s", ids.Groups, err, groups)
	}
}

func (m *machine) fails(kind eggs.Kind, text string) {
	m.Helper()
	if ids, err := m.lookUp(); eggs.KindOf(err) != kind || !strings.Contains(fmt.Sprint(err), text) {
		m.Fatalf("the groups are %v, %v; want %v with %q", ids.Groups, err, kind, text)
	}
}

// TestOutageOfGroups: id omitted the groups of LDAP without an error, so lists came back short and a sync deleted its
// copies. That must not happen after a restart either, nor to an account that has sent no request yet.
func TestOutageOfGroups(t *testing.T) {
	m := newMachine(t)
	m.gateway.LookUpAll(t.Context(), discard)
	m.set("group", "")
	m.fails(eggs.Unavailable, "'eggss3 user forget-group 3000 3001 --dir /'")
	m.restart()
	m.fails(eggs.Unavailable, "forget-group 3000 3001 ")
	m.set("group", bothGroups)
	m.has(allIDs)
	if all, err := m.gateway.List(t.Context()); err != nil || len(all) != 1 {
		t.Errorf("the accounts are %v, %v", all, err)
	}
}

// TestChangesOfGroups: a user can leave a group and get another login group. A deleted group waits for an administrator.
func TestChangesOfGroups(t *testing.T) {
	m := newMachine(t)
	m.has(allIDs)
	m.set("group", "lab:x:3000:ben,annabel\nwiki:x:3001:anna\nnew:x:3002:anna\n")
	m.set("passwd", "anna:x:2001:100::/:/bin/sh\n")
	m.has("[100 3001 3002]")
	m.set("group", "")
	m.fails(eggs.Unavailable, "forget-group 3001 3002 ")
	if changed, err := New(m.c, "/").ForgetGroup(t.Context(), 3001); err != nil || changed != 1 {
		t.Errorf("%d records have changed, %v", changed, err)
	}
	m.fails(eggs.Unavailable, "forget-group 3002 ")
	m.set("group", "new:x:3002:anna\n")
	m.has("[100 3002]")
}

// TestOutageOfUsers: id says "no such user" in an outage too. Clients got AccessDenied, and gave up.
func TestOutageOfUsers(t *testing.T) {
	m := newMachine(t)
	m.set("passwd", "")
	m.fails(eggs.Unavailable, "'eggss3 user remove anna-key --dir /'")
	m.set("passwd", annasEntry)
	m.has(allIDs)
	m.set("passwd", "anna:x:7:7::/:/bin/sh\n")
	m.fails(eggs.Permission, "has the uid 7")
	m.anna.Groups = []uint32{5}
	m.has("[5]")
}

// TestLocalGroups: a group of one machine does not stop the gateway of another, and a local group does not answer for
// the group of LDAP that has its id.
func TestLocalGroups(t *testing.T) {
	m := newMachine(t)
	m.set("local", "lab:x:3000:\nwiki:x:3001:anna\n")
	m.has(allIDs)
	require.NoError(t, unix.Sethostname([]byte("another-machine")))
	m.set("local", "lab:x:3000:\n")
	m.set("group", "lab:x:3000:anna\n")
	m.has("[2001 3000]")
	m.set("group", "lab:x:3000:\n")
	m.fails(eggs.Unavailable, "forget-group 3000 ")
}

// TestOutageEndsInLookup: the name service returns between id and getent. It may list the members, or hide them.
func TestOutageEndsInLookup(t *testing.T) {
	m := newMachine(t)
	m.has(allIDs)
	getent, err := exec.LookPath("getent")
	require.NoError(t, err)
	t.Setenv("PATH", m.dir+":"+os.Getenv("PATH"))
	for filter, text := range map[string]string{"cat": "forget-group 3000 3001 ", "sed s/anna//": "during the lookup"} {
		script := fmt.Sprintf("#!/bin/sh\nprintf '%s' >/etc/group\n%s \"$@\" | %s\n", bothGroups, getent, filter)
		require.NoError(t, os.WriteFile(filepath.Join(m.dir, "getent"), []byte(script), 0o755))
		m.set("group", "")
		m.fails(eggs.Unavailable, text)
		m.has(allIDs)
	}
}

// TestRecordNotStored: a gateway that can't write serves its users, and still notices an outage.
func TestRecordNotStored(t *testing.T) {
	m := newMachine(t)
	m.gateway = New(m.c, "/missing")
	m.has(allIDs)
	m.set("group", "")
	m.fails(eggs.Unavailable, "forget-group 3000 3001 ")
}

// filterGetent passes the output of getent(1) through a command.
func (m *machine) filterGetent(filter string) {
	getent, err := exec.LookPath("getent")
	require.NoError(m, err)
	m.Setenv("PATH", m.dir+":"+os.Getenv("PATH"))
	script := fmt.Sprintf("#!/bin/sh\n%s \"$@\" | %s\n", getent, filter)
	require.NoError(m, os.WriteFile(filepath.Join(m.dir, "getent"), []byte(script), 0o755))
}

// TestJoinSeenLater: one gateway recorded a new group, and a slower one took its own lack of that group for an outage.
func TestJoinSeenLater(t *testing.T) {
	m := newMachine(t)
	m.has(allIDs)
	slower := m.gateway
	m.restart()
	faster := m.gateway
	m.set("group", bothGroups+"new:x:3002:anna\n")
	m.has("[2001 3000 3001 3002]")

	m.gateway = slower
	m.set("group", bothGroups)
	m.has(allIDs)
	m.set("group", "lab:x:3000:anna\nwiki:x:3001:\n") // it rewrites the record, which must keep the new group
	m.has("[2001 3000]")
	m.set("group", "")
	m.fails(eggs.Unavailable, "forget-group 3000 ")
	m.gateway = faster
	m.fails(eggs.Unavailable, "forget-group 3000 3002 ")
}

// TestOutageAfterFirstGroup: a gateway that has seen none of the user's groups served her without them in an outage.
func TestOutageAfterFirstGroup(t *testing.T) {
	m := newMachine(t)
	m.set("group", "lab:x:3000:\n")
	m.has("[2001]")
	slower := m.gateway
	m.restart()
	m.set("group", "lab:x:3000:anna\n")
	m.has("[2001 3000]")

	m.gateway = slower
	m.set("group", "lab:x:3000:\n")
	m.has("[2001]")
	m.set("group", "")
	m.fails(eggs.Unavailable, "forget-group 3000 ")
}

// TestOutageWithoutMembers: with sssd's ignore_group_members, getent shows cached groups without members during an
// outage. That counted as the user's removal, so lists came back short.
func TestOutageWithoutMembers(t *testing.T) {
	m := newMachine(t)
	m.filterGetent("sed 's/[^:]*$//'")
	m.has(allIDs)
	m.set("group", "lab:x:3000:\nwiki:x:3001:\n")
	m.fails(eggs.Unavailable, "forget-group 3000 3001 ")
	m.restart()
	m.set("group", "lab:x:3000:anna\nwiki:x:3001:\n") // one of two domains is back
	m.fails(eggs.Unavailable, "forget-group 3001 ")
	_, err := m.gateway.ForgetGroup(t.Context(), 3001)
	require.NoError(t, err)
	m.has("[2001 3000]")
}

// TestLastMemberLeaves: Alpine's getent prints an empty group with three fields, which counted as a missing group.
func TestLastMemberLeaves(t *testing.T) {
	m := newMachine(t)
	m.filterGetent("sed 's/:$//'")
	m.has(allIDs)
	m.restart()
	m.set("group", "lab:x:3000:ben\nwiki:x:3001:\n")
	m.has("[2001]")
}
