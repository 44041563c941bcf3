package cli

import (
	"fmt"
	"os/exec"
	"os/user"
	"strings"
)

// Without cgo, package user reads only /etc/passwd and /etc/group. These functions therefore also ask the system's own
// programs, which find the accounts of LDAP, SSSD and the other sources in nsswitch.conf(5).

// LookupUser returns the id and the login group of the user with this name.
func LookupUser(name string) (uid, gid string, found bool) {
	if u, err := user.Lookup(name); err == nil {
		return u.Uid, u.Gid, true
	}
	// Unlike getent(1), id(1) finds a name that consists of digits. If there is none, it takes the digits for an id.
	if uid = outputOf("id", "-u", "--", name); uid == "" || uid == name {
		return "", "", false
	}
	return uid, outputOf("id", "-g", "--", name), true
}

// UserName returns the name of a user, or "".
func UserName(uid uint32) string {
	if u, err := user.LookupId(fmt.Sprint(uid)); err == nil {
		return u.Username
	}
	name, _, _ := strings.Cut(outputOf("getent", "passwd", fmt.Sprint(uid)), ":")
	return name
}

// LookupGroup returns the id of the group with this name.
func LookupGroup(name string) (gid string, found bool) {
	if g, err := user.LookupGroup(name); err == nil {
		return g.Gid, true
	}
	fields := strings.Split(outputOf("getent", "--", "group", name), ":") // name, password, id, members
	if len(fields) < 3 {
		return "", false
	}
	return fields[2], true
}

// outputOf returns what a program prints, or "" if it is missing or fails.
func outputOf(program string, args ...string) string {
	out, err := exec.Command(program, args...).Output()
	if err != nil {
		return ""
	}
	return strings.TrimSpace(string(out))
}
