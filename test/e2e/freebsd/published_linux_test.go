// SPDX-License-Identifier: BSD-2-Clause

package freebsd

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/opencontainers/go-digest"

	"satld/test/nettest"
)

// An imitation of an image of daemonless gets advice from its labels, and runs with the options of its instructions.
func TestImageInStyleOfDaemonless(t *testing.T) {
	t.Parallel()
	r := startHost(t)
	r.docker("build", "-q", "-t", "media:1", writeDockerfile(t, "FROM app:1\n"+
		"LABEL io.daemonless.healthcheck-url=http://localhost:7878/ping org.freebsd.jail.allow.mlock=required\n"))
	const probe, mlock = "--health-http /ping --health-port 7878", "satl.jail.allow.mlock=true"
	says := func(line string, wantProbe, wantMlock bool) {
		t.Helper()
		out, err := exec.Command("docker", strings.Fields("-H unix://"+r.sock+" "+line)...).CombinedOutput() //nolint:gosec // the test's own lines
		if err != nil || strings.Contains(string(out), probe) != wantProbe || strings.Contains(string(out), mlock) != wantMlock {
			t.Errorf("%s: %v\n%s", line, err, out)
		}
	}
	says("service create -d --no-resolve-image --replicas 0 -p 7878:7878 media:1", true, true)
	says("service create -d --no-resolve-image --name media --container-label satl.jail.vnet=new --container-label "+mlock+" media:1", false, false)
	r.awaitRunning("media", 1)
	says("create media:1", false, true)
	says("run -d --device /dev/tun0 --annotation org.freebsd.jail.vnet=new --annotation org.freebsd.jail.allow.mlock=true media:1", false, false)
	if calls := r.CallsOf("path tun0 unhide"); len(calls) != 1 {
		t.Errorf("want one rule for the device, got %q", calls)
	}
}

// An imitation of a release's container image loads and runs. Such an archive is an OCI layout in xz, whose index
// has no media type or platform. Its configuration spells "cmd" in lower case, and sets no PATH.
func TestImageInStyleOfFreeBSDRelease(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("xz"); err != nil {
		t.Skip("SKIPPED: not installed: xz")
	}
	r := startHost(t)
	dir, archive := t.TempDir(), filepath.Join(t.TempDir(), "image.txz")
	nettest.Must(t, os.MkdirAll(filepath.Join(dir, "blobs/sha256"), 0o755))
	write := func(name, text string) { nettest.Must(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644)) }
	blob := func(kind, content string) (fields string) {
		id := digest.FromString(content)
		write("blobs/sha256/"+id.Encoded(), content)
		return fmt.Sprintf(`"mediaType":"application/vnd.oci.image.%s","digest":%q,"size":%d`, kind, id, len(content))
	}
	r.docker("create", "--name", "source", "app:1")
	r.docker("export", "-o", archive, "source")
	root, err := os.ReadFile(archive)
	nettest.Must(t, err)
	config := fmt.Sprintf(`{"architecture":%q,"os":"freebsd","config":{"cmd":["sh","-c","echo hello"]},"rootfs":{"type":"layers","diff_ids":[%q]}}`,
		runtime.GOARCH, digest.FromBytes(root))
	manifest := fmt.Sprintf(`{"schemaVersion":2,"config":{%s},"layers":[{%s}]}`, blob("config.v1+json", config), blob("layer.v1.tar", string(root)))
	const name = "freebsd-runtime:14.3-RELEASE-amd64"
	write("index.json", fmt.Sprintf(`{"schemaVersion":2,"manifests":[{%s,"annotations":{"org.opencontainers.image.ref.name":%q}}]}`, blob("manifest.v1+json", manifest), name))
	write("oci-layout", `{"imageLayoutVersion":"1.0.0"}`)
	pack := exec.Command("tar", "-I", "xz -0", "-cf", archive, "-C", dir, "blobs", "index.json", "oci-layout") //nolint:gosec // the test's own paths
	nettest.Must(t, pack.Run())

	r.docker("load", "-i", archive)
	r.docker("build", "-q", "-t", "derived:1", writeDockerfile(t, "FROM "+r.docker("inspect", "-f", "{{index .RepoTags 0}}", name)+"\nRUN cat /dev/null\n"))
	for _, image := range []string{name, "derived:1"} {
		if out := r.docker("run", "--rm", "--pull", "never", image); out != "hello" {
			t.Errorf("%s prints %q", image, out)
		}
	}
}
