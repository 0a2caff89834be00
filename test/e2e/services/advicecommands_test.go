// SPDX-License-Identifier: BSD-2-Clause

package services

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"satld/test/e2e/internal/harness"
)

// paste runs the command of an output that begins with some words.
func (p *adviceProject) paste(out, begins string) {
	p.T.Helper()
	found := regexp.MustCompile("`(" + begins + " [^`]*)`").FindStringSubmatch(out)
	if found == nil {
		p.T.Fatalf("no command %s in\n%s", begins, out)
	}
	cmd := exec.CommandContext(p.T.Context(), "sh", "-c", found[1])
	cmd.Dir = p.T.TempDir()
	cmd.Env = []string{"HOME=" + cmd.Dir, "SATL_HOST=unix://" + p.Sock, "PATH=" + harness.Bin + ":" + os.Getenv("PATH")}
	if out, err := cmd.CombinedOutput(); err != nil {
		p.T.Fatalf("%s: %v\n%s", found[1], err, out)
	}
}

func TestFailedUpEndsWithYAML(t *testing.T) {
	harness.Parallel(t)
	p := newAdviceProject(harness.Loaded(t), "failed", 0)
	p.set(webDefaults, `{restart: "no", user: "999", volumes: ["./data:/data"], command: [touch, /data/file]}`)
	p.mkdir("data", 1234)
	out, code := p.compose("up", "--resolve-image", "never")
	if code == 0 {
		t.Fatalf("up has succeeded:\n%s", out)
	}
	_, advised := p.readAdvice(out, "Run it as the owner")
	merge(p.file, advised)
	p.up()
}

// These causes are outside of the file, so the advice is a command or a path.
func TestAdviceAboutMounts(t *testing.T) {
	harness.Parallel(t)
	d := harness.Loaded(t)
	const probed = `{labels: {` + httpProbe + `}, ` + quickProbe + `}`

	t.Run("a volume of root", func(t *testing.T) {
		p := newAdviceProject(d.ForTest(t), "owner", 0)
		merge(p.file, p.parse("volumes: {data: {}}"))
		p.set(webDefaults, probed, `{user: "999", restart: "no", volumes: ["data:/data"], command: [sh, -c, "touch /data/file && exec /app"]}`)
		p.up("--detach")
		out := p.awaitAdvice("give it to that user")
		if !strings.Contains(out, "its user 999 cannot write to /data") || !strings.Contains(out, "volume owner_data belongs to 0:0") {
			t.Errorf("the status lacks the cause:\n%s", out)
		}
		p.paste(out, "chown")
		p.paste(out, "satl compose")
		p.await("it serves", isHealthy)
	})

	for name, keys := range map[string]string{
		"over":    `{volumes: ["./mistyped:/app"]}`,
		"read":    `{volumes: ["./mistyped:/etc/app.conf"], command: [sh, -c, "exec 3<>/etc/app.conf"]}`,
		"program": `{volumes: ["./mistyped:/start"], command: [/start]}`,
	} {
		t.Run("a mistyped source "+name, func(t *testing.T) {
			p := newAdviceProject(d.ForTest(t), name, 0)
			p.set(webDefaults, probed, keys)
			p.up("--detach")
			p.awaitAdvice("Check the path " + filepath.Join(p.dir, "mistyped"))
		})
	}

	t.Run("a mistyped source in an update", func(t *testing.T) {
		p := newAdviceProject(d.ForTest(t), "update", 0)
		p.set(webDefaults, probed)
		p.up()
		p.set(`{volumes: ["./mistyped:/app"]}`)
		if out, code := p.compose("up", "--resolve-image", "never"); code == 0 || !strings.Contains(out, "cannot mount "+filepath.Join(p.dir, "mistyped")+" at /app") {
			t.Errorf("exit code %d:\n%s", code, out)
		}
	})

	t.Run("a typo in a mounted file", func(t *testing.T) {
		p := newAdviceProject(d.ForTest(t), "typo", 0)
		p.set(webDefaults, probed, `{volumes: ["DIR:/data"], command: [sh, -c, "test ! -e /data/typo && exec /app"], deploy: {update_config: {failure_action: rollback}}}`)
		p.up()
		harness.Touch(t, p.dir, "typo")
		p.compose("restart", "--detach")
		if out := p.awaitAdvice("check the files that it mounts"); strings.Contains(out, "upgraded") {
			t.Errorf("the status guesses:\n%s", out)
		}
	})
}
