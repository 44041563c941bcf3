package devcmd

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"eggsfs/internal/procs"
)

// devS3 is the S3 gateway of a development cluster. It is a separate program in the same folder.
type devS3 struct {
	*procs.Process
	addr, secret string
}

// devS3User is the access key of its account, which may do everything.
const devS3User = "dev"

// s3Program finds the gateway.
func (d *devCluster) s3Program() (string, error) {
	path := filepath.Join(d.bin, "eggss3")
	if _, err := os.Stat(path); err != nil {
		return "", fmt.Errorf("--s3: the gateway is not beside this program; 'make build' makes it: %w", err)
	}
	return path, nil
}

// startS3 makes the account and starts the gateway, at the port after the nodes'.
func (d *devCluster) startS3(ctx context.Context) error {
	program, err := d.s3Program()
	if err != nil {
		return err
	}
	// The secret stays the same, so that what was set up with it keeps working.
	file := filepath.Join(d.data, "s3.secret")
	secret, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		secret = []byte(rand.Text())
		err = os.WriteFile(file, secret, 0o600)
	}
	if err != nil {
		return err
	}
	flags := []string{"--config", os.DevNull, "--cluster", d.addr(0), "--key-file", d.key()}
	_ = exec.CommandContext(ctx, program, append(flags, "user", "remove", devS3User)...).Run() // of an earlier start
	add := append(flags[:len(flags):len(flags)], "user", "add", devS3User, "--admin", "--secret-file", file)
	if out, err := exec.CommandContext(ctx, program, add...).CombinedOutput(); err != nil {
		return fmt.Errorf("cannot create an S3 account: %w\n%s", err, out)
	}
	s := &devS3{addr: d.addr(d.nodes), secret: strings.TrimSpace(string(secret))}
	log := filepath.Join(d.data, "s3.log")
	s.Process, err = d.spawn("the S3 gateway", "eggss3", log, append(flags, "--listen", s.addr)...)
	if err != nil {
		return err
	}
	d.gateway = s
	ctx, cancel := context.WithTimeout(ctx, devReady)
	defer cancel()
	return s.WaitReady(ctx)
}

// advise prints what to copy for S3's clients.
func (s *devS3) advise(say func(format string, a ...any)) {
	say("  S3            export AWS_ACCESS_KEY_ID=%s AWS_SECRET_ACCESS_KEY=%s", devS3User, s.secret)
	say("                aws --endpoint-url http://%s s3 mb s3://photos", s.addr)
	say("                rclone --s3-provider Other --s3-env-auth --s3-endpoint http://%s lsd :s3:", s.addr)
}
