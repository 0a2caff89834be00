// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"os"
	"strings"
	"testing"

	"github.com/docker/cli/cli/command"

	"satld/cmd/satl/internal/cmdtree"
	"satld/cmd/satl/internal/daemontest"
)

// TestSatLCommands looks up every command and flag in SatL's documentation. A line of the file is a
// command with its flags, which may have a short form, as in "run: d,detach name".
func TestSatLCommands(t *testing.T) {
	data, err := os.ReadFile("testdata/satl-commands.txt")
	if err != nil {
		t.Fatal(err)
	}
	docker, err := command.NewDockerCli()
	if err != nil {
		t.Fatal(err)
	}
	root, _ := newRoot(docker)
	for line := range strings.Lines(string(data)) {
		path, flags, _ := strings.Cut(strings.TrimSpace(line), ":")
		c := cmdtree.Find(root, path)
		if c == nil {
			t.Errorf("no command satl %s", path)
			continue
		}
		if err := c.ParseFlags(nil); err != nil { // which adds those of its parents
			t.Fatal(err)
		}
		for _, flag := range strings.Fields(flags) {
			short, name, ok := strings.Cut(flag, ",")
			if !ok {
				short, name = "", flag
			}
			if c.Flags().Lookup(name) == nil || short != "" && c.Flags().ShorthandLookup(short) == nil {
				t.Errorf("satl %s has no flag %s", path, flag)
			}
		}
	}
}

func TestHostInServiceCreate(t *testing.T) {
	t.Parallel()
	other, _ := daemontest.Answering(t, nil)
	d, body := daemontest.Answering(t, map[string]any{"POST /services/create": map[string]string{"ID": "svc"}})
	expect(t, other, 0, []string{"svc"}, nil,
		"service", "create", "-d", "--no-resolve-image", "--host", "unix://"+d.Socket, "--host", "db:192.0.2.1", "app:1")
	if got := body("POST /services/create"); !strings.Contains(got, `"Hosts":["192.0.2.1 db"]`) {
		t.Errorf("spec %s", got)
	}
}

func TestStackFindsFile(t *testing.T) {
	d, _ := daemontest.Answering(t, nil)
	t.Chdir(t.TempDir())
	if err := os.WriteFile("compose.yaml", []byte("name: shop\nservices: {web: {image: 'app:1'}}\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	expect(t, d, 0, []string{"image: app:1"}, nil, "stack", "config")
}

func TestAutolockValue(t *testing.T) {
	t.Parallel()
	locked := map[string]any{"Spec": map[string]any{"EncryptionConfig": map[string]bool{"AutoLockManagers": true}}}
	d, body := daemontest.Answering(t, map[string]any{"GET /swarm": locked, "POST /swarm/update": struct{}{}})
	for _, value := range []string{"true", "false"} {
		expect(t, d, 0, nil, nil, "swarm", "update", "--autolock", value)
		if got := body("POST /swarm/update"); !strings.Contains(got, `"AutoLockManagers":`+value) {
			t.Errorf("--autolock %s: spec %s", value, got)
		}
	}
	expect(t, d, 1, nil, []string{`invalid argument "perhaps"`}, "swarm", "update", "--autolock", "perhaps")
}
