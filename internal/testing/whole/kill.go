package whole

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"testing/synctest"

	"eggsfs/internal/node"
)

// Kill ends nodes at one moment, as SIGKILL does. Their connections are reset. The next start finds what their
// directories held at that moment: what they write while they shut down goes to directories that are thrown away. Only
// one call may run at a time.
func (c *Cluster) Kill(some []*Server) error {
	nodes := map[*Server]*node.Node{}
	for _, s := range some {
		if n := s.takeNode(); n != nil {
			nodes[s] = n
		}
	}
	synctest.Wait() // now every goroutine waits: nobody writes, and time stands still
	for s := range nodes {
		if err := copyTree(s.killedData(), s.data); err != nil {
			return err
		}
	}
	for s := range nodes {
		c.Net.Down(s.host.IP)
	}
	return inParallel(some, func(s *Server) error {
		if nodes[s] == nil {
			return nil
		}
		nodes[s].Close()
		return errors.Join(os.RemoveAll(s.data), os.Rename(s.killedData(), s.data))
	})
}

func (s *Server) killedData() string { return s.data + ".killed" }

func copyTree(to, from string) error {
	return filepath.WalkDir(from, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		rel, err := filepath.Rel(from, path)
		if err != nil {
			return err
		}
		info, err := d.Info()
		if err != nil {
			return err
		}
		if d.IsDir() {
			return os.MkdirAll(filepath.Join(to, rel), info.Mode().Perm())
		}
		return copyFile(filepath.Join(to, rel), path, info.Mode().Perm())
	})
}

func copyFile(to, from string, mode fs.FileMode) error {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := os.OpenFile(to, os.O_CREATE|os.O_WRONLY|os.O_EXCL, mode)
	if err != nil {
		return err
	}
	_, err = io.Copy(out, in)
	return errors.Join(err, out.Close())
}
