//go:build kubernetes

package kubetest

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
)

const (
	configDir = "/run/kubernetes"
	// One certificate and its key serve as authority, for all servers, and to sign the tokens of service accounts.
	certificate = configDir + "/tls.crt"
	privateKey  = configDir + "/tls.key"
	// configs has the configuration files of containerd, the pod network, CoreDNS, the kubelet and the chart.
	configs = repository + "/cmd/eggscsi/kubetest/testdata"
	// podLogs keeps the logs of all containers, which the kubelet removes with their pods.
	podLogs = logDir + "/all-pods"
)

func kubeconfig(user string) string { return configDir + "/" + user + ".kubeconfig" }

// daemons has the arguments of the programs that run outside pods.
var daemons = map[string][]string{
	"etcd": {"--data-dir=/var/lib/etcd", "--logger=zap"},
	"kube-apiserver": {
		"--etcd-servers=http://127.0.0.1:2379", "--bind-address=" + apiAddress, "--advertise-address=" + apiAddress,
		"--secure-port=443", "--service-cluster-ip-range=" + apiAddress + "/16", "--endpoint-reconciler-type=none",
		"--tls-cert-file=" + certificate, "--tls-private-key-file=" + privateKey,
		"--kubelet-client-certificate=" + certificate, "--kubelet-client-key=" + privateKey,
		"--kubelet-preferred-address-types=InternalIP", "--service-account-issuer=https://" + apiAddress,
		"--service-account-key-file=" + privateKey, "--service-account-signing-key-file=" + privateKey,
		"--token-auth-file=" + configDir + "/tokens.csv", "--authorization-mode=Node,RBAC",
		"--enable-admission-plugins=NodeRestriction", "--allow-privileged",
	},
	"kube-controller-manager": {
		"--kubeconfig=" + kubeconfig("controller-manager"), "--leader-elect=false", "--secure-port=0",
		"--use-service-account-credentials", "--service-account-private-key-file=" + privateKey,
		"--root-ca-file=" + certificate, "--flex-volume-plugin-dir=/var/lib/flexvolume",
		"--node-monitor-grace-period=5m",
	},
	"kube-scheduler":      {"--kubeconfig=" + kubeconfig("scheduler"), "--leader-elect=false", "--secure-port=0"},
	"snapshot-controller": {"--kubeconfig=" + kubeconfig("admin")},
	"coredns":             {"-conf=" + configs + "/Corefile"},
	"containerd":          {"--config=" + configs + "/containerd.toml"},
	"kubelet": {
		"--config=" + configs + "/kubelet.yaml", "--kubeconfig=" + kubeconfig("kubelet"), "--node-ip=" + hostAddress,
		"--v=2",
	},
}

func startKubernetes(t *testing.T) {
	writeCertificate(t)
	writeCredentials(t)
	// The cgroup of all pods would otherwise weigh as much as one thread of kubectl, and the nodes would starve.
	weights, _ := filepath.Glob("/sys/fs/cgroup/*/cpu.shares") // the pattern is valid
	for _, file := range weights {
		check(t, writeFile(filepath.Dir(file)+"/k8s.io/cpu.shares", "16384"))
	}
	for _, name := range []string{"etcd", "kube-apiserver", "containerd"} {
		startDaemon(t, name)
	}
	await(t, "containerd", succeeds("ctr", "version"))
	importImages(t)
	await(t, "the API server", succeeds("kubectl", "get", "--raw=/readyz"))
	run(t, "kubectl", "create", "-f", sidecars+"/crds")
	for _, name := range []string{
		"kube-controller-manager", "kube-scheduler", "kubelet", "snapshot-controller", "coredns",
	} {
		startDaemon(t, name)
	}
	check(t, os.Mkdir(podLogs, 0o755))
	go keepPodLogs()
	await(t, "the kubelet", succeeds("kubectl", "wait", "--for=condition=Ready", "node/"+hostName))
}

func pidFile(daemon string) string { return configDir + "/" + daemon + ".pid" }

// startDaemon starts a program that runs until the sandbox ends.
func startDaemon(t *testing.T, name string) {
	log, err := os.OpenFile(logDir+"/"+name+".log", os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	check(t, err)
	defer log.Close()
	cmd := exec.Command(name, daemons[name]...)
	cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = log, log, &syscall.SysProcAttr{Setsid: true}
	check(t, cmd.Start())
	check(t, writeFile(pidFile(name), strconv.Itoa(cmd.Process.Pid)))
	go func() { _ = cmd.Wait() }() // its log has the reason
}

func killDaemon(t *testing.T, name string) {
	pid, err := strconv.Atoi(run(t, "cat", pidFile(name)))
	check(t, err)
	kill(t, pid)
}

// kill ends a process of the sandbox, and waits until it is gone.
func kill(t *testing.T, pid int) {
	t.Helper()
	check(t, syscall.Kill(pid, syscall.SIGKILL))
	await(t, "the end of a killed process", succeeds("test", "!", "-e", fmt.Sprint("/proc/", pid)))
}

func keepPodLogs() {
	for range time.Tick(pollInterval / 4) {
		logs, _ := filepath.Glob(logDir + "/pods/*/*/*.log") // the pattern is valid
		for _, log := range logs {
			name := strings.ReplaceAll(strings.TrimPrefix(log, logDir+"/pods/"), "/", "_")
			_ = os.Link(log, filepath.Join(podLogs, name)) // most have been linked before
		}
	}
}

func writeCertificate(t *testing.T) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	check(t, err)
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: "kubetest"}, NotBefore: time.Now().Add(-time.Hour),
		NotAfter: time.Now().AddDate(1, 0, 0), IsCA: true, BasicConstraintsValid: true,
		KeyUsage:    x509.KeyUsageCertSign | x509.KeyUsageDigitalSignature,
		IPAddresses: []net.IP{net.ParseIP(apiAddress), net.ParseIP(hostAddress)},
	}
	signed, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	check(t, err)
	private, err := x509.MarshalECPrivateKey(key)
	check(t, err)
	check(t, writeFile(certificate, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: signed}))))
	check(t, writeFile(privateKey, string(pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: private}))))
}

// writeCredentials gives each component its standard identity, and thus no more than its standard permissions.
func writeCredentials(t *testing.T) {
	var tokens strings.Builder
	for user, identity := range map[string]string{
		"admin":              "admin,1,system:masters",
		"controller-manager": "system:kube-controller-manager,2",
		"scheduler":          "system:kube-scheduler,3",
		"kubelet":            "system:node:" + hostName + ",4,system:nodes",
	} {
		token := rand.Text()
		fmt.Fprintf(&tokens, "%s,%s\n", token, identity)
		check(t, os.WriteFile(kubeconfig(user), fmt.Appendf(nil, `
apiVersion: v1
kind: Config
clusters: [{name: sandbox, cluster: {server: "https://%s", certificate-authority: %s}}]
users: [{name: user, user: {token: %s}}]
contexts: [{name: sandbox, context: {cluster: sandbox, user: user}}]
current-context: sandbox
`, apiAddress, certificate, token), 0o600))
	}
	check(t, writeFile(configDir+"/tokens.csv", tokens.String()))
}
