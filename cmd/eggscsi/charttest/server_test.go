//go:build kubernetes

package charttest

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"flag"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"eggsfs/internal/testing/ports"
	"eggsfs/internal/testing/wait"
)

var (
	toolsDir    = flag.String("tools", "", "directory that tools/kubernetes-tools.sh has filled")
	programsDir = flag.String("programs", "", "directory with the programs of the image")
)

// operatorModule has the CRDs of the Prometheus Operator.
const operatorModule = "github.com/prometheus-operator/prometheus-operator@v0.85.0"

func (s shell) write(t *testing.T, name, content string) string {
	check(t, os.WriteFile(s.path(name), []byte(content), 0o600))
	return s.path(name)
}

func (s shell) startDaemon(t *testing.T, tool string, args ...string) {
	var log strings.Builder
	cmd := s.command(tool, args...)
	cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = &log, &log, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	check(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Process.Kill() // it may have exited
		if err := cmd.Wait(); cmd.ProcessState.Exited() {
			t.Errorf("%s has exited: %v\n%s", tool, err, log.String())
		}
	})
}

func reserve(t *testing.T) string {
	addr, release, err := ports.Reserve()
	check(t, err)
	t.Cleanup(release)
	return addr
}

// startServer starts an API server without controllers, with the CRDs of all optional kinds.
func (s shell) startServer(t *testing.T) {
	etcd, api, token := "http://"+reserve(t), reserve(t), rand.Text()
	host, port, err := net.SplitHostPort(api)
	check(t, err)
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	check(t, err)
	keyFile := s.write(t, "accounts.key",
		string(pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)})))
	s.write(t, "kubeconfig", fmt.Sprintf(`
apiVersion: v1
kind: Config
clusters: [{name: test, cluster: {server: "https://%s", certificate-authority: apiserver.crt}}]
users: [{name: admin, user: {token: %s}}]
contexts: [{name: test, context: {cluster: test, user: admin}}]
current-context: test
`, api, token))
	s.startDaemon(t, "etcd", "--data-dir="+s.path("etcd"), "--unsafe-no-fsync", "--listen-client-urls="+etcd,
		"--advertise-client-urls="+etcd, "--listen-peer-urls=http://"+reserve(t))
	s.startDaemon(t, "kube-apiserver", "--etcd-servers="+etcd, "--bind-address="+host, "--advertise-address="+host,
		"--secure-port="+port, "--cert-dir="+s.home, "--endpoint-reconciler-type=none", "--allow-privileged",
		"--service-cluster-ip-range=127.96.0.0/16", "--service-account-issuer=test",
		"--service-account-key-file="+keyFile, "--service-account-signing-key-file="+keyFile,
		"--token-auth-file="+s.write(t, "tokens.csv", token+",admin,1,system:masters\n"), "--authorization-mode=RBAC",
		"--disable-admission-plugins=ServiceAccount")
	wait.NoError(t, "the API server", func() error {
		if _, err := os.Stat(s.path("apiserver.crt")); err != nil {
			return err
		}
		_, _, err := s.try("", "kubectl", "get", "--raw=/readyz")
		return err
	})

	download := exec.Command("go", "mod", "download", "-json", operatorModule)
	download.Dir = s.home // outside our module
	out, err := download.Output()
	var module struct{ Dir string }
	if err != nil || json.Unmarshal(out, &module) != nil {
		t.Fatalf("download %s: %v\n%s", operatorModule, err, out)
	}
	crds := module.Dir + "/example/prometheus-operator-crd/monitoring.coreos.com_"
	s.run(t, "kubectl", "create", "-f", crds+"servicemonitors.yaml", "-f", crds+"prometheusrules.yaml",
		"-f", filepath.Join(*toolsDir, "sidecars/crds"))
	s.run(t, "kubectl", "wait", "--for=condition=Established", "crd", "--all")
}
