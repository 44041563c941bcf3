package fuse

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// Through NFS, cp and a later mv both succeeded, and left an empty file.
func TestRefusesNFSServers(t *testing.T) {
	r := newTestMount(t)
	r.sh("echo data >f")
	for _, name := range []string{"nfsd", "ganesha.nfsd", "nfsdump"} {
		server := filepath.Join(t.TempDir(), name)
		r.ok(os.Symlink("/bin/bash", server))
		for _, script := range []string{"read <$0/f", ": >$0/new", ": <$0"} {
			out, err := exec.Command(server, "-c", script, r.dir).CombinedOutput()
			if (err == nil) != (name == "nfsdump") {
				t.Errorf("%s, %s: %v %s", name, script, err, out)
			}
		}
	}
}
