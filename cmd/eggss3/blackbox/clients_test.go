package blackbox

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"eggsfs/internal/testing/require"
)

// TestAWS: Amazon's command line copies a folder in and out.
func TestAWS(t *testing.T) {
	s, from, to := use(t), tree(t), t.TempDir()
	aws := func(g *gate, args ...string) {
		t.Helper()
		s.run(t, nil, "aws", append([]string{"--endpoint-url", g.url(), "s3"}, args...)...)
	}
	aws(s.gates[0], "mb", "s3://of-aws")
	aws(s.gates[0], "cp", "--recursive", "--quiet", from, "s3://of-aws/in")
	s.same(t, from, filepath.Join(s.mnt, "of-aws", "in"))
	aws(s.gates[1], "sync", "--quiet", "s3://of-aws/in", to)
	s.same(t, from, to)
	aws(s.gates[1], "rb", "--force", "s3://of-aws")
}

// TestS3cmd: s3cmd copies a folder in and out.
func TestS3cmd(t *testing.T) {
	s, from, to := use(t), tree(t), t.TempDir()
	s3cmd := func(g *gate, args ...string) {
		t.Helper()
		s.run(t, nil, "s3cmd", append([]string{
			"--config=/dev/null", "--no-ssl", "--host=" + g.addr, "--host-bucket=" + g.addr, "--region=" + region, "--quiet",
		}, args...)...)
	}
	s3cmd(s.gates[0], "mb", "s3://of-s3cmd")
	s3cmd(s.gates[0], "put", "--recursive", "--multipart-chunk-size-mb=5", from+"/", "s3://of-s3cmd/in/")
	s.same(t, from, filepath.Join(s.mnt, "of-s3cmd", "in"))
	s3cmd(s.gates[1], "get", "--recursive", "s3://of-s3cmd/in/", to)
	s.same(t, from, to)
	s3cmd(s.gates[1], "rb", "--recursive", "--force", "s3://of-s3cmd")
}

// TestRclone: rclone copies a folder in, finds nothing to copy again, and compares all bytes.
func TestRclone(t *testing.T) {
	s, from := use(t), tree(t)
	rclone := func(g *gate, args ...string) string {
		t.Helper()
		return s.run(t, []string{
			"RCLONE_CONFIG=/dev/null", "RCLONE_CONFIG_EGGS_TYPE=s3", "RCLONE_CONFIG_EGGS_PROVIDER=Other",
			"RCLONE_CONFIG_EGGS_ENDPOINT=" + g.url(), "RCLONE_CONFIG_EGGS_REGION=" + region,
			"RCLONE_CONFIG_EGGS_ACCESS_KEY_ID=" + access, "RCLONE_CONFIG_EGGS_SECRET_ACCESS_KEY=" + secret,
			"RCLONE_S3_UPLOAD_CUTOFF=5M", "RCLONE_S3_CHUNK_SIZE=5M",
		}, "rclone", args...)
	}
	rclone(s.gates[0], "sync", from, "eggs:of-rclone")
	s.same(t, from, filepath.Join(s.mnt, "of-rclone"))
	if out := rclone(s.gates[1], "sync", "-v", from, "eggs:of-rclone"); !strings.Contains(out, "nothing to transfer") {
		t.Errorf("files are copied again:\n%s", out)
	}
	rclone(s.gates[1], "check", "--download", from, "eggs:of-rclone")
	rclone(s.gates[1], "purge", "eggs:of-rclone")
}

// TestRestic: a backup is whole, is restored as it was, and is pruned.
func TestRestic(t *testing.T) {
	s, from, to := use(t), tree(t), t.TempDir()
	restic := func(g *gate, args ...string) {
		t.Helper()
		s.run(t, []string{
			"RESTIC_REPOSITORY=s3:" + g.url() + "/of-restic/backup", "RESTIC_PASSWORD=x",
			"RESTIC_CACHE_DIR=" + t.TempDir(),
		}, "restic", args...)
	}
	restic(s.gates[0], "init")
	restic(s.gates[0], "backup", from)
	require.NoError(t, os.Remove(filepath.Join(from, "a/b.large")))
	restic(s.gates[1], "backup", from)
	restic(s.gates[1], "forget", "--keep-last", "1", "--group-by", "", "--prune")
	restic(s.gates[0], "check", "--read-data")
	restic(s.gates[1], "restore", "latest", "--target", to)
	s.same(t, from, filepath.Join(to, from))
	require.NoError(t, os.RemoveAll(filepath.Join(s.mnt, "of-restic", "backup")))
	s.drop(t, "of-restic")
}
