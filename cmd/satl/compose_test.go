// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"os"
	"path/filepath"
	"testing"
)

func TestComposeConfig(t *testing.T) {
	dir, other := filepath.Join(t.TempDir(), "My.Shop"), t.TempDir()
	for path, text := range map[string]string{
		filepath.Join(dir, "compose.yml"): "name: tiny\nservices:\n  web:\n    build: {context: ., secrets: [token]}\n    image: app:${TAG:-1}\n    env_file: web.env\n" +
			"networks:\n  default: {enable_ipv6: true}\n",
		filepath.Join(dir, "web.env"): "PLACE=here\n", filepath.Join(other, "web.env"): "PLACE=there\n",
	} {
		if err := os.MkdirAll(filepath.Join(filepath.Dir(path), "below"), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	t.Chdir(filepath.Join(dir, "below"))
	d, _ := answering(t, nil)
	expect(t, d, 0, []string{"image: app:1", "PLACE: here", `com.docker.network.enable_ipv6: "true"`}, nil, "compose", "config")
	expect(t, d, 0, []string{"PLACE: there"}, nil, "compose", "--project-directory", other, "config")
	expect(t, d, 0, nil, nil, "compose", "config", "-q")
	expect(t, d, 1, nil, []string{"no such file"}, "compose", "-f", "missing.yml", "config")
	t.Chdir(t.TempDir())
	expect(t, d, 1, nil, []string{"no Compose file"}, "compose", "up")
}

func TestProjectName(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "_My.Shop")
	file := filepath.Join(dir, "docker-compose.yaml")
	if err := os.Mkdir(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	check := func(p project, want string) {
		t.Helper()
		if err := p.find(); err != nil || p.name != want {
			t.Errorf("%q, %v; want %q", p.name, err, want)
		}
	}
	t.Chdir(dir)
	check(project{}, "myshop")
	if err := os.WriteFile(file, []byte("name: shop\nservices: {}\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	check(project{}, "shop")
	t.Chdir("/")
	check(project{file: file}, "shop")
	t.Setenv("COMPOSE_PROJECT_NAME", "store")
	check(project{file: file}, "store")
	check(project{name: "mine"}, "mine")
}
