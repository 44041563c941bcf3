package blackbox

import (
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"
	"unsafe"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"golang.org/x/sys/unix"

	"eggsfs/internal/model/acl"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/seed"
)

// openBucket is open to everybody.
const judgedKey, openBucket = "d/f", "judged-open"

// subject is a user and his account.
type subject struct {
	uid    uint32 // and his primary group
	groups []uint32
	s3     *minio.Core
}

// onMount calls a function in a thread that has the user's ids.
func (u *subject) onMount(call func() error) error {
	result := make(chan error)
	go func() {
		runtime.LockOSThread() // the thread ends with the goroutine
		_, _, errno := unix.RawSyscall(unix.SYS_SETGROUPS, uintptr(len(u.groups)), uintptr(unsafe.Pointer(&u.groups[0])), 0)
		if errno != 0 {
			result <- fmt.Errorf("setgroups: %v", errno.Error())
			return
		}
		result <- errors.Join(unix.Setfsgid(int(u.uid)), unix.Setfsuid(int(u.uid)), call())
	}()
	return <-result
}

// permissions are those of an inode.
type permissions struct {
	uid, gid, mode uint32
	acl            acl.ACL
}

func (p permissions) String() string {
	return fmt.Sprintf("%d:%d %04o %v", p.uid, p.gid, p.mode, p.acl)
}

// randomPermissions grants most rights, since a request needs several.
func randomPermissions(r *rand.Rand, isDir bool) permissions {
	pick := func(ids ...uint32) uint32 { return ids[r.IntN(len(ids))] }
	rights := func() uint32 {
		if isDir {
			return pick(7, 7, 7, 7, 5, r.Uint32N(8))
		}
		return r.Uint32N(8) | pick(0, 4, 6)
	}
	p := permissions{uid: pick(0, 4001, 4002, 4003), gid: pick(0, 4001, 5001, 5002)}
	if p.mode = rights()<<6 | rights()<<3 | rights(); isDir {
		p.mode |= pick(0, unix.S_ISVTX) | pick(0, 0, unix.S_ISGID)
	}
	if r.IntN(3) == 0 {
		p.acl = acl.ACL{
			{Tag: acl.Owner, Rights: p.mode >> 6 & 7},
			{Tag: acl.User, ID: pick(4001, 4002, 4003), Rights: rights()},
			{Tag: acl.OwningGroup, Rights: rights()},
			{Tag: acl.Group, ID: pick(5001, 5002), Rights: rights()},
			{Tag: acl.Mask, Rights: p.mode >> 3 & 7},
			{Tag: acl.Other, Rights: p.mode & 7},
		}
	}
	return p
}

func (p permissions) apply(t *testing.T, path string) {
	t.Helper()
	_ = unix.Removexattr(path, acl.Access) // it may have none
	require.NoError(t, errors.Join(os.Chown(path, int(p.uid), int(p.gid)), unix.Chmod(path, p.mode)))
	if p.acl != nil {
		require.NoError(t, unix.Setxattr(path, acl.Access, p.acl.Encode(), 0))
	}
}

// trial is a bucket with the directory d and the file d/f, all with random permissions.
type trial struct {
	*testing.T
	admin        *minio.Core
	name, bucket string         // the bucket, and its path on the mount
	now, then    [3]permissions // of the bucket, d and d/f; then: when the old version was current
	oldID        string
	oldTime      string
}

func (x *trial) path(key string) string { return filepath.Join(x.bucket, key) }

// reset gives d its two files. The second keeps S3 from removing d with the first.
func (x *trial) reset(p permissions) {
	for _, key := range []string{judgedKey, "d/new"} {
		require.NoError(x, os.RemoveAll(x.path(key)))
	}
	require.NoError(x, os.WriteFile(x.path(judgedKey), []byte("content"), 0o600))
	p.apply(x.T, x.path(judgedKey))
}

// newTrial makes a bucket with permissions for an old version, and others for the present. Half have versioning.
func newTrial(t *testing.T, s *system, n uint64) *trial {
	x, r := &trial{T: t, admin: s.minio(t, s.gates[0]), name: fmt.Sprint("judged", n)}, rand.New(rand.NewPCG(n, 0))
	x.bucket = filepath.Join(s.mnt, x.name)
	require.NoError(t, errors.Join(os.MkdirAll(x.path("d"), 0o755), os.WriteFile(x.path("d/keep"), nil, 0o644)))
	_, err := s.Eggs(t.Context(), "policy", "set", filepath.Join(s.root, x.name), "files=changeable", "snapshot=1d")
	if require.NoError(t, err); n%2 == 1 {
		require.NoError(t, x.admin.EnableVersioning(t.Context(), x.name))
	}
	for i := range x.now {
		x.then[i] = randomPermissions(r, i < 2)
		if x.now[i] = x.then[i]; r.IntN(2) == 0 {
			x.now[i] = randomPermissions(r, i < 2)
		}
	}
	x.then[0].apply(x.T, x.bucket)
	x.then[1].apply(x.T, x.path("d"))
	x.reset(x.then[2])
	old, err := x.admin.StatObject(x.Context(), x.name, judgedKey, minio.StatObjectOptions{})
	require.NoError(x, err)
	x.oldID, x.oldTime = old.VersionID, time.Now().UTC().Format(time.RFC3339Nano)
	x.reset(x.now[2])
	x.now[0].apply(x.T, x.bucket)
	x.now[1].apply(x.T, x.path("d"))
	return x
}

// isChanged reports whether d differs from what reset has left.
func (x *trial) isChanged() bool {
	content, _ := os.ReadFile(x.path(judgedKey))
	_, err := os.Lstat(x.path("d/new"))
	size, _ := unix.Listxattr(x.path(judgedKey), nil)
	names := make([]byte, max(size, 0))
	_, _ = unix.Listxattr(x.path(judgedKey), names)
	return string(content) != "content" || err == nil || strings.Contains(string(names), "user.")
}

// allows runs one side of an operation. It must be denied without an effect, or have its effect.
func (x *trial) allows(o *judgedOperation, side string, call func() error) bool {
	err := call()
	isDenied := errors.Is(err, fs.ErrPermission) || minio.ToErrorResponse(err).StatusCode == 403
	isChanged := o.changes && x.isChanged()
	hasFailed, hasWrongEffect := err != nil && !isDenied, o.changes && isChanged == isDenied
	if hasFailed || hasWrongEffect {
		x.Fatalf("%s %s: %v; changed: %t; with %v", o.name, side, err, isChanged, x.now)
	}
	if isChanged {
		x.reset(x.now[2])
	}
	return err == nil
}

// TestPermissionsAreTheKernels: under random owners, groups, modes and ACLs, an account with a user gets the answer
// that the kernel gives that user on a mount. Its renames open nothing that mv keeps closed.
func TestPermissionsAreTheKernels(t *testing.T) {
	needs.Root(t)
	needs.Mount(t)
	t.Parallel()
	s, err := start()
	require.NoError(t, err)
	t.Cleanup(s.close)
	open := filepath.Join(s.mnt, openBucket)
	require.NoError(t, errors.Join(os.Chmod(s.dir, 0o755), os.Mkdir(open, 0o777), os.Chmod(open, 0o777)))
	users := []*subject{
		{uid: 4001, groups: []uint32{5001}}, {uid: 4002, groups: []uint32{5001, 5002}}, {uid: 4003, groups: []uint32{4003}},
	}
	for _, u := range users {
		u.s3 = s.addSubject(t, u)
	}
	t.Run("requests", func(t *testing.T) { judgeRequests(t, s, users) })
	t.Run("renames", func(t *testing.T) { judgeRenames(t, s, users[1]) })
}

// judgeRequests compares the answers to judgedOperations.
func judgeRequests(t *testing.T, s *system, users []*subject) {
	answers, allowed := 0, map[string][]bool{}
	for n := range seed.Runs(t, 24) {
		x := newTrial(t, s, n)
		for _, o := range judgedOperations {
			if o.name == getOld && x.oldID == "" {
				continue
			}
			for _, u := range users {
				kernel := x.allows(&o, "on the mount", func() error { return u.onMount(func() error { return o.mount(x) }) })
				if s3 := x.allows(&o, "through S3", func() error { return o.s3(x, u.s3) }); s3 != kernel {
					t.Fatalf("%s=%d: %s by %d is allowed through S3: %t, on the mount: %t\nnow %v\nthen %v",
						seed.Variable, n, o.name, u.uid, s3, kernel, x.now, x.then)
				}
				answers, allowed[o.name] = answers+1, append(allowed[o.name], kernel)
			}
		}
	}
	for name, all := range allowed {
		if !seed.Chosen() && !(slices.Contains(all, true) && slices.Contains(all, false)) {
			t.Errorf("%s has always had the same answer", name)
		}
	}
	t.Logf("%d answers", answers)
}

// addSubject adds an account with stored groups, and returns its client.
func (s *system) addSubject(t *testing.T, u *subject) *minio.Core {
	name, id := fmt.Sprint("user", u.uid), fmt.Sprint(u.uid)
	groups := strings.ReplaceAll(strings.Trim(fmt.Sprint(u.groups), "[]"), " ", ",")
	s.run(t, nil, "env", filepath.Join(s.bin, "eggss3"), "user", "add", name, "--user", name, "--uid", id, "--gid", id,
		"--groups", groups, "--secret-file", filepath.Join(s.dir, "secret"), "--cluster", s.Addrs()[0], "--key-file", s.key)
	c, err := minio.NewCore(s.gates[u.uid%2].addr, &minio.Options{
		Creds: credentials.NewStaticV4(name, secret, ""), Region: region,
	})
	require.NoError(t, err)
	return c
}
