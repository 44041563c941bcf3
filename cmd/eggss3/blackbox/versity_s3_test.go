//go:build s3

package blackbox

import (
	"bufio"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/versity/versitygw/tests/integration"
	"golang.org/x/sync/errgroup"

	"eggsfs/internal/testing/require"
)

// admin stands in for `versitygw admin`, by which these tests make accounts.
const admin = `#!/bin/sh
while [ $# -gt 0 ]; do
  case $1 in
  create-user | change-bucket-owner) do=$1; shift; break ;;
  esac
  shift
done
while [ $# -gt 0 ]; do
  case $1 in
  -a) name=$2 ;; -s) printf %%s "$2" > secret$$ ;; -r) [ "$2" != admin ] || role=--admin ;;
  -b) bucket=$2 ;; -o) owner=$2 ;;
  esac
  shift 2
done
case $do in
create-user) exec %[1]s user add "$name" $role --secret-file secret$$ %[2]s ;;
change-bucket-owner) exec %[1]s bucket chown "$owner" "$bucket" %[2]s ;;
esac
exit 1
`

// failedAtFolderKey matches the error of a test that runs its scenario for several keys, and has passed it for those
// before the one that ends with a slash.
var failedAtFolderKey = regexp.MustCompile(`^\S+/: `)

// TestVersity runs versitygw's own tests of S3, and fails unless those of testdata/versity.txt fail, and only those.
func TestVersity(t *testing.T) {
	s, err := start()
	require.NoError(t, err)
	defer s.close()
	_, err = s.Eggs(t.Context(), "policy", "set", s.root, "versions=deletable")
	require.NoError(t, err)
	expected, omitted := readExpected(t)
	for _, v := range append(os.Environ(), s.env...) { // the settings of this machine do not count
		if name, value, _ := strings.Cut(v, "="); strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, "")
			if slices.Contains(s.env, v) {
				t.Setenv(name, value)
			}
		}
	}
	t.Chdir(t.TempDir())
	flags := fmt.Sprintf("--cluster %s --key-file %s", strings.Join(s.Addrs(), ","), s.key)
	require.NoError(t, os.WriteFile("versitygw", fmt.Appendf(nil, admin, filepath.Join(s.bin, "eggss3"), flags), 0o755))

	tests := integration.GetIntTests()
	var alone, together []string
	for name := range tests {
		switch {
		case slices.ContainsFunc(omitted, func(p string) bool { return strings.HasPrefix(name, p) }):
		case strings.HasPrefix(name, "ListBuckets_"): // it wants to see its own only
			alone = append(alone, name)
		default:
			together = append(together, name)
		}
	}
	var mu sync.Mutex
	run := func(name string, g *gate) {
		conf := integration.NewS3Conf(integration.WithAccess(access), integration.WithSecret(secret),
			integration.WithRegion(region), integration.WithEndpoint(g.url()), integration.WithVersioningEnabled())
		err := runSafely(tests[name], conf)
		mu.Lock()
		defer mu.Unlock()
		_, fails := expected[name]
		_, hasFolderKey := expected[name+"/"]
		switch {
		case hasFolderKey && !failedAtFolderKey.MatchString(fmt.Sprint(err)):
			t.Errorf("%s: %v, want a failure only for the key that ends with a slash", name, err)
		case hasFolderKey:
		case err != nil && !fails:
			t.Errorf("%s: %v", name, err)
		case err == nil && fails:
			t.Errorf("%s passes: strike it from testdata/versity.txt", name)
		}
		delete(expected, name)
		delete(expected, name+"/")
	}
	slices.Sort(alone)
	slices.Reverse(alone) // ListBuckets_with_prefix fails if the tenth bucket is among its own
	for _, name := range alone {
		run(name, s.gates[0])
	}
	var all errgroup.Group
	all.SetLimit(6)
	for i, name := range together {
		all.Go(func() error { run(name, s.gates[i%2]); return nil })
	}
	_ = all.Wait()
	for name := range expected {
		t.Errorf("%s is listed, and there is no such test", name)
	}
}

// runSafely turns a panic into a failure. Some tests panic at an unexpected response, which would leave the cluster
// running.
func runSafely(test func(*integration.S3Conf) error, conf *integration.S3Conf) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("panic: %v", p)
		}
	}()
	return test(conf)
}

// readExpected reads the names of the tests that fail, and the beginnings of those that are not run. A line that begins
// with a space has names; the one above says why.
func readExpected(t *testing.T) (fail map[string]string, omitted []string) {
	t.Helper()
	f, err := os.Open("testdata/versity.txt")
	require.NoError(t, err)
	defer f.Close()
	fail = make(map[string]string)
	why := ""
	for lines := bufio.NewScanner(f); lines.Scan(); {
		line := lines.Text()
		if !strings.HasPrefix(line, " ") {
			why = line
			continue
		}
		for name := range strings.FieldsSeq(line) {
			if prefix, ok := strings.CutSuffix(name, "*"); ok {
				omitted = append(omitted, prefix)
			} else {
				fail[name] = why
			}
		}
	}
	return fail, omitted
}
