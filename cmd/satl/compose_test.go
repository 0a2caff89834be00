// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"satld/cmd/satl/compose"
	"satld/cmd/satl/internal/daemontest"
)

func TestComposeConfig(t *testing.T) {
	dir, other := filepath.Join(t.TempDir(), "My.Shop"), t.TempDir()
	for path, text := range map[string]string{
		filepath.Join(dir, "compose.yml"): "name: tiny\nservices:\n  web:\n    image: app:${TAG:-1}\n    env_file: web.env\n" +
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
	d, _ := daemontest.Answering(t, nil)
	expect(t, d, 0, []string{"image: app:1", "PLACE: here", `com.docker.network.enable_ipv6: "true"`}, nil, "compose", "config")
	expect(t, d, 0, []string{"PLACE: there"}, nil, "compose", "--project-directory", other, "config")
	expect(t, d, 0, nil, nil, "compose", "config", "-q")
	expect(t, d, 1, nil, []string{"no such file"}, "compose", "-f", "missing.yml", "config")
	t.Chdir(t.TempDir())
	expect(t, d, 1, nil, []string{"no Compose file"}, "compose", "up")
}

func TestComposeKeysInStacks(t *testing.T) {
	t.Parallel()
	d, _ := daemontest.Answering(t, nil)
	file := filepath.Join(t.TempDir(), "shop.yml")
	for _, c := range []struct {
		keys        string
		code        int
		out, stderr []string
	}{
		{`restart: no`, 0, []string{"condition: none"}, nil},
		{`restart: always`, 0, nil, nil},
		{`restart: "on-failure:3"`, 0, []string{"condition: on-failure", "max_attempts: 3"}, nil},
		{`restart: no, deploy: {restart_policy: {condition: any}}`, 0, []string{"condition: any"}, []string{"services.web.restart has no effect"}},
		{`restart: "on-failure:x"`, 1, nil, []string{"services.web.restart: invalid value"}},
		{`restart: no, deploy: 3`, 1, nil, []string{"services.web.deploy must be"}},
		{`build: {context: ., secrets: [token]}`, 0, nil, []string{"services.web.build has no effect"}},
		{`depends_on: [db]`, 0, nil, []string{"services.web.depends_on has no effect"}},
		{`depends_on: {db: {condition: service_started}}`, 0, nil, []string{"services.web.depends_on has no effect"}},
		{`depends_on: {db: {condition: service_healthy}}`, 1, nil, []string{"services.web.depends_on.db", "no such service"}},
		{`depends_on: {db: {condition: service_healthy}}, deploy: {labels: [satl.start.after=dns]}}, db: {image: db`, 0, []string{"satl.start.after: dns,db"}, nil},
		{`depends_on: {db: {condition: service_completed_successfully}}}, db: {image: db`, 0, []string{"condition: none"}, []string{"read as by 'satl compose up'"}},
		{`mem_limit: 1m, cpus: 0.5`, 0, []string{`memory: "1048576"`, `cpus: "0.5"`}, nil},
		{`scale: 2, deploy: {replicas: 3}`, 1, nil, []string{"scale differs from deploy.replicas"}},
		{`ports: ["80:80"], deploy: {endpoint_mode: dnsrr}`, 0, []string{"web:\n    image"}, nil},
		{`ports: [{target: 80, mode: host}], deploy: {endpoint_mode: dnsrr}`, 0, []string{"endpoint_mode: dnsrr"}, nil},
	} {
		t.Run(c.keys, func(t *testing.T) {
			if err := os.WriteFile(file, []byte("name: shop\nservices: {web: {image: app, "+c.keys+"}}\n"), 0o644); err != nil {
				t.Fatal(err)
			}
			expect(t, d, c.code, c.out, c.stderr, "stack", "config", "-c", file)
		})
	}
}

func TestProjectName(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "_My.Shop")
	file := filepath.Join(dir, "docker-compose.yaml")
	if err := os.Mkdir(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	check := func(o compose.Options, want string) {
		t.Helper()
		if s, err := o.Find(nil); err != nil || s.Name != want {
			t.Errorf("%+v: %v; want %q", o, err, want)
		}
	}
	t.Chdir(dir)
	check(compose.Options{}, "myshop")
	if err := os.WriteFile(file, []byte("name: shop\nservices: {}\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	check(compose.Options{}, "shop")
	t.Chdir("/")
	check(compose.Options{Files: []string{file}}, "shop")
	t.Setenv("COMPOSE_PROJECT_NAME", "store")
	check(compose.Options{Files: []string{file}}, "store")
	check(compose.Options{Name: "mine"}, "mine")
}

func TestAddressesInSeveralStackFiles(t *testing.T) {
	t.Chdir(t.TempDir())
	for name, text := range map[string]string{
		"base.yaml": `services: {web: {image: app, ports: ["127.0.0.1:81:81", "127.0.0.1:82:82", "83:83", "0.0.0.0:84:84"], deploy: {labels: [a=b]}}}`,
		"prod.yaml": `services: {web: {ports: ["82:82", "10.0.0.5:83:83"]}}`,
	} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	want := []string{"satl.traffic.port-addresses: 10.0.0.5:83:83/tcp,127.0.0.1:81:81/tcp\n", "a: b", "published: 82", "published: 84"}
	d, _ := daemontest.Answering(t, nil)
	expect(t, d, 0, want, nil, "stack", "config", "-c", "base.yaml", "-c", "prod.yaml")
}

func TestComposeCommandsWithoutACluster(t *testing.T) {
	t.Chdir(t.TempDir())
	const file = `services:
  web: {build: ., deploy: {mode: global}}
  own: {image: own, pull_policy: never}
  either: {image: either, build: .}
  twin: {image: either, build: {target: other}}
  db: {image: db}`
	if err := os.WriteFile("compose.yaml", []byte(file), 0o600); err != nil {
		t.Fatal(err)
	}
	d, _ := daemontest.Answering(t, map[string]any{"GET /services": []string{}})
	for _, c := range []struct {
		line   string
		code   int
		stderr []string
	}{
		{"pull web own", 0, nil},
		{"pull either", 0, []string{"WARNING: cannot pull image either:latest"}},
		{"pull --ignore-buildable either", 0, nil},
		{"pull", 1, []string{"pull image db:latest"}},
		{"pull --ignore-pull-failures", 0, []string{"WARNING: cannot pull image db:latest"}},
		{"build", 1, []string{"builds image either:latest differently"}},
		{"build web", 1, []string{"has no Satlfile, Dockerfile or Containerfile"}},
		{"build web", 1, []string{"services.web.build: ", "the key dockerfile"}},
		{"up own", 1, []string{"pull_policy forbids"}},
		{"up --scale web=2", 1, []string{"it is global"}},
		{"up --scale db=-1", 1, []string{"negative"}},
		{"up --scale other=1", 1, []string{"cannot scale other"}},
		{"start", 1, []string{"use 'satl compose up'"}},
		{"stop db", 0, []string{"nothing to stop"}},
		{"stop other", 1, []string{"no deployed service other"}},
		{"down other", 1, []string{"no deployed service other"}},
		{"up --pull never db", 1, []string{"forbids pulling"}},
		{"up --pull often", 125, []string{"must be always, missing or never"}},
		{"up --pull always --resolve-image never", 1, []string{"contradict"}},
		{"up --no-build web", 1, []string{"--no-build forbids"}},
		{"up --no-build --build", 1, []string{"contradict"}},
		{"ps --status odd", 125, []string{"created, running or exited"}},
		{"cp db:/a web:/b", 1, []string{"exactly one"}},
		{"cp db:/a b", 1, []string{"no container of db"}},
	} {
		expect(t, d, c.code, nil, c.stderr, strings.Fields("compose "+c.line)...)
	}
}
