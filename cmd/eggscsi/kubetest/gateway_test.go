//go:build kubernetes

package kubetest

import (
	"crypto/rand"
	"testing"
)

// The gateway stores and serves an object, for an account that was created in its pod.
func testGateway(t *testing.T) {
	n := namespace{t, release}
	name, secret := "test-"+uniqueSuffix(), rand.Text()
	_, err := try(secret, n.kubectl("exec", "--stdin", "deployment/eggsfs-gateway", "--",
		"eggss3", "user", "add", name, "--secret-file=/dev/stdin")...)
	check(t, err)
	address := n.run(n.kubectl("get", "endpointslices", "--selector=kubernetes.io/service-name=eggsfs-gateway",
		"--output=jsonpath={.items[0].endpoints[0].addresses[0]}:{.items[0].ports[0].port}")...)
	curl := func(path string, flags ...string) []string {
		return append([]string{"curl", "-sS", "--fail-with-body", "http://" + address + path}, flags...)
	}
	signed := func(path string, flags ...string) []string {
		return append(curl(path, flags...), "--aws-sigv4", "aws:amz:us-east-1:s3", "--user", name+":"+secret,
			"--header", "x-amz-content-sha256: UNSIGNED-PAYLOAD")
	}
	object := "/" + name + "/object"
	n.run(signed("/"+name, "-XPUT")...)
	n.run(signed(object, "-XPUT", "--data-binary", "content")...)
	n.expect(prints("content", signed(object)...))
	n.expect(prints("content", "eggs", "cat", "/buckets"+object))
	n.expect(fails("403", curl(object)...))
}
