package rclone

import (
	"crypto/md5"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"eggsfs/internal/maintenance/storecopy/objects"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
)

func TestOldRcloneIsRefusedByName(t *testing.T) {
	if err := checkVersion("rclone v1.53.3-DEV\n- os"); err == nil || !strings.Contains(err.Error(), "v1.53.3-DEV is too old") {
		t.Error(err)
	}
	require.NoError(t, errors.Join(checkVersion("rclone v1.60.1-DEV"), checkVersion("rclone 2.0.0")))
}

// newStore returns a directory, in which objects from 100 bytes pass through a pipe.
func newStore(t *testing.T) *Store {
	needs.Programs(t, "rclone")
	t.Setenv("RCLONE_CONFIG", "/dev/null")
	s, err := New(t.Context(), Config{Remote: t.TempDir() + "/store", Temp: t.TempDir()})
	require.NoError(t, err)
	s.cfg.PipeBytes = 100
	return s
}

func expectKeys(t *testing.T, s *Store, want ...string) {
	t.Helper()
	var got []string
	require.NoError(t, s.List(t.Context(), "", func(key string) error {
		got = append(got, key)
		return nil
	}))
	if slices.Sort(got); !slices.Equal(got, slices.Sorted(slices.Values(want))) {
		t.Fatalf("the store has %q, want %q", got, want)
	}
}

// rclone took names in two Unicode forms for one, and left out the second with exit code 0.
func TestNamesSurviveEveryCall(t *testing.T) {
	ctx, s := t.Context(), newStore(t)
	var names, keys []string
	var uploads []objects.Upload
	var wanted []objects.Object
	for _, path := range []string{
		"caf\u00e9/f", "cafe\u0301/f", "a\n\r\x7f", " s ", "#;", "-x", "*[a]{", "\xff", "／", "l.rclonelink",
		strings.Repeat("n", 255), "piped\n\xff／/ :\r" + strings.Repeat("p", 100),
	} {
		name := objects.Key(path)
		names, keys = append(names, name), append(keys, "to/"+name)
		uploads = append(uploads, objects.Bytes("from/"+name, []byte(name)))
		wanted = append(wanted, objects.Object{Key: "to/" + name, Size: int64(len(name))})
	}
	require.NoError(t, s.Put(ctx, uploads))
	for range 2 {
		require.NoError(t, s.CopyAll(ctx, "from/", "to/", names))
		if found, err := s.Stat(ctx, keys); len(found) != len(keys) {
			t.Fatalf("the copies are %v: %v", found, err)
		}
		require.NoError(t, s.Move(ctx, "from/", "to/", names))
		require.NoError(t, s.Prune(ctx, "from/"))
	}
	require.NoError(t, s.Copy(ctx, keys[len(keys)-1], "copy"))
	expectKeys(t, s, append(keys, "copy")...)
	infos, err := s.Stat(ctx, append(keys, "absent"))
	require.NoError(t, err)
	got := make([][]byte, len(names))
	wanted = append(wanted, objects.Object{Key: "absent"}, objects.Object{Key: "absent", Size: 100})
	require.NoError(t, s.Get(ctx, wanted, func(i int, r io.Reader) { got[i], _ = io.ReadAll(r) }))
	for i, name := range names {
		want := objects.Info{Size: int64(len(name)), MD5: fmt.Sprintf("%x", md5.Sum([]byte(name)))}
		if string(got[i]) != name || infos[keys[i]] != want {
			t.Errorf("%q has %q and %v", name, got[i], infos[keys[i]])
		}
	}
	require.NoError(t, s.Delete(ctx, append(keys, "absent")))
	expectKeys(t, s, "copy")
}

func TestFailedUploadsAreErrors(t *testing.T) {
	s := newStore(t)
	for _, size := range []int64{1, 100} {
		bad := objects.Upload{Key: "bad", Size: size}
		bad.Write = func(io.Writer) error { return io.ErrNoProgress }
		if err := s.Put(t.Context(), []objects.Upload{bad, objects.Bytes("good", nil)}); !errors.Is(err, io.ErrNoProgress) {
			t.Errorf("an unreadable file of %d bytes: %v", size, err)
		}
		if found, err := s.Stat(t.Context(), []string{"good"}); len(found) != 1 {
			t.Errorf("the other file is missing: %v", err)
		}
	}
	t.Setenv("RCLONE_EXCLUDE", "skipped")
	if err := s.Put(t.Context(), []objects.Upload{objects.Bytes("skipped", nil)}); err == nil {
		t.Error("a file that rclone has left out counts as uploaded")
	}
}

// The job archived its own record, and could not read it again.
func TestArchiveClassIsRefused(t *testing.T) {
	needs.Programs(t, "rclone")
	file := t.TempDir() + "/conf"
	const text = "[cold]\ntype=s3\nstorage_class=GLACIER\n[secret]\ntype=crypt\nremote=cold:b\n"
	require.NoError(t, os.WriteFile(file, []byte(text), 0o600))
	t.Setenv("RCLONE_CONFIG", file)
	t.Setenv("RCLONE_CONFIG_ENV_STORAGE_CLASS", "DEEP_ARCHIVE")
	for remote, refused := range map[string]bool{
		"secret:p": true, "env:b": true, ":azureblob,access_tier=archive:b": true,
		"cold,storage_class=GLACIER_IR:b": false, "/cold": false,
	} {
		if _, err := New(t.Context(), Config{Remote: remote, Writes: true}); (err != nil) != refused {
			t.Errorf("%s: %v", remote, err)
		}
	}
}

func TestPipesShareTheBandwidthAndRetry(t *testing.T) {
	t.Setenv("RCLONE_TRANSFERS", "")
	for limit, want := range map[string]string{"": "[] 6s", "10M": "[--bwlimit=2.500000M] 6s", "08:00,1M": "[] 24s"} {
		t.Setenv("RCLONE_BWLIMIT", limit)
		synctest.Test(t, func(t *testing.T) {
			var tries [8][]string
			start := time.Now()
			require.NoError(t, runPipes(t.Context(), []int{0, 1, 2, 3, 4, 5, 6, 7}, func(i int, flags []string) error {
				return retry(t.Context(), func() error {
					if tries[i] = append(tries[i], fmt.Sprint(flags)); len(tries[i]) == 1 {
						return classify("upload: SlowDown: Please reduce your request rate")
					}
					time.Sleep(time.Second)
					return nil
				})
			}))
			if got := fmt.Sprint(tries[7][1], " ", time.Since(start)); got != want {
				t.Errorf("with %q: got %s, want %s", limit, got, want)
			}
		})
	}
}

// rclone 1.60 reports damage in the last encrypted block like a closed connection. It must still count as proven.
func TestUndecryptableObjectIsLost(t *testing.T) {
	needs.Time(t)
	s, dir := newStore(t), t.TempDir()
	password, err := exec.Command("rclone", "obscure", "x").Output()
	require.NoError(t, err)
	for name, value := range map[string]string{
		"TYPE": "crypt", "REMOTE": dir, "FILENAME_ENCRYPTION": "off", "PASSWORD": strings.TrimSpace(string(password)),
	} {
		t.Setenv("RCLONE_CONFIG_SECRET_"+name, value)
	}
	s.cfg.Remote = "secret:job"
	s.cfg.PipeBytes = pipeBytes
	u := objects.Bytes("f", make([]byte, 100_000))
	for _, at := range []int{0, 1000, 99_000} {
		require.NoError(t, s.Put(t.Context(), []objects.Upload{u}))
		stored, err := os.ReadFile(dir + "/job/f.bin")
		require.NoError(t, err)
		stored[at]++
		require.NoError(t, os.WriteFile(dir+"/job/f.bin", stored, 0o600))
		err = s.Get(t.Context(), []objects.Object{u.Object}, func(_ int, r io.Reader) { _, _ = io.ReadAll(r) })
		if !objects.ProvesLoss(err) {
			t.Errorf("damage at byte %d: %v", at, err)
		}
	}
}
