//go:build upgrade

package upgrade

import (
	"bytes"
	"math/rand/v2"
	"os"

	"eggsfs/internal/testing/require"
	"eggsfs/jepsen/scenario"
)

// copies has a new mount copy, link, append to and patch a large file. All mounts, and the release's command,
// must read the results after the source is removed.
func (p *peers) copies(r release) {
	by := p.current[0]
	from, to := p.mkdir(by), p.mkdir(by)
	data := make([]byte, 40<<20)
	rand.NewChaCha8([32]byte{}).Read(data)
	p.eggs("policy", "set", to, "files=changeable")
	require.NoError(p.t, os.WriteFile(by.Dir+from+"/source", data, 0o644))
	scenario.Sh(p.t, "cp %[1]s/source %[2]s/copy", by.Dir+from, by.Dir+to)
	p.eggs("cp", from+"/source", to+"/changed")
	require.NoError(p.t, os.Link(by.Dir+from+"/source", by.Dir+to+"/link"))
	scenario.Sh(p.t, "printf end >>%[1]s; printf patch | dd of=%[1]s bs=1 seek=5000000 conv=notrunc",
		by.Dir+to+"/changed")
	want := map[string][]byte{"copy": data, "link": data, "changed": append(bytes.Clone(data), "end"...)}
	copy(want["changed"][5000000:], "patch")
	require.NoError(p.t, os.Remove(by.Dir+from+"/source"))
	for name, content := range want {
		for _, m := range p.all {
			if got, err := os.ReadFile(m.Dir + to + "/" + name); err != nil || !bytes.Equal(got, content) {
				p.t.Errorf("mount %q reads %d other bytes from %s/%s (%v)", m.name, len(got), to, name, err)
			}
		}
		got, err := p.c.EggsOf(p.t.Context(), r.bin, "cat", to+"/"+name)
		if err != nil || string(got) != string(content) {
			p.t.Errorf("eggs cat of %s prints %d other bytes for %s/%s (%v)", r.number, len(got), to, name, err)
		}
	}
}
