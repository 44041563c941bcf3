package main

import (
	"os"
	"path/filepath"
	"testing"

	"eggsfs/internal/testing/require"
)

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
