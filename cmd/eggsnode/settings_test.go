package main

import (
	"bytes"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf16"

	"github.com/spf13/pflag"

	"eggsfs/internal/node"
	"eggsfs/internal/testing/require"
)

// given reads the settings as a start does, from the file's text, the environment and the command line.
func given(t *testing.T, yaml string, environ, args []string) (node.Config, *settings, error) {
	t.Helper()
	f := pflag.NewFlagSet("eggsnode", pflag.ContinueOnError)
	addFlags(f)
	args = append([]string{"--data", filepath.Join(t.TempDir(), "data")}, args...)
	if yaml != "" {
		path := filepath.Join(t.TempDir(), "n.yaml")
		require.NoError(t, os.WriteFile(path, []byte(yaml), 0o600))
		args = append(args, "--config", path)
	}
	if err := f.Parse(args); err != nil {
		return node.Config{}, nil, err
	}
	s, err := readSettings(f, environ)
	if err != nil {
		return node.Config{}, nil, err
	}
	cfg, err := s.config()
	return cfg, s, err
}

// utf16Of is a text as Windows' editors save it as "Unicode".
func utf16Of(s string) string {
	b := []byte{0xff, 0xfe}
	for _, u := range utf16.Encode([]rune(s)) {
		b = append(b, byte(u), byte(u>>8))
	}
	return string(b)
}

// TestSettingsAsWritten: a value means the same in all places and notations. A plain value in the place of a list was
// once ignored, and the node made a cluster of its own, on the system's disk.
func TestSettingsAsWritten(t *testing.T) {
	seeds := func(c node.Config) string { return strings.Join(c.Join, " ") }
	disks := func(c node.Config) string {
		var all []string
		for _, d := range c.Disks {
			all = append(all, d.Path+strings.Repeat("*", int(d.Class)))
		}
		return strings.Join(all, " ")
	}
	collects := func(c node.Config) string { return c.GCInterval.String() }
	reserve := func(c node.Config) string { return valuesOf(&c)["reserve"] }
	rate := func(c node.Config) string { return rateText(c.RepairRate) }
	listen := func(c node.Config) string { return c.Listen }
	http := func(c node.Config) string { return c.HTTP }
	roles := func(c node.Config) string { return node.RolesText(c.Roles) }
	const ab, d12 = "a:1 b:2", "/d1 /d2"
	for _, x := range []struct {
		yaml, env, flag string
		of              func(node.Config) string
		want            string
	}{
		{"join: a:1", "", "", seeds, "a:1"},
		{"join: a:1, b:2", "", "", seeds, ab},
		{"join: [a:1, b:2]", "", "", seeds, ab},
		{"join:\n  - a:1\n  - b:2", "", "", seeds, ab},
		{"", "EGGS_JOIN=a:1 b:2", "", seeds, ab},
		{"", "EGGS_JOIN=\"a:1,b:2\"\r", "", seeds, ab},
		{"", "", "--join=a:1,b:2", seeds, ab},
		{"join: c:3", "EGGS_JOIN=b:2", "--join=a:1", seeds, "a:1"},
		{"join: c:3", "EGGS_JOIN=b:2", "", seeds, "b:2"},
		{"join: c:3", "EGGS_JOIN=", "", seeds, "c:3"},
		{"join: 10.0.0.1", "", "", seeds, "10.0.0.1:3447"},
		{"join: ['fd00::1', n1]", "", "", seeds, "[fd00::1]:3447 n1:3447"},
		{"disk: /d1", "", "", disks, "/d1"},
		{"disk: /d1,/d2", "", "", disks, d12},
		{"disk: [/d1, '/d 2,class=ssd']", "", "", disks, "/d1 /d 2**"},
		{"disk: [/d1,class=hdd]", "", "", disks, "/d1*"}, // YAML reads two items
		{"disk: [/d1,class=hdd, /d2, /d3, Class=SSD]", "", "", disks, "/d1* /d2 /d3**"},
		{"disk:\n- path: /d1\n  class: HDD\n- path: /d2", "", "", disks, "/d1* /d2"},
		{"", "EGGS_DISK=/d1", "", disks, "/d1"},
		{"", "EGGS_DISK=/d1:/d2", "", disks, d12},
		{"", "EGGS_DISK=/d1,class=hdd,/d2,class=flash", "", disks, "/d1* /d2**"},
		{"", "EGGS_DISK=/my disk /d2", "", disks, "/my disk /d2"},
		{"", "", "--disk=/d1 /d2", disks, "/d1 /d2"}, // one, whose name has a blank
		{"gc-interval: 5 minutes", "", "", collects, "5m0s"},
		{"gc-interval: 60s", "", "", collects, "1m0s"},
		{"gc-interval: 30000000000", "", "", collects, "30s"}, // ns, as Go programs write them
		{"", "EGGS_GC_INTERVAL=1 H", "", collects, "1h0m0s"},
		{"", "", "--gc-interval=1d", collects, "24h0m0s"},
		{"", "", "", collects, "1m0s"},
		{"reserve: 2GiB", "", "", reserve, "2.0 GiB"},
		{"reserve: 1_048_576", "", "", reserve, "1.0 MiB"},
		{"reserve: 2,048 MiB", "", "", reserve, "2.0 GiB"},
		{"reserve: 0", "", "", reserve, "1 B"},
		{"repair-rate: 8 MiB/s", "", "", rate, "8.0 MiB/s"},
		{"repair-rate: 0", "", "", rate, "no limit"},
		{"http: off", "", "", http, "off"},
		{"http: False", "", "", http, "off"},
		{"Http: 127.0.0.1:0", "", "", http, "127.0.0.1:0"},
		{"roles: [Meta, block]", "", "", roles, "meta,block"},
		{"roles: meta, block", "", "", roles, "meta,block"},
		{"listen: 10.0.0.1:99\r\nhttp: off\r\n", "", "", listen, "10.0.0.1:99"},
		{"\ufefflisten: 10.0.0.1:99", "", "", listen, "10.0.0.1:99"},
		{utf16Of("listen: 10.0.0.1:99\r\n"), "", "", listen, "10.0.0.1:99"},
		{"key_file: /k\nblockTls: yes", "", "", func(c node.Config) string { return c.KeyFile + c.BlockTLS }, "/kon"},
		{"log:\n  level: debug\n  format: JSON", "", "", func(node.Config) string { return "" }, ""},
	} {
		var environ, args []string
		if x.env != "" {
			environ = append(environ, x.env)
		}
		if x.flag != "" {
			args = append(args, x.flag)
		}
		cfg, _, err := given(t, x.yaml, environ, args)
		if err != nil {
			t.Errorf("%q %q %q: %v", x.yaml, x.env, x.flag, err)
		} else if got := x.of(cfg); got != x.want {
			t.Errorf("%q %q %q: got %q, want %q", x.yaml, x.env, x.flag, got, x.want)
		}
	}
}

// TestSettingsRefused: settings that can't be meant as they are written are refused. The error has the name, the
// value, the place and what is expected. Above all, a node that was to join must not make a cluster.
func TestSettingsRefused(t *testing.T) {
	for _, x := range []struct {
		yaml, env, flag string
		words           []string
	}{
		{"join:", "", "", []string{"n.yaml:1", "names nobody"}},
		{"join: ''", "", "", []string{"n.yaml:1", "names nobody"}},
		{"", "EGGS_JOIN=", "", []string{"EGGS_JOIN", "names nobody"}},
		{"", "", "--join=", []string{"--join", "names nobody"}},
		{"join: {a: 1}", "", "", []string{"line 1", "join", "plain value"}},
		{"join: [a:1, [b:2]]", "", "", []string{"line 1", "join", "list of plain values"}},
		{"join: 3447", "", "", []string{"--join 3447", "HOST:PORT"}},
		{"listen: nonsense", "", "", []string{"--listen nonsense", "HOST:PORT"}},
		{"advertise: 10.0.0.1", "", "", []string{"--advertise 10.0.0.1", "HOST:PORT"}}, // the port may be another
		{"listen: [a:1]", "", "", []string{"listen", "plain value"}},
		{"disk:", "", "", []string{"names no disk"}},
		{"disk: [class=hdd, /d1]", "", "", []string{"class=hdd", "n.yaml:1", "PATH"}},
		{"disk: [/d1,class=tape]", "", "", []string{"class=tape"}},
		{"disk: /d1,clas=hdd", "", "", []string{"clas=hdd"}},
		{"disk: [{path: /d1, clas: hdd}]", "", "", []string{"line 1", "clas"}},
		{"http: off\ngc-interval: 60", "", "", []string{"gc-interval 60", "n.yaml:2", "unit"}},
		{"", "EGGS_GC_INTERVAL=soon", "", []string{"gc-interval soon", "EGGS_GC_INTERVAL", "90s"}},
		{"", "", "--gc-interval=-5s", []string{"--gc-interval -5s", "90s"}},
		{"reserve: 1,5 GiB", "", "", []string{"reserve 1,5 GiB", "1.5 GiB"}},
		{"reserve: 5 %", "", "", []string{"reserve 5 %", "1.5 GiB"}},
		{"block-services: none", "", "", []string{"block-services none", "whole number"}},
		{"replicas: 3.5", "", "", []string{"replicas 3.5", "whole number"}},
		{"replicas: 0", "", "", []string{"replicas", "n.yaml:1", "0 is not supported"}},
		{"", "", "--gc-interval=0s", []string{"--gc-interval", "0 is not supported"}},
		{"", "", "--restore=", []string{"--restore", "backup file"}},
		{"unsafe-test-knobs: maybe", "", "", []string{"unsafe-test-knobs maybe", "true or false"}},
		{"disks: /d1", "", "", []string{"line 1", `unknown key "disks"`, `did you mean "disk"?`}},
		{"lisen: a:1", "", "", []string{`did you mean "listen"?`}},
		{"restore: x", "", "", []string{"only", "as a flag"}},
		{"listen: a:1\nLISTEN: b:2", "", "", []string{"line 2", "already set on line 1"}},
		{"http: off\n---\nhttp: a:1", "", "", []string{"line 3", "already set on line 1"}},
		{"log: &log\n  more: *log", "", "", []string{"line 2", "alias"}},
		{"#" + strings.Repeat(" ", 1<<20), "", "", []string{"larger than 1048576 bytes"}},
		{"listen = a:1", "", "", []string{"line 1", "KEY: VALUE"}},
		{"", "EGGS_DISKS=/d1", "", []string{"EGGS_DISKS", "EGGS_DISK?"}},
	} {
		var environ, args []string
		if x.env != "" {
			environ = append(environ, x.env)
		}
		if x.flag != "" {
			args = append(args, x.flag)
		}
		_, _, err := given(t, x.yaml, environ, args)
		if err == nil {
			t.Errorf("%.80q %q %q: accepted", x.yaml, x.env, x.flag)
			continue
		}
		for _, w := range x.words {
			if !strings.Contains(err.Error(), w) {
				t.Errorf("%.80q %q %q: %q does not say %q", x.yaml, x.env, x.flag, err, w)
			}
		}
	}
}

// TestEmptyListOfSeeds: "join: []" means that there is no cluster to join, so the node makes one, unless there is a
// cluster's key already.
func TestEmptyListOfSeeds(t *testing.T) {
	if _, _, err := given(t, "join: []", nil, nil); err != nil {
		t.Error("the first node:", err)
	}
	key := filepath.Join(t.TempDir(), "cluster.key")
	require.NoError(t, os.WriteFile(key, nil, 0o600))
	if _, _, err := given(t, "join: []", nil, []string{"--key-file", key}); err == nil {
		t.Error("a second cluster would have the first one's key")
	}
}

// TestKnownDataDir: a data directory that belongs to a node accepts an empty list of seeds. A damaged directory is
// reported by the start, which has its own exit code.
func TestKnownDataDir(t *testing.T) {
	for _, text := range []string{`{"format": 1, "node": "00000000000000a0"}`, `{"form`} {
		data := t.TempDir()
		require.NoError(t, os.WriteFile(filepath.Join(data, "node.json"), []byte(text), 0o600))
		if _, _, err := given(t, "join:", nil, []string{"--data", data}); err != nil {
			t.Errorf("%s: %v", text, err)
		}
	}
}

// TestReplicasOnLaterStart: --replicas has an effect at the first start only. Later it may stay as it was, and another
// value gets a warning. It must not prevent the start, which it did not in released versions.
func TestReplicasOnLaterStart(t *testing.T) {
	data := t.TempDir()
	identity := `{"format": 1, "node": "00000000000000a0", "replicas": 3}`
	require.NoError(t, os.WriteFile(filepath.Join(data, "node.json"), []byte(identity), 0o600))
	for text, warns := range map[string]bool{"replicas: 3": false, "replicas: 5": true} {
		_, s, err := given(t, text, nil, []string{"--data", data})
		if err != nil {
			t.Fatalf("%s: %v", text, err)
		}
		if got := strings.Contains(strings.Join(s.odd, " "), "eggs cluster set replicas="); got != warns {
			t.Errorf("%s: the warnings are %q", text, s.odd)
		}
	}
}

// TestRestoreWithCheck: --check would succeed without looking at the backup.
func TestRestoreWithCheck(t *testing.T) {
	if _, _, err := given(t, "", nil, []string{"--restore", "file", "--check"}); err == nil {
		t.Error("accepted")
	}
}

// TestIgnoredSettings: valid settings that another one overrides get a warning.
func TestIgnoredSettings(t *testing.T) {
	for line, want := range map[string]string{
		"--disk /d --block-services 4":                  "--block-services",
		"--restore file --gc-interval 1s --listen a:1":  "--gc-interval",
		"--restore file --replicas 5":                   "--replicas",
		"--disk /d --block-services 0 --reserve 1MiB":   "",
		"--restore file --block-services 4 --http off ": "",
	} {
		cfg, s, err := given(t, "", nil, strings.Fields(line))
		require.NoError(t, err)
		got := s.ignored(&cfg)
		if want == "" && len(got) > 0 || want != "" && (len(got) != 1 || !strings.HasPrefix(got[0], want)) {
			t.Errorf("%s: warnings %q, want one about %q", line, got, want)
		}
	}
}

// TestOthersVariables: EGGS_ variables of other programs, and of containers next to a service of that name, are
// ignored.
func TestOthersVariables(t *testing.T) {
	environ := []string{
		"EGGS_CLUSTER=a:1", "EGGS_PORT=tcp://10.0.0.1:80", "EGGS_SERVICE_HOST=10.0.0.1", "EGGS_TEST_LOG=1", "EGGS_=",
		"EGGS_DATA_PORT=tcp://10.0.0.1:80", "HOME=/",
	}
	_, s, err := given(t, "", environ, nil)
	if err != nil || len(s.given) != 1 {
		t.Errorf("%v; taken: %v", err, s.given)
	}
}

// TestCheck: --check prints each value as it was understood, and where it was given.
func TestCheck(t *testing.T) {
	cfg, s, err := given(t, "http: off\njoin: a", []string{"EGGS_GC_INTERVAL=2 minutes"}, []string{"--listen", "10.0.0.1"})
	require.NoError(t, err)
	var out bytes.Buffer
	require.NoError(t, check(&out, &cfg, s))
	said := map[string][]string{}
	for line := range strings.Lines(out.String()) {
		if f := strings.Fields(line); len(f) > 0 {
			said[f[0]] = f[1:]
		}
	}
	for name, want := range map[string][]string{
		"listen": {"10.0.0.1:3447", "--listen"}, "gc-interval": {"2m", "EGGS_GC_INTERVAL"},
		"roles": {"meta,block,upkeep", "default"}, "scrub-rate": {"by", "disk", "default"},
		"A": strings.Fields("start joins the cluster of a:3447."),
	} {
		if !slices.Equal(said[name], want) {
			t.Errorf("%s: got %q, want %q", name, said[name], want)
		}
	}
	if h := said["http"]; len(h) != 2 || h[0] != "off" || !strings.HasSuffix(h[1], "n.yaml:1") {
		t.Errorf("http: got %q", h)
	}
	if _, err := os.Stat(cfg.Data); !os.IsNotExist(err) || cfg.GCInterval != 2*time.Minute {
		t.Error("a check made the data directory, or read another interval")
	}
}

// TestOrigins: the data directory learns whether there is a file, and which values are the file's.
func TestOrigins(t *testing.T) {
	const yaml = "http: off\nreserve: 1MiB\nscrub-rate: 1MiB\nrepair-rate:"
	cfg, _, err := given(t, yaml, []string{"EGGS_RESERVE=2MiB"}, []string{"--scrub-rate=2MiB"})
	require.NoError(t, err)
	want := map[string]bool{"http": true, "reserve": false, "scrub-rate": false, "data": false}
	if !cfg.Origins.HasFile || !maps.Equal(cfg.Origins.InFile, want) {
		t.Errorf("got %+v, want %v", cfg.Origins, want)
	}
	for yaml, want := range map[string]bool{"": false, "# only a comment": true} {
		if cfg, _, err := given(t, yaml, nil, nil); err != nil || cfg.Origins.HasFile != want {
			t.Errorf("%q: %+v, %v", yaml, cfg.Origins, err)
		}
	}
}
