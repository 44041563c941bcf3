package main

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"time"

	"eggsfs/internal/backoff"
)

const (
	minioUser   = "benchmark"
	uploadLimit = time.Minute           // for what a trial has staged, at most a GiB
	uploadPoll  = 10 * time.Millisecond // adds at most that to a measured time
)

// juice returns what starts JuiceFS with Redis and MinIO. Its mounts get the flags, and use Redis's client cache.
// scheme is that of MinIO's URL: http or https.
func (e *env) juice(name, label, scheme string, flags ...string) func(context.Context) (*running, error) {
	return func(ctx context.Context) (*running, error) {
		program, err := e.program(ctx, "juicefs", "--version")
		if err != nil {
			return nil, err
		}
		ports, err := freePorts(3)
		if err != nil {
			return nil, err
		}
		password := rand.Text() // without one, Redis serves no other host
		// Without JFS_SUPERVISOR, JuiceFS mounts in a child process, whose CPU would not count.
		g, err := e.group(name, label, append(minioVars(minioUser, password), "JFS_SUPERVISOR=bench")...)
		if err != nil {
			return nil, err
		}
		meta, err := g.formatJuice(ctx, program, password, scheme, ports[0], ports[1])
		if err != nil {
			g.end()
			return nil, err
		}
		return &running{end: g.end, mount: func() (system, func(), error) {
			var staged string
			s, unmount, err := g.mount(program, func(dir, cache string) []string {
				staged = filepath.Join(cache, "*", "rawstaging", "chunks", "*", "*", "*")
				return append([]string{
					"--no-agent", "mount", "--no-usage-report", "--no-syslog", "--cache-dir", cache,
					"--metrics", fmt.Sprintf("127.0.0.1:%d", ports[2]), meta + "?client-cache=true", dir,
				}, flags...)
			})
			s.awaitUploads = func() error { return awaitNone(ctx, staged) }
			return s, unmount, err
		}}, nil
	}
}

// formatJuice starts Redis, with its log synced each second, and MinIO. It makes a file system in them, and returns
// the URL of its metadata.
func (g *group) formatJuice(
	ctx context.Context, program, password, scheme string, redisPort, minioPort int,
) (string, error) {
	redis, err := g.e.program(ctx, "redis-server", "--version")
	if err != nil {
		return "", err
	}
	minio, err := g.e.program(ctx, "minio", "--version")
	if err != nil {
		return "", err
	}
	ip := g.e.servers.ip()
	redisAddr, minioAddr := fmt.Sprintf("%s:%d", ip, redisPort), fmt.Sprintf("%s:%d", ip, minioPort)
	if err := g.serve(redisAddr, redis, "--port", strconv.Itoa(redisPort), "--dir", g.dir, "--bind", ip,
		"--requirepass", password, "--appendonly", "yes", "--appendfsync", "everysec"); err != nil {
		return "", err
	}
	roots := x509.NewCertPool()
	if scheme == "https" {
		if err := g.certifyMinIO(ip, roots); err != nil {
			return "", err
		}
	}
	if err := g.serve(minioAddr, minio, g.minioArgs(minioAddr)...); err != nil {
		return "", err
	}
	minioURL := scheme + "://" + minioAddr
	if err := awaitMinIO(ctx, minioURL, roots); err != nil {
		return "", err
	}
	meta := "redis://:" + password + "@" + redisAddr + "/1"
	cmd := exec.CommandContext(ctx, program, "--no-agent", "format", "--storage", "minio",
		"--bucket", minioURL+"/bench", "--access-key", minioUser, "--secret-key", password, meta, "bench")
	cmd.Env = append(os.Environ(), g.vars...)
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("juicefs format at %s: %w: %s", redisAddr, err, last(string(out), 300))
	}
	return meta, nil
}

// minioVars returns the environment of MinIO and its clients. Neither may talk to another machine.
func minioVars(user, password string) []string {
	return []string{
		"MINIO_ROOT_USER=" + user, "MINIO_ROOT_PASSWORD=" + password,
		"MINIO_UPDATE=off", "MINIO_CALLHOME_ENABLE=off", "MINIO_BROWSER=off", "AWS_EC2_METADATA_DISABLED=true",
		"NO_PROXY=*", "no_proxy=*", "AWS_CA_BUNDLE=",
	}
}

// minioArgs returns the arguments of a MinIO that has one drive, in the group's directory.
func (g *group) minioArgs(addr string) []string {
	return []string{
		"server", "--certs-dir", filepath.Join(g.dir, "certs"), "--address", addr, filepath.Join(g.dir, "objects"),
	}
}

// certifyMinIO makes the self-signed certificate with which the group's MinIO will serve TLS. roots and the group's
// programs trust it.
func (g *group) certifyMinIO(ip string, roots *x509.CertPool) error {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return err
	}
	template := &x509.Certificate{IPAddresses: []net.IP{net.ParseIP(ip)}, NotAfter: time.Now().Add(24 * time.Hour)}
	signed, signErr := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	private, err := x509.MarshalPKCS8PrivateKey(key)
	dir, public := filepath.Join(g.dir, "certs"), pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: signed})
	roots.AppendCertsFromPEM(public)
	g.vars = append(g.vars, "SSL_CERT_FILE="+dir+"/public.crt")
	return errors.Join(signErr, err, os.Mkdir(dir, 0o700), os.WriteFile(dir+"/public.crt", public, 0o600),
		os.WriteFile(dir+"/private.key", pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}), 0o600))
}

// awaitMinIO waits until MinIO takes writes. It listens earlier.
func awaitMinIO(ctx context.Context, url string, roots *x509.CertPool) error {
	direct := http.Client{ // without a proxy
		Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{RootCAs: roots}},
		Timeout:   stopLimit,
	}
	for end := time.Now().Add(startLimit); ; {
		answer, err := direct.Get(url + "/minio/health/cluster")
		if err == nil {
			answer.Body.Close()
			if answer.StatusCode == http.StatusOK {
				return nil
			}
			err = errors.New(answer.Status)
		}
		if time.Now().After(end) || !backoff.Sleep(ctx, 100*time.Millisecond) {
			return fmt.Errorf("wait for MinIO at %s: not ready after %s: %w", url, startLimit, err)
		}
	}
}

// awaitNone waits until no file matches a pattern. With --writeback, JuiceFS keeps a block in a local file until it is
// uploaded, and fsync(2) does not wait for that.
func awaitNone(ctx context.Context, pattern string) error {
	for end := time.Now().Add(uploadLimit); ; {
		left, err := filepath.Glob(pattern)
		if err != nil || len(left) == 0 {
			return err
		}
		if time.Now().After(end) || !backoff.Sleep(ctx, uploadPoll) {
			return fmt.Errorf("wait for the upload of %s: %d blocks are left after %s", left[0], len(left), uploadLimit)
		}
	}
}
