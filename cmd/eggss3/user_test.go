package main

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"eggsfs/cmd/eggss3/users"
	"eggsfs/eggs"
	testneeds "eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
)

// TestAddRecordsGroups: an outage that begins before an account's first request is noticed too. Adding another key
// during it does not hide it, and forget-group ends it.
func TestAddRecordsGroups(t *testing.T) {
	testneeds.Root(t)
	testneeds.Programs(t, "id", "getent")
	s, dir := startServer(t), t.TempDir()
	runtime.LockOSThread() // only this thread sees the mounts, and it ends with the test
	require.NoError(t, unix.Unshare(unix.CLONE_NEWNS))
	require.NoError(t, unix.Mount("", "/", "", unix.MS_REC|unix.MS_SLAVE, ""))
	for name, text := range map[string]string{
		"passwd": "ben:x:2:2::/:/bin/sh\n", "group": "lab:x:9:ben\n", "nsswitch.conf": "passwd: files\ngroup: files\n",
	} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644))
		require.NoError(t, unix.Mount(filepath.Join(dir, name), "/etc/"+name, "", unix.MS_BIND, ""))
	}
	lookUp := func() error {
		_, err := users.New(s.w.Client(), "/").IDsOf(&users.User{Login: "ben", UID: 2}, slog.Default())
		return err
	}
	s.addUser(t, "ben", "--user", "ben")
	require.NoError(t, os.Truncate(filepath.Join(dir, "group"), 0))
	s.addUser(t, "ben-2", "--user", "ben")
	if err := lookUp(); !errors.Is(err, eggs.Unavailable) {
		t.Errorf("during the outage: %v", err)
	}
	require.NoError(t, called(t.Context(), "user", "forget-group", "9"))
	require.NoError(t, lookUp())
}

// TestAdviceNamesCluster: an administrator who had only eggs.yaml was not told how to name the cluster.
func TestAdviceNamesCluster(t *testing.T) {
	text := withAdvice(eggs.E("client", eggs.Unavailable, "127.0.0.1:3447"))
	for _, way := range []string{"--cluster", variable("cluster"), systemFile} {
		if !strings.Contains(text, way) {
			t.Errorf("%q lacks %s", text, way)
		}
	}
}

// TestReadSecret: a byte-order mark, UTF-16 or a comment became part of the secret, and the account was then refused.
func TestReadSecret(t *testing.T) {
	const secret = "a sécret#1"
	wide := ""
	for _, r := range secret + "\r\n" {
		wide += string([]byte{byte(r), 0})
	}
	for text, isValid := range map[string]bool{
		secret: true, "\ufeff" + secret + "\r\n": true, "\xff\xfe" + wide: true,
		"# of ann\n\n  " + secret + "\n# end\n": true,

		"": false, "#" + secret: false, secret + " # of ann": false, "ann\n" + secret: false, "ann\r" + secret: false,
		"a s\xe9cret#1": false, secret + "\u200b": false, wide: false,
	} {
		file := filepath.Join(t.TempDir(), "secret")
		require.NoError(t, os.WriteFile(file, []byte(text), 0o600))
		if got, err := readSecret(file); (err == nil) != isValid || isValid && got != secret {
			t.Errorf("%q: %q, %v", text, got, err)
		}
	}
}
