package main

import (
	"context"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"golang.org/x/sys/unix"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/model/lease"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
	"eggsfs/jepsen/cluster"
)

func TestMain(m *testing.M) {
	lease.CommonTime = time.Nanosecond // a test has several clients at work in one directory
	os.Exit(m.Run())
}

// called runs the program on a cluster.
func called(ctx context.Context, args ...string) error {
	root := newRoot()
	root.SetArgs(append([]string{"--config", os.DevNull}, args...))
	return root.ExecuteContext(ctx)
}

// freeAddress returns one on which nothing listens.
func freeAddress(t *testing.T) string {
	t.Helper()
	addr, err := cluster.FreeAddr() // not an ephemeral port, which an outgoing connection could take first
	require.NoError(t, err)
	return addr
}

// The admin account of a server.
const testAccess, testSecret = "ann", "a secret of ann"

// server is a gateway that runs in the test's process.
type server struct {
	w      *memcluster.World
	listen string
	access string // the account that signs requests
	region string // for which it does; default: legacyRegion
}

// startServer starts a gateway on a cluster in memory, and then adds its account. The gateway must stop without an
// error when the test ends.
func startServer(t *testing.T, args ...string) *server { return startServerIn(t, "", args...) }

// startServerIn is startServer with a new directory in the root as --dir, unless that is "".
func startServerIn(t *testing.T, dir string, args ...string) *server {
	s := &server{w: memcluster.New(t, memcluster.Config{}), listen: freeAddress(t), access: testAccess}
	if dir != "" {
		_, err := s.w.Client().Mkdir(t.Context(), eggs.Root, dir, client.CreateOptions{Mode: 0o755})
		require.NoError(t, err)
	}
	key := filepath.Join(t.TempDir(), "cluster.key")
	require.NoError(t, os.WriteFile(key, s.w.Key.Text(), 0o600))
	t.Setenv("EGGS_CLUSTER", s.w.Nodes[0].Addr)
	t.Setenv("EGGS_KEY_FILE", key)
	ended := make(chan error, 1)
	go func() { ended <- called(t.Context(), append(args, "--listen", s.listen, "--dir", "/"+dir)...) }()
	t.Cleanup(func() { require.NoError(t, <-ended) })
	wait.Until(t, "the gateway responds", func() bool {
		r, err := http.Get("http://" + s.listen)
		if err == nil {
			r.Body.Close()
		}
		return err == nil || len(ended) > 0
	})
	if len(ended) > 0 {
		t.Fatal("the gateway stopped")
	}
	return s.addUser(t, testAccess, "--admin", "--dir", "/"+dir)
}

// addUser adds an account with testSecret, and returns the gateway as that account uses it.
func (s *server) addUser(t *testing.T, access string, flags ...string) *server {
	secret := filepath.Join(t.TempDir(), "secret")
	require.NoError(t, os.WriteFile(secret, []byte(testSecret+"\n"), 0o600))
	require.NoError(t, called(t.Context(), append([]string{"user", "add", access, "--secret-file", secret}, flags...)...))
	return &server{w: s.w, listen: s.listen, access: access}
}

// TestProgram: an account that was made while the gateway runs makes a bucket; the requests that manage accounts are
// closed, also to admins; the gateway stops when it is told to.
func TestProgram(t *testing.T) {
	monitor := freeAddress(t)
	s := startServer(t, "--http", monitor)
	ctx, w, listen := t.Context(), s.w, s.listen
	c := s3.New(s3.Options{
		BaseEndpoint: aws.String("http://" + listen), Region: "us-east-1", UsePathStyle: true,
		Credentials: credentials.NewStaticCredentialsProvider(testAccess, testSecret, ""),
	})
	if _, err := c.CreateBucket(ctx, &s3.CreateBucketInput{Bucket: aws.String("photos")}); err != nil {
		t.Error(err)
	}
	if a, err := w.Client().Walk(ctx, "/photos"); err != nil || !a.ID.IsDir() {
		t.Errorf("the bucket is %v, %v", a.ID, err)
	}
	r, err := http.NewRequest(http.MethodPatch, "http://"+listen+"/list-users", nil)
	require.NoError(t, err)
	if answer, err := http.DefaultClient.Do(r); err != nil || answer.StatusCode != http.StatusMethodNotAllowed {
		t.Errorf("the list of users answers %v, %v", answer, err)
	}
	for path, want := range map[string]string{
		"/healthz": "ok\n", "/readyz": "ready\n",
		"/metrics": `eggsfs_s3_requests_total{operation="CreateBucket",outcome="ok"} 1`,
	} {
		if got := get(t, "http://"+monitor+path); !strings.Contains(got, want) {
			t.Errorf("%s has no %q:\n%s", path, want, got)
		}
	}
}

// TestNotDumpable: a crash passed the keys in memory to a core dump handler, to which RLIMIT_CORE does not apply.
func TestNotDumpable(t *testing.T) {
	require.NoError(t, unix.Prctl(unix.PR_SET_DUMPABLE, 1, 0, 0, 0))
	if code := report(called(t.Context(), "--max-requests=0")); code != exitUsage {
		t.Errorf("exit code %d", code)
	}
	if dumpable, err := unix.PrctlRetInt(unix.PR_GET_DUMPABLE, 0, 0, 0, 0); err != nil || dumpable != 0 {
		t.Errorf("the process has the dumpable attribute %d, %v", dumpable, err)
	}
}

func get(t *testing.T, url string) string {
	t.Helper()
	r, err := http.Get(url)
	require.NoError(t, err)
	defer r.Body.Close()
	b, err := io.ReadAll(r.Body)
	require.NoError(t, err)
	return string(b)
}

// TestVerbs: what the verbs for accounts and buckets do, and with which exit code they refuse.
func TestVerbs(t *testing.T) {
	w := memcluster.New(t, memcluster.Config{})
	c := w.Client()
	key := filepath.Join(t.TempDir(), "cluster.key")
	require.NoError(t, os.WriteFile(key, w.Key.Text(), 0o600))
	if _, err := c.Mkdir(t.Context(), eggs.Root, "mounted", client.CreateOptions{Mode: 0o755}); err != nil {
		t.Fatal(err)
	}
	t.Setenv("EGGS_CLUSTER", w.Nodes[0].Addr)
	t.Setenv("EGGS_KEY_FILE", key)
	for _, x := range []struct {
		args string
		code int
	}{
		{"user add bob --uid 7 --gid 8", exitOK},
		{"user add bob", exitFailure},
		{"user add two --access x/y", exitUsage},
		{"user add two --secret-file /nonexistent", exitUsage},
		{"user add two --secret-file /dev/zero", exitUsage},
		{"user add", exitUsage},
		{"user list -o json", exitOK},
		{"user list -o xml", exitUsage},
		{"bucket chown bob mounted", exitOK},
		{"bucket chown bob other", exitNotFound},
		{"bucket chown ann mounted", exitNotFound},
		{"bucket list", exitOK},
		{"user remove bob", exitOK},
		{"user remove bob", exitNotFound},
		{"user list --dir /other", exitNotFound},
		{"--dir /other", exitNotFound},
		{"a b", exitUsage},
	} {
		if code := report(called(t.Context(), strings.Fields(x.args)...)); code != x.code {
			t.Errorf("eggss3 %s: exit code %d, want %d", x.args, code, x.code)
		}
	}
	if a, err := c.Walk(t.Context(), "/mounted"); err != nil || a.UID != 7 || a.GID != 8 {
		t.Errorf("the directory belongs to %d:%d, %v", a.UID, a.GID, err)
	}
}
