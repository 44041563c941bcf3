package main

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/gofiber/fiber/v3"
	"github.com/spf13/pflag"
	"github.com/valyala/fasthttp"

	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/spellings"
)

var update = flag.Bool("update", false, "rewrite packaging/eggss3.yaml")

// given reads the settings as a start does, from the file's text, the environment and the command line.
func given(t *testing.T, yaml string, environ, args []string) (*settings, error) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "s3.yaml")
	require.NoError(t, os.WriteFile(path, []byte(yaml), 0o600))
	for _, v := range environ {
		name, value, _ := strings.Cut(v, "=")
		t.Setenv(name, value)
		defer os.Unsetenv(name)
	}
	s := &settings{}
	root := newRoot()
	root.ResetFlags()
	s.addFlags(root)
	if err := root.ParseFlags(append([]string{"--config", path}, args...)); err != nil {
		return nil, err
	}
	if err := s.read(root); err != nil {
		return s, err
	}
	return s, s.check()
}

// TestSettings: a flag wins over the environment, and that over the file.
func TestSettings(t *testing.T) {
	for _, x := range []struct {
		yaml, env, flag, want string
	}{
		{"", "", "", "127.0.0.1:9000 [127.0.0.1:3447] /"},
		{"listen: 0.0.0.0:80\ndir: /a", "", "", "0.0.0.0:80 [127.0.0.1:3447] /a"},
		{"listen: 0.0.0.0:80", "EGGS_S3_LISTEN=:81", "", ":81 [127.0.0.1:3447] /"},
		{"listen: 0.0.0.0:80", "EGGS_S3_LISTEN=:81", "--listen=fd00::1", "[fd00::1]:9000 [127.0.0.1:3447] /"},
		{"cluster: [n1, 'n2:99']\nlisten:", "", "", "127.0.0.1:9000 [n1:3447 n2:99] /"},
		{"cluster:\n- n1\n-\ndir: ~", "", "", "127.0.0.1:9000 [n1:3447] /"},
		{"cluster: n1", "EGGS_CLUSTER='n2, n3'", "", "127.0.0.1:9000 [n2:3447 n3:3447] /"},
	} {
		var environ, args []string
		if x.env != "" {
			environ = []string{x.env}
		}
		if x.flag != "" {
			args = []string{x.flag}
		}
		s, err := given(t, x.yaml, environ, args)
		if err != nil {
			t.Errorf("%+v: %v", x, err)
			continue
		}
		nodes, err := s.nodes()
		if got := fmt.Sprint(s.listen, " ", nodes, " ", s.dir); err != nil || got != x.want {
			t.Errorf("%+v: got %s, %v", x, got, err)
		}
	}
}

// TestSettingsRefused: what can't be meant as it is written is refused before anything starts, with its place.
func TestSettingsRefused(t *testing.T) {
	for _, x := range []struct{ yaml, flag, says string }{
		{"lisen: a:1", "", `s3.yaml: line 1: unknown key "lisen"`},
		{"config: x", "", "only be given as a flag"},
		{"listen: {a: 1}", "", "plain value"},
		{"\nmax-requests: many", "", "s3.yaml: line 2: max-requests"},
		{"listen = a:1", "", "--config"},
		{strings.Repeat("#\n", 1<<20), "", "larger than 1048576 bytes"},
		{"", "--listen=9000", "--listen 9000: must be HOST:PORT"},
		{"", "--http=here", "--http here: must be HOST:PORT"},
		{"", "--max-requests=0", "more than 0"},
		{"", "--tls-key=x", "go together"},
		{"tls-cert: /nonexistent\ntls-key: /nonexistent", "", "no such file"},
		{"tls-cert: /dev/zero\ntls-key: /dev/zero", "", "larger than 1048576 bytes"},
		{"", "--log-level=loud", "debug, info, warn or error"},
		{"", "--log-format=xml", "text or json"},
		{"", "--region=", "--region"},
	} {
		var args []string
		if x.flag != "" {
			args = []string{x.flag}
		}
		if _, err := given(t, x.yaml, nil, args); err == nil || !strings.Contains(err.Error(), x.says) {
			t.Errorf("%.80q %s: %v, want %q", x.yaml, x.flag, err, x.says)
		}
	}
}

// TestFileSpellings: the gateway reads its file as the other programs do. It once refused key_file, and ignored a second
// document.
func TestFileSpellings(t *testing.T) {
	spellings.Files(t, func(text string) (string, error) {
		s, err := given(t, text, nil, nil)
		return s.keyFile, err
	})
}

const exampleHead = `# Settings of eggss3. Remove the "#" before a setting to change it; a restart applies it.
# 'eggss3 user' and 'eggss3 bucket' read this file, too.
`

// examples are values of settings that have no default, or whose default is of no use to others.
var examples = map[string]string{
	"listen": "0.0.0.0:9000", "cluster": "[10.0.0.1:3447, 10.0.0.2:3447]", "key-file": "/etc/eggsfs/cluster.key",
	"tls-cert": "/etc/eggsfs/s3.crt", "tls-key": "/etc/eggsfs/s3.key", "domain": "s3.example.org",
	"http": "127.0.0.1:9001", "pprof": "127.0.0.1:6060", "cache-size": "8GiB",
}

var presetText = regexp.MustCompile(` \(default:? [^()]*\)$`)

// TestGoldenExample: the file that is installed as /etc/eggsfs/eggss3.yaml has every setting, and changes nothing as it
// is.
func TestGoldenExample(t *testing.T) {
	const file = "../../packaging/eggss3.yaml"
	root := newRoot()
	var b strings.Builder
	b.WriteString(exampleHead)
	lines := 0
	write := func(f *pflag.Flag) {
		if slices.Contains(onlyFlags, f.Name) {
			return
		}
		value := cmp.Or(examples[f.Name], f.DefValue)
		if value == "" {
			t.Errorf("--%s has neither a default nor an example", f.Name)
		}
		fmt.Fprintf(&b, "\n# %s\n#%s: %s\n", presetText.ReplaceAllString(f.Usage, ""), f.Name, value)
		lines++
		if _, err := given(t, f.Name+": "+value, nil, nil); err != nil && !strings.HasPrefix(f.Name, "tls-") {
			t.Errorf("%s: %s: %v", f.Name, value, err)
		}
	}
	root.PersistentFlags().VisitAll(write)
	root.Flags().VisitAll(write)
	if *update {
		require.NoError(t, os.WriteFile(file, []byte(b.String()), 0o644))
	}
	if got, _ := os.ReadFile(file); string(got) != b.String() {
		t.Error("packaging/eggss3.yaml is out of date: make golden")
	}
	if lines < 12 {
		t.Errorf("only %d settings", lines)
	}
}

// TestOperations: requests are counted by the names that S3's users know.
func TestOperations(t *testing.T) {
	app := fiber.New()
	for request, want := range map[string]string{
		"GET /":                                "ListBuckets",
		"GET /b?list-type=2&prefix=":           "ListObjects",
		"GET /b/?versions":                     "ListObjectVersions",
		"GET /b?location":                      "Settings",
		"POST /b?delete":                       "DeleteObjects",
		"GET /b/a/b?versionId=1":               "GetObject",
		"HEAD /b/a":                            "HeadObject",
		"PUT /b/a/":                            "PutObject",
		"PUT /b/a?partNumber=1&uploadId=u":     "UploadPart",
		"POST /b/a?uploads":                    "CreateMultipartUpload",
		"POST /b/a?uploadId=u":                 "CompleteMultipartUpload",
		"DELETE /b/a?uploadId=u":               "AbortMultipartUpload",
		"DELETE /b/a":                          "DeleteObject",
		"PUT /b/a?tagging":                     "Settings",
		"PATCH /list-users":                    "Unknown",
		"PUT /b?x-id=CreateBucket":             "CreateBucket",
		"GET /b/a?X-Amz-Signature=s&x-id=none": "GetObject",
	} {
		method, uri, _ := strings.Cut(request, " ")
		raw := &fasthttp.RequestCtx{}
		raw.Request.Header.SetMethod(method)
		raw.Request.SetRequestURI(uri)
		ctx := app.AcquireCtx(raw)
		got := classify(ctx, "").name
		app.ReleaseCtx(ctx)
		if got != want {
			t.Errorf("%s is %s, want %s", request, got, want)
		}
		if newMeter().by[got] == nil {
			t.Errorf("%s has no count", got)
		}
	}
}
