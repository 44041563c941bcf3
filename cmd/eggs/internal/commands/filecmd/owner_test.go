package filecmd

import (
	"os"
	"path/filepath"
	"testing"

	"eggsfs/internal/testing/require"
)

// TestMode: what a mode means is what GNU chmod made of a file and a directory with the umask 022; the table is its
// answers.
func TestMode(t *testing.T) {
	was := []uint32{0o644, 0o6755, 0o1600}
	for _, row := range []struct {
		mode string
		want [6]uint32 // of each mode in was: a file, then a directory
	}{
		{"0750", [6]uint32{0o0750, 0o0750, 0o0750, 0o6750, 0o0750, 0o0750}},
		{"755", [6]uint32{0o0755, 0o0755, 0o0755, 0o6755, 0o0755, 0o0755}},
		{"u+x", [6]uint32{0o0744, 0o0744, 0o6755, 0o6755, 0o1700, 0o1700}},
		{"go-w", [6]uint32{0o0644, 0o0644, 0o6755, 0o6755, 0o1600, 0o1600}},
		{"a=rX", [6]uint32{0o0444, 0o0555, 0o0555, 0o6555, 0o0444, 0o0555}},
		{"g=u", [6]uint32{0o0664, 0o0664, 0o4775, 0o6775, 0o1660, 0o1660}},
		{"+w", [6]uint32{0o0644, 0o0644, 0o6755, 0o6755, 0o1600, 0o1600}},
		{"+x", [6]uint32{0o0755, 0o0755, 0o6755, 0o6755, 0o1711, 0o1711}},
		{"=r", [6]uint32{0o0444, 0o0444, 0o0444, 0o6444, 0o0444, 0o0444}},
		{"u=rwx,g=rx,o=", [6]uint32{0o0750, 0o0750, 0o0750, 0o6750, 0o0750, 0o0750}},
		{"go+rX", [6]uint32{0o0644, 0o0655, 0o6755, 0o6755, 0o1644, 0o1655}},
		{"u+s", [6]uint32{0o4644, 0o4644, 0o6755, 0o6755, 0o5600, 0o5600}},
		{"g+s", [6]uint32{0o2644, 0o2644, 0o6755, 0o6755, 0o3600, 0o3600}},
		{"+t", [6]uint32{0o1644, 0o1644, 0o7755, 0o7755, 0o1600, 0o1600}},
		{"o+t", [6]uint32{0o1644, 0o1644, 0o7755, 0o7755, 0o1600, 0o1600}},
		{"u-s", [6]uint32{0o0644, 0o0644, 0o2755, 0o2755, 0o1600, 0o1600}},
		{"ug=rw", [6]uint32{0o0664, 0o0664, 0o0665, 0o6665, 0o1660, 0o1660}},
		{"a-x", [6]uint32{0o0644, 0o0644, 0o6644, 0o6644, 0o1600, 0o1600}},
		{"u=g,g=u", [6]uint32{0o0444, 0o0444, 0o0555, 0o6555, 0o1000, 0o1000}},
		{"o=", [6]uint32{0o0640, 0o0640, 0o6750, 0o6750, 0o0600, 0o0600}},
		{"00700", [6]uint32{0o0700, 0o0700, 0o0700, 0o0700, 0o0700, 0o0700}},
		{"=", [6]uint32{0o0000, 0o0000, 0o0000, 0o6000, 0o0000, 0o0000}},
		{"g+x-w", [6]uint32{0o0654, 0o0654, 0o6755, 0o6755, 0o1610, 0o1610}},
		{"a+X", [6]uint32{0o0644, 0o0755, 0o6755, 0o6755, 0o1600, 0o1711}},
		{"u+t", [6]uint32{0o0644, 0o0644, 0o6755, 0o6755, 0o1600, 0o1600}},
		{"=s", [6]uint32{0o6000, 0o6000, 0o6000, 0o6000, 0o6000, 0o6000}},
	} {
		f, err := parseMode(row.mode, 0o022)
		if err != nil {
			t.Errorf("%s: %v", row.mode, err)
			continue
		}
		for i, want := range row.want {
			if got := f(was[i/2], i%2 == 1); got != want {
				t.Errorf("%s of %04o, directory %t: %04o, want %04o", row.mode, was[i/2], i%2 == 1, got, want)
			}
		}
	}
	for _, bad := range []string{"", "8", "10000", "x", "u", "u+q", "u+x,", ",", "z=r", "u+gx", "-1"} {
		if _, err := parseMode(bad, 0); err == nil {
			t.Errorf("%q is taken for a mode", bad)
		}
	}
}

// TestOwner: a name that is not known must never become somebody else's number.
func TestOwner(t *testing.T) {
	id := func(n uint32) *uint32 { return &n }
	same := func(a, b *uint32) bool { return a == b || a != nil && b != nil && *a == *b }
	for _, row := range []struct {
		text     string
		uid, gid *uint32
		bad      bool
	}{
		{"1000", id(1000), nil, false},
		{"1000:2000", id(1000), id(2000), false},
		{":2000", nil, id(2000), false},
		{"root:", id(0), id(0), false},
		{"root", id(0), nil, false},
		{"", nil, nil, true},
		{":", nil, nil, true},
		{"nobody-has-this-name", nil, nil, true},
		{"-1", nil, nil, true},
		{"4294967295", nil, nil, true}, // "as it is", to chown(2)
		{"4000000000:", nil, nil, true},
	} {
		uid, gid, err := parseOwner(row.text)
		if row.bad != (err != nil) || err == nil && (!same(uid, row.uid) || !same(gid, row.gid)) {
			t.Errorf("%q: %v %v %v", row.text, uid, gid, err)
		}
	}
}

// TestOwnerFromDirectoryService: chown finds accounts that are not in /etc/passwd and /etc/group, also when it is built
// without cgo. Scripts stand in for the programs that ask the directory service.
func TestOwnerFromDirectoryService(t *testing.T) {
	dir := t.TempDir()
	for program, cases := range map[string]string{
		"id": `"-u -- ldap-ann") echo 70001;; "-g -- ldap-ann") echo 70002;;
			"-u -- 20260042") echo 70003;; "-g -- 20260042") echo 70004;;`,
		"getent": `"-- group ldap lab") echo 'ldap lab:*:70005:ldap-ann';;`,
	} {
		script := "#!/bin/sh\ncase \"$*\" in " + cases + " *) exit 1;; esac\n"
		require.NoError(t, os.WriteFile(filepath.Join(dir, program), []byte(script), 0o755))
	}
	t.Setenv("PATH", dir)

	for text, want := range map[string][2]uint32{
		"ldap-ann:": {70001, 70002}, "ldap-ann:ldap lab": {70001, 70005}, "20260042:": {70003, 70004},
		"70006:70007": {70006, 70007},
	} {
		uid, gid, err := parseOwner(text)
		require.NoError(t, err)
		if got := [2]uint32{*uid, *gid}; got != want {
			t.Errorf("%q: got %v, want %v", text, got, want)
		}
	}
	for _, text := range []string{"ldap-bob", ":ldap-other"} {
		if _, _, err := parseOwner(text); err == nil {
			t.Errorf("%q: an unknown name was accepted", text)
		}
	}
}
