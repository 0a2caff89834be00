// SPDX-License-Identifier: BSD-2-Clause

package compose

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sirupsen/logrus"
	"go.yaml.in/yaml/v4"
)

func TestStackReader(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.WriteFile(".env", []byte("WHO=\"env\"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	defer logrus.SetOutput(os.Stderr)
	for _, c := range []struct {
		keys, want, warning string
		isStackFile         bool
	}{
		{"image: app, user: '${WHO:-none}'", "user: none", "", true},
		{"image: app, env_file: .env", `WHO: '"env"'`, "", true},
		{"image: app, build: .", "image: app", "build" + onlyInProjects, true},
		{"image: app, shm_size: 1g, depends_on: [db]", "ignored-keys: depends_on,shm_size", "shm_size" + onlyInProjects, true},
		{"image: app, mac_address: a, deploy: {mode: global-job}", "satl.ignored-keys: mac_address", "mac_address has no effect on a service", true},
		{"image: app, security_opt: [no-new-privileges, 'seccomp:unconfined']", `{"security_opt":["no-new-privileges"]}`, "security_opt" + onlyInProjects, true},
		{"image: app, security_opt: ['label:disable', 'apparmor:unconfined']", "ignored-keys: security_opt", "security_opt" + onlyInProjects, true},
		{"image: app, network_mode: '${NET:-service:vpn}'", `{"network_mode":"service:vpn"}`, "", true},
		{"image: app, network_mode: none, ipc: none, cgroup_parent: low", `{"cgroup_parent":"low","ipc":"none","network_mode":"none"}`, "", true},
		{"image: app, network_mode: host, ipc: host", "ignored-keys: ipc,network_mode", "network_mode" + onlyInProjects, true},
		{"image: app, secrets: [{source: s, mode: '${MODE:-0660}'}]", "mode: 432", "", true},
		{"image: app, configs: [{source: c, mode: '440'}]", "mode: 288", "", true},
		{"image: app, secrets: [{source: s, mode: '${MODE:-256}'}]", "mode: 256", "", true},
		{"image: app, tmpfs: [/run]", "ignored-keys: tmpfs", "tmpfs" + onlyInProjects, true},
		{"image: app, mem_limit: 1e8", `memory: "100000000"`, "", true},
		{"image: app, volumes: [{type: bind, source: /a, target: /a, bind: {recursive: disabled}}]", "source: /a", "read as by", false},
		{"image: app, x-docs: [{1: a, true: b}], networks: {default: }", "image: app", "", true},
		{"image: app, user: '${WHO:-none}', pull_policy: never", "user: env", "read as by 'satl compose up'", false},
		{"image: 'app:$WHO'", "image: app:env", "read as by", false},
		{"build: .", "image: shop-web:latest", "read as by", false},
	} {
		var log strings.Builder
		logrus.SetOutput(&log)
		text := "x-docs: {ports: {80: web}}\nservices: {web: {" + c.keys + "}}"
		p, err := StackOptions{Name: "shop", Files: []string{"-"}}.Load(t.Context(), strings.NewReader(text))
		if err != nil {
			t.Fatalf("%s: %v", c.keys, err)
		}
		got, err := yaml.Marshal(p.Stack)
		if err != nil || p.IsStackFile != c.isStackFile || !strings.Contains(string(got), c.want) {
			t.Errorf("%s: a stack file: %v, %v\n%s", c.keys, p.IsStackFile, err, got)
		}
		if !strings.Contains(log.String(), c.warning) || c.warning == "" && log.Len() > 0 {
			t.Errorf("%s: warnings %q, want %q", c.keys, &log, c.warning)
		}
	}
}

func TestStackDir(t *testing.T) {
	top, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(os.MkdirAll(top+"/releases/1/sub", 0o700), os.Symlink("releases/1", top+"/current")); err != nil {
		t.Fatal(err)
	}
	t.Chdir(top + "/current")
	for file, want := range map[string]string{"-": "/current", "a.yml": "/current", "sub/a.yml": "/releases/1/sub", "../a.yml": "/releases"} {
		if got, err := stackDir(file); err != nil || got != top+want {
			t.Errorf("%s: got %s, %v, want %s", file, got, err, want)
		}
	}
}
