//go:build kubernetes

package kubetest

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"path"
	"runtime"
	"strings"
	"testing"
)

const (
	shellImage = "localhost/busybox:1"
	// The project's image has two tags. They differ in eggsfuse, which ends with upgradeMark in the second.
	eggsImage   = "localhost/eggsfs"
	firstTag    = "first"
	upgradeTag  = "upgrade"
	upgradeMark = "the upgraded eggsfuse"
	// releasedTag has the programs of release 0.3, without the gateway.
	releasedTag = "released"
)

var sidecarNames = []string{"csi-provisioner", "csi-resizer", "csi-snapshotter"}

// imageConfig is the part of an image's configuration that a Containerfile sets.
type imageConfig struct {
	Entrypoint, Cmd, Env []string
	WorkingDir, User     string
	Volumes              map[string]struct{}
}

// archive builds a tar file.
type archive struct {
	t   *testing.T
	buf bytes.Buffer
	w   *tar.Writer
}

func newArchive(t *testing.T) *archive {
	a := &archive{t: t}
	a.w = tar.NewWriter(&a.buf)
	return a
}

func (a *archive) file(name string, content []byte) {
	check(a.t, a.w.WriteHeader(&tar.Header{Name: name, Mode: 0o755, Size: int64(len(content))}))
	_, err := a.w.Write(content)
	check(a.t, err)
}

func (a *archive) dir(name string, mode int64, owner int) {
	check(a.t, a.w.WriteHeader(&tar.Header{Typeflag: tar.TypeDir, Name: name, Mode: mode, Uid: owner, Gid: owner}))
}

func (a *archive) bytes() []byte {
	check(a.t, a.w.Close())
	return a.buf.Bytes()
}

func readFile(t *testing.T, path string) []byte {
	t.Helper()
	content, err := os.ReadFile(path)
	check(t, err)
	return content
}

func importImages(t *testing.T) {
	shell := newArchive(t)
	shell.dir("tmp", 0o1777, 0)
	shell.file("bin/busybox", readFile(t, busybox))
	for applet := range strings.FieldsSeq(run(t, busybox, "--list")) {
		if applet != "busybox" {
			link := tar.Header{Typeflag: tar.TypeSymlink, Name: "bin/" + applet, Linkname: "busybox"}
			check(t, shell.w.WriteHeader(&link))
		}
	}
	layer := shell.bytes()
	importImage(t, shellImage, imageConfig{Cmd: []string{"sh"}, Env: []string{"PATH=/bin"}}, layer)
	importImage(t, "localhost/pause:1", imageConfig{Entrypoint: []string{"/bin/sleep", "inf"}}, layer)

	for _, name := range sidecarNames {
		a := newArchive(t)
		a.file(name, readFile(t, sidecars+"/"+name))
		importImage(t, "localhost/"+name+":test", imageConfig{Entrypoint: []string{"/" + name}}, a.bytes())
	}

	config, layer := buildContainerfile(t)
	importImage(t, eggsImage+":"+firstTag, config, layer)
	upgrade := newArchive(t)
	upgrade.file("usr/bin/eggsfuse", append(readFile(t, programs+"/eggsfuse"), upgradeMark...))
	importImage(t, eggsImage+":"+upgradeTag, config, layer, upgrade.bytes())
}

func importReleasedImage(t *testing.T) {
	config, layer := buildContainerfile(t)
	old := newArchive(t)
	for _, name := range []string{"eggs", "eggsnode", "eggsfuse", "eggscsi"} {
		old.file("usr/bin/"+name, readFile(t, released+"/"+name))
	}
	importImage(t, eggsImage+":"+releasedTag, config, layer, old.bytes())
}

// buildContainerfile builds the project's image. It knows only the instructions that its Containerfile uses.
func buildContainerfile(t *testing.T) (imageConfig, []byte) {
	config, layer := imageConfig{Volumes: map[string]struct{}{}}, newArchive(t)
	for line := range strings.Lines(string(readFile(t, repository+"/packaging/Containerfile"))) {
		instruction, rest, _ := strings.Cut(strings.TrimSpace(line), " ")
		args := strings.Fields(rest)
		switch {
		case instruction == "COPY" && rest == "--chown=65532:65532 volumes/ /":
			layer.dir("data", 0o755, 65532)
			layer.dir("key", 0o755, 65532)
		case instruction == "COPY" && strings.Contains(rest, " /usr/share/doc/"): // no program reads these
		case instruction == "COPY":
			for _, name := range args[:len(args)-1] {
				layer.file(path.Join(".", args[len(args)-1], name), readFile(t, programs+"/"+name))
			}
		case instruction == "ENV":
			config.Env = append(config.Env, args...)
		case instruction == "WORKDIR":
			if config.WorkingDir = rest; rest != "/data" {
				layer.dir(rest[1:], 0o755, 0)
			}
		case instruction == "VOLUME":
			config.Volumes[rest] = struct{}{}
		case instruction == "ENTRYPOINT":
			check(t, json.Unmarshal([]byte(rest), &config.Entrypoint))
		case instruction != "" && instruction != "#" && instruction != "EXPOSE" && line != "FROM scratch\n":
			t.Fatalf("the test cannot build this line of the Containerfile: %s", line)
		}
	}
	return config, layer.bytes()
}

// importImage gives containerd an image in the format of docker save.
func importImage(t *testing.T, name string, config imageConfig, layers ...[]byte) {
	image := newArchive(t)
	addJSON := func(file string, value any) {
		text, err := json.Marshal(value)
		check(t, err)
		image.file(file, text)
	}
	var files, digests []string
	for i, layer := range layers {
		files = append(files, fmt.Sprint(i, ".tar"))
		digests = append(digests, fmt.Sprintf("sha256:%x", sha256.Sum256(layer)))
		image.file(files[i], layer)
	}
	addJSON("config.json", map[string]any{
		"architecture": runtime.GOARCH, "os": "linux", "config": config,
		"rootfs": map[string]any{"type": "layers", "diff_ids": digests},
	})
	addJSON("manifest.json", []map[string]any{{"Config": "config.json", "RepoTags": []string{name}, "Layers": files}})
	_, err := try(string(image.bytes()), "ctr", "--namespace=k8s.io", "images", "import", "-")
	check(t, err)
}
