package mounts

import (
	"cmp"
	"fmt"
	"strings"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// homePolicies are those of a home directory in docs/guide/install.md.
func homePolicies() *wire.Policies {
	return &wire.Policies{
		Files: &wire.FilesPolicy{Changeable: true},
		Quota: &wire.QuotaPolicy{MaxBytes: 100 << 30}, History: &wire.HistoryPolicy{MaxBytes: 200 << 30},
	}
}

// useLimits puts all directories below the limits of a home, for two seeds of three. One of these has the limit
// stored instead of a budget. With odd seeds, each top directory also keeps its tree in its shard.
func useLimits(t *testing.T, c *client.Client, seed uint64) {
	if seed%3 == 0 {
		return
	}
	limits := homePolicies()
	limits.Files = nil
	if seed%3 == 1 {
		limits.History, limits.Stored = nil, &wire.StoredPolicy{MaxBytes: 300 << 30}
	}
	if seed%2 == 1 {
		limits.Shards = &wire.ShardsPolicy{PerSubdirectory: true}
	}
	require.NoError(t, c.SetPolicy(t.Context(), eggs.Root, limits, 0))
}

// makeTop makes a directory with policies. With blocks, it stores no file inline.
func (b budget) makeTop(policies *wire.Policies, blocks bool) string {
	top := b.newName("/", "top")
	if blocks {
		policies.Inline = &wire.InlinePolicy{MaxSize: 1}
	}
	b.observed(b.observer.SetPolicy(b.t.Context(), b.makeDir(top), policies, 0))
	return top
}

// budgetOfHome shows that write-behind gains as much in a home as in a plain directory, and costs nothing where it
// cannot help. Each row has a new cluster, so that the directories of all are placed alike.
func budgetOfHome(t *testing.T) {
	table := openCostTable("home")
	for _, blocks := range []bool{false, true} {
		kind := map[bool]string{false: "inline, ", true: "blocks, "}[blocks]
		// unpack returns the milliseconds that ten files take, with a directory of their own if separator is "/".
		unpack := func(name string, writeBehind bool, policies *wire.Policies, separator string) (ms float64) {
			runBudget(t, table, func(b budget) {
				b.requestsOnly = true
				b.mount(1, writeBehind)
				ms = b.run(kind+name, 1, 16, on(b.makeTop(policies, blocks)+"/I", func(p *process, dir string) {
					if separator == "/" {
						doMkdir(p, dir)
					}
					for i := range 10 {
						p.put(fmt.Sprint(dir, separator, i), createNew, "new")
					}
				}))[0]
			})
			return ms
		}
		compare := func(name string, ms, base, limit float64) {
			if table.check(kind+name, 0, costs{ms / base}); ms > limit*base {
				t.Errorf("%s%s: %.1f ms against %.1f is more than %g times", kind, name, ms, base, limit)
			}
		}
		const ordinary, behind = false, true
		byDefault := unpack("tar x of 10, home", ordinary, homePolicies(), "/")
		plain := unpack("tar x of 10, plain, write-behind", behind, &wire.Policies{}, "/")
		home := unpack("tar x of 10, home, write-behind", behind, homePolicies(), "/")
		compare("its wait for 1 ms of plain", home, plain, 1.2)
		compare("its wait for 1 ms of the default", home, byDefault, 1)
		byDefault = unpack("10 in the home itself", ordinary, homePolicies(), "-")
		home = unpack("10 in the home itself, write-behind", behind, homePolicies(), "-")
		compare("their wait for 1 ms of the default", home, byDefault, 1.05) // round trips are random
	}
	require.NoError(t, table.close())
}

// TestFullHome: each limit fails a call of the program that fills it, and write-behind loses no file that was closed.
// No usage is reported to the home meanwhile.
func TestFullHome(t *testing.T) {
	const size, fit = 1000, 20
	data := strings.Repeat("x", size)
	for name, limit := range map[string]func(*wire.Policies){
		"quota":  func(p *wire.Policies) { p.Quota.MaxBytes = fit*size + size/2 },
		"files":  func(p *wire.Policies) { p.Quota.MaxFiles = fit + 1 },
		"stored": func(p *wire.Policies) { p.Stored = &wire.StoredPolicy{MaxBytes: fit*size + size/2} },
	} {
		runBudget(t, nil, func(b budget) {
			b.mount(1, true)
			for i, prefix := range []string{"/f", "/d/f", "/f", "/d/f"} {
				policies := homePolicies()
				limit(policies)
				top := b.makeTop(policies, i >= 2)
				var closed []string
				b.run("", 1, 1, on(top+"/d", func(p *process, dir string) {
					doMkdir(p, dir)
					p.sleep(client.PolicyKeep + time.Second) // then the mount counts that directory too
					for range 2 * fit {
						file := fmt.Sprint(top, prefix, len(closed))
						d, err := p.open(file, createNew)
						if err == nil {
							err = cmp.Or(p.write(d, 0, data), p.close(d))
						}
						if !p.ok(err, eggs.Quota) {
							return
						}
						closed = append(closed, file)
					}
				}))
				if len(closed) != fit {
					b.t.Errorf("%s, case %d: %d files were accepted, want %d", name, i, len(closed), fit)
				}
				for _, file := range closed {
					if b.content(b.find(file).Target) != data {
						b.t.Errorf("%s: %s is lost", name, file)
					}
				}
			}
		})
	}
}
