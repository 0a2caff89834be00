// SPDX-License-Identifier: BSD-2-Clause

// Only on Linux: its images consist of a static busybox.

package containers

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"satld/test/buildclient"
	"satld/test/e2e/internal/harness"
	"satld/test/nettest"
)

// TestOptionalImageFields uses images that lack what the OCI image specification does not require.
func TestOptionalImageFields(t *testing.T) {
	harness.Parallel(t)
	d := harness.NewDaemon(t)
	platform := fmt.Sprintf(`"os":"linux","architecture":%q,`, runtime.GOARCH)
	for _, c := range []struct {
		name, fields string
		entries      int // in the history
	}{
		{"absent", platform, 2},
		{"null", platform + `"created":null,"author":null,"variant":null,"os.version":null,"os.features":null,"config":null,"history":null,`, 2},
		{"empty", platform + `"config":{},"history":[],`, 2},
		{"null-settings", platform + `"config":{"User":null,"ExposedPorts":null,"Env":null,"Entrypoint":null,"Cmd":null,"Volumes":null,` +
			`"WorkingDir":null,"Labels":null,"StopSignal":null,"ArgsEscaped":null},"history":[{},{}],`, 2},
		{"partial-history", platform + `"history":[{"created_by":"COPY"},{"empty_layer":true}],`, 3},
		{"no-empty-layer", platform + `"history":[{"created_by":"ADD"},{"created_by":"COPY"},{"created_by":"CMD"}],`, 3},
		{"no-platform", "", 2}, // required, but often missing in images that scripts make
	} {
		t.Run(c.name, func(t *testing.T) {
			d, dir := d.ForTest(t), t.TempDir()
			archive := filepath.Join(dir, "image.tar")
			content, id := sparseImage(t, c.fields)
			harness.WriteFile(t, archive, content)
			d.Docker("load", "-i", archive)
			d.Docker("tag", id, c.name)
			check := func(ref, files, want string, entries int) {
				t.Helper()
				if got := d.Docker("run", "--rm", ref, "sh", "-c", "busybox cat "+files); got != want {
					t.Errorf("%s has %q in %s, want %q", ref, got, files, want)
				}
				if got := d.Docker("history", "-q", ref); len(strings.Fields(got)) != entries {
					t.Errorf("the history of %s is %q, want %d entries", ref, got, entries)
				}
				d.Docker("save", "-o", archive, ref)
				saved, err := tarball.ImageFromPath(archive, nil)
				nettest.Must(t, err)
				if got, err := saved.ConfigName(); err != nil || got.String() != d.Inspect("image", ref)["Id"] {
					t.Errorf("%s is saved with the ID %s, %v", ref, got, err)
				}
			}
			check(id, "/base", "base", c.entries)
			d.Refused("command specified", "create", c.name)

			d.Docker("run", "--name", c.name, c.name, "sh", "-c", "echo committed >/b")
			check(d.Docker("commit", "-c", "LABEL a=b", "-c", "EXPOSE 80", "-c", "VOLUME /v", c.name), "/base /b", "base\ncommitted", c.entries+1)

			b := buildclient.Build{Socket: d.Sock, Dir: t.TempDir(), Name: "built:1", Attrs: map[string]string{"build-arg:SOURCE_DATE_EPOCH": "1"}}
			harness.WriteFile(t, filepath.Join(b.Dir, "Dockerfile"), "FROM "+c.name+" AS first\nRUN echo built >/a\nFROM first\nLABEL a=b\n")
			check(d.Docker("build", "-q", b.Dir), "/base /a", "base\nbuilt", c.entries+2)
			built, err := b.Run(t.Context())
			nettest.Must(t, err)
			check(built, "/base /a", "base\nbuilt", c.entries+2)
		})
	}
}

// sparseImage returns an OCI archive of an image with two layers, and the image's ID. Its indexes and its
// manifest have only the required fields, and its config has the given ones besides rootfs.
func sparseImage(t *testing.T, fields string) (archive, id string) {
	t.Helper()
	program, err := exec.LookPath("busybox")
	nettest.Must(t, err)
	busybox, err := os.ReadFile(program)
	nettest.Must(t, err)
	files := map[string]string{"oci-layout": `{"imageLayoutVersion":"1.0.0"}`}
	digest := func(content string) string { return fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(content))) }
	blob := func(kind, content string) (descriptor string) {
		files["blobs/"+strings.Replace(digest(content), ":", "/", 1)] = content
		return fmt.Sprintf(`{"mediaType":"application/vnd.oci.image.%s","digest":%q,"size":%d}`, kind, digest(content), len(content))
	}
	index := func(descriptor string) string { return `{"schemaVersion":2,"manifests":[` + descriptor + `]}` }
	lower := tarOfPrograms(t, map[string]string{"bin/busybox": string(busybox), "bin/sh": string(busybox)})
	upper := tarOfPrograms(t, map[string]string{"base": "base\n"})
	config := fmt.Sprintf(`{%s"rootfs":{"type":"layers","diff_ids":[%q,%q]}}`, fields, digest(lower), digest(upper))
	manifest := fmt.Sprintf(`{"schemaVersion":2,"config":%s,"layers":[%s,%s]}`,
		blob("config.v1+json", config), blob("layer.v1.tar", lower), blob("layer.v1.tar", upper))
	files["index.json"] = index(blob("index.v1+json", index(blob("manifest.v1+json", manifest))))
	return tarOfPrograms(t, files), digest(config)
}

// tarOfPrograms returns an archive of executable files.
func tarOfPrograms(t *testing.T, files map[string]string) string {
	t.Helper()
	var buf bytes.Buffer
	w := tar.NewWriter(&buf)
	for name, content := range files {
		nettest.Must(t, w.WriteHeader(&tar.Header{Name: name, Mode: 0o755, Size: int64(len(content))}))
		_, err := w.Write([]byte(content))
		nettest.Must(t, err)
	}
	nettest.Must(t, w.Close())
	return buf.String()
}
