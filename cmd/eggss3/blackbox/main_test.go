package blackbox

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"eggsfs/internal/procs"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/programs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/seed"
	"eggsfs/jepsen/cluster"
)

// The account that all clients use.
const (
	access = "anna"
	secret = "a secret of tests"
	region = "us-east-1"
)

// system is a cluster, a mount of it, and two gateways to it.
type system struct {
	*cluster.Cluster
	dir, bin string
	mnt      string
	key      string // file of the key that gateways and mounts have
	root     string // the path at which the cluster key sees their root
	gates    [2]*gate
	env      []string // of all clients
}

// gate is a gateway, running or not.
type gate struct {
	s    *system
	name string
	addr string
	p    *procs.Process
}

func (g *gate) url() string { return "http://" + g.addr }

// binaries is the directory of the programs under test.
var binaries string

// shared is the system that most tests use side by side; nil: none of them has run.
var shared *system

var startShared = sync.OnceValue(func() (err error) {
	shared, err = start()
	return err
})

func TestMain(m *testing.M) {
	dir, release, err := programs.Build("../..", "..")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	binaries = dir
	code := m.Run()
	if shared != nil {
		if left, err := shared.left(); code == 0 && (err != nil || len(left) > 0) {
			fmt.Println("all buckets were removed, and this is left:", left, err)
			code = 1
		}
		shared.close()
	}
	release()
	os.Exit(code)
}

// use returns the shared system.
func use(t *testing.T) *system {
	t.Helper()
	needs.Mount(t)
	t.Parallel()
	require.NoError(t, startShared())
	return shared
}

// left lists what there is of buckets and their settings.
func (s *system) left() (names []string, err error) {
	for _, dir := range []string{"", ".eggss3/buckets"} {
		entries, err := os.ReadDir(filepath.Join(s.mnt, dir))
		if err != nil && !os.IsNotExist(err) {
			return nil, err
		}
		for _, e := range entries {
			if e.Name() != ".eggss3" {
				names = append(names, filepath.Join(dir, e.Name()))
			}
		}
	}
	return names, nil
}

func start() (_ *system, err error) {
	s := &system{bin: binaries}
	if s.dir, err = os.MkdirTemp("", "eggs-s3-"); err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			s.close()
		}
	}()
	if s.Cluster, err = cluster.New(cluster.Config{Bin: s.bin, Dir: s.dir, Nodes: 3}); err != nil {
		return nil, err
	}
	if err := s.Start(context.Background()); err != nil {
		return nil, err
	}
	if s.key, s.root = s.Key(), "/"; os.Getenv("EGGS_TEST_VOLUME") != "" {
		if err := s.confine(); err != nil {
			return nil, err
		}
	}
	m, err := s.mount()
	if err != nil {
		return nil, err
	}
	s.mnt = m.Dir
	return s, s.startGates()
}

// confine makes a volume, and a key for it with which the gateways and mounts run.
func (s *system) confine() error {
	s.key, s.root = filepath.Join(s.dir, "confined.key"), "/volume"
	_, err := s.Eggs(context.Background(), "volume", "make", s.root)
	if err == nil {
		_, err = s.Eggs(context.Background(), "key", "make", "--role", "client", "--volume", s.root, "s3", "-o", s.key)
	}
	return err
}

// mount starts a mount whose kernel does not cache directories, as it otherwise does for a second.
func (s *system) mount() (*cluster.Mount, error) {
	return s.Mount("--dir-timeout", "0s", "--key-file", s.key)
}

func (s *system) startGates() error {
	home := filepath.Join(s.dir, "home")
	file := filepath.Join(s.dir, "secret")
	if err := os.MkdirAll(home, 0o755); err != nil {
		return err
	}
	if err := os.WriteFile(file, []byte(secret), 0o600); err != nil {
		return err
	}
	add := exec.Command(filepath.Join(s.bin, "eggss3"), "user", "add", access, "--admin", "--secret-file", file,
		"--cluster", strings.Join(s.Addrs(), ","), "--key-file", s.key)
	if out, err := add.CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	for i := range s.gates {
		addr, err := cluster.FreeAddr()
		if err != nil {
			return err
		}
		s.gates[i] = &gate{s: s, name: fmt.Sprintf("gateway%d", i+1), addr: addr}
		if err := s.gates[i].start(); err != nil {
			return err
		}
	}
	// Nothing of this machine's settings counts, and nothing looks for credentials elsewhere.
	s.env = []string{
		"PATH=/usr/bin:/bin", "HOME=" + home, "TMPDIR=" + s.dir, "LANG=C.UTF-8",
		"AWS_ACCESS_KEY_ID=" + access, "AWS_SECRET_ACCESS_KEY=" + secret, "AWS_DEFAULT_REGION=" + region,
		"AWS_EC2_METADATA_DISABLED=true", "AWS_CONFIG_FILE=/dev/null", "AWS_SHARED_CREDENTIALS_FILE=/dev/null",
	}
	return nil
}

func (g *gate) start() (err error) {
	g.p, err = procs.Start(procs.Command{
		Name: g.name, Path: filepath.Join(g.s.bin, "eggss3"), Log: filepath.Join(g.s.dir, g.name+".log"),
		Args: []string{
			strings.Join(g.s.Addrs(), ","), "--key-file", g.s.key, "--listen", g.addr, "--region", region,
		},
	})
	if err != nil {
		return err
	}
	return g.p.WaitReady(context.Background())
}

// kill is kill -9.
func (g *gate) kill() {
	g.p.Signal(syscall.SIGKILL)
	<-g.p.Done()
}

func (s *system) close() {
	for _, g := range s.gates {
		if g != nil && g.p != nil {
			g.kill()
		}
	}
	if s.Cluster != nil {
		s.Close()
	}
	os.RemoveAll(s.dir)
}

// run runs a program for a client and returns what it printed.
func (s *system) run(t *testing.T, env []string, program string, args ...string) string {
	t.Helper()
	needs.Programs(t, "/usr/bin/"+program)
	cmd := exec.CommandContext(t.Context(), "/usr/bin/"+program, args...)
	cmd.Env = append(append([]string{}, s.env...), env...)
	cmd.Dir = t.TempDir()
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s %s: %v\n%s", program, strings.Join(args, " "), err, out)
	}
	return string(out)
}

// minio returns a client of a gateway.
func (s *system) minio(t *testing.T, g *gate) *minio.Core {
	t.Helper()
	c, err := minio.NewCore(g.addr, &minio.Options{Creds: credentials.NewStaticV4(access, secret, ""), Region: region})
	require.NoError(t, err)
	return c
}

// randomBytes returns an endless reader. Different streams give independent bytes.
func randomBytes(t *testing.T, stream uint64) *rand.ChaCha8 {
	t.Helper()
	var key [32]byte
	binary.LittleEndian.PutUint64(key[:], seed.Content(t, stream).Uint64())
	return rand.NewChaCha8(key)
}

// tree makes a folder of files: empty, small, and in parts, with names that people give them.
func tree(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	random := randomBytes(t, 7)
	for name, size := range map[string]int{
		"empty": 0, "a/b/c/small": 100, "a/b c/ä ö+%20&=.txt": 5000, "a/b.large": 11 << 20, "a/b0": 1, "z/(1)~'!*": 70_000,
	} {
		data := make([]byte, size)
		_, _ = random.Read(data)
		file := filepath.Join(dir, name)
		require.NoError(t, os.MkdirAll(filepath.Dir(file), 0o755))
		require.NoError(t, os.WriteFile(file, data, 0o644))
	}
	return dir
}

// same fails unless two folders have the same files with the same bytes.
func (s *system) same(t *testing.T, a, b string) {
	t.Helper()
	s.run(t, nil, "diff", "-r", a, b)
}
