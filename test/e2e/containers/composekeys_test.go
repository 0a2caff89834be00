// SPDX-License-Identifier: BSD-2-Clause

package containers

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
)

const keysProject = `name: keys
x-app: &app {image: "app:1", entrypoint: [/app], deploy: {placement: {constraints: [node.role==manager]}}}
services:
  store:
    <<: *app
    container_name: the-store
    networks: [back]
    healthcheck: {test: "wget -qO- http://store/", interval: 1s, retries: 100}
    deploy: {placement: {constraints: [node.role==worker]}, labels: {satl.dns.vip: "true"}}
  web:
    <<: *app
    networks: [back]
    links: ["store:shelf"]
    shm_size: 128mb
    devices: ["/dev/zero:/dev/naught"]
    security_opt: ["no-new-privileges:true", "label:disable", "apparmor:unconfined", "systempaths=unconfined"]
    tmpfs: ["/own:uid=7"]
    mac_address: "02:00:00:00:00:01"
  edge: {<<: *app, network_mode: host, command: [-addr, ":8123"]}
  alone: {<<: *app, network_mode: none}
networks: {back: {driver: bridge}}
`

func TestComposeKeys(t *testing.T) {
	harness.LinuxOnly(t, "jails have no shm_size, no-new-privileges or renamed devices")
	harness.Parallel(t)
	s := harness.NewSite(t, 2)
	s.Join(1, "worker")
	d := s.Nodes[0]
	file := filepath.Join(d.Dir, "compose.yaml")
	harness.WriteFile(t, file, keysProject)
	compose := "compose -f " + file
	d.ExpectSatl(0, "", compose+" up --wait-timeout 2m")
	for command, want := range map[string]string{
		"web grep /dev/shm /proc/mounts":     "size=131072k",
		"web stat -c %F /dev/naught":         "character special file",
		"web grep NoNewPrivs /proc/1/status": "1",
		"web stat -c owner=%u /own":          "owner=7",
	} {
		d.ExpectSatl(0, want, compose+" exec -T "+command)
	}
	d.ExpectSatl(1, "No such file", compose+" exec -T alone ls /sys/class/net/eth0")
	for _, name := range []string{"store", "the-store", "shelf"} {
		harness.Eventually(t, time.Minute, "web reaches "+name, func() bool {
			_, code := d.Satl("compose", "-f", file, "exec", "-T", "web", "wget", "-qO-", "http://"+name+"/")
			return code == 0
		})
	}
	harness.Eventually(t, time.Minute, "edge answers at its node's address", func() bool {
		_, err := s.Fetch(s.Addr(0) + ":8123")
		return err == nil
	})
	worker := s.Nodes[1]
	id := worker.OnlyContainer("keys_store").ID
	for _, line := range []string{"inspect -f {{.Id}} the-store", "ps -q --no-trunc --filter name=^the-store$"} {
		worker.ExpectSatl(0, id, line)
		if got := worker.Docker(strings.Fields(line)...); got != id {
			t.Errorf("docker %s: %q, want %s", line, got, id)
		}
	}
	for _, line := range []string{"exec the-store true", "logs the-store"} {
		worker.ExpectSatl(0, "", line)
		worker.Docker(strings.Fields(line)...)
	}
	worker.Docker("stop", "-t", "1", "the-store")
	worker.ExpectSatl(0, "", "start the-store")
	d.ExpectSatl(0, "mac_address, security_opt", "status keys_web")
	d.ExpectSatl(0, "Would leave service keys_web as it is", compose+" up --dry-run")

	harness.WriteFile(t, file, strings.Replace(keysProject, "shm_size: 128mb", "pid: host", 1))
	d.ExpectSatl(0, "keys_web gets more access to its host than before: pid host\n", compose+" up --dry-run")

	harness.WriteFile(t, file, strings.Replace(keysProject, "store:shelf", "stoer:shelf", 1))
	d.ExpectSatl(1, "nothing was deployed", compose+" up")

	harness.WriteFile(t, file, strings.Replace(keysProject, "shm_size: 128mb", "volumes: ['./docker.sock:/var/run/docker.sock']", 1))
	d.ExpectSatl(1, "satld's socket", compose+" up --wait-timeout 2m")
	d.ExpectSatl(0, "", compose+" down")
	harness.Eventually(t, time.Minute, "the worker removes the network", func() bool {
		return !strings.Contains(s.Nodes[1].Docker("network", "ls"), "keys_back")
	})
}

const guardedProject = `services:
  db:
    image: app:1
    entrypoint: [/app]
    networks: [back]
    volumes: ["data:/data"]
    security_opt: [no-new-privileges, "label:disable"]
    mem_limit: 1e8
    stop_grace_period: 1s
    deploy: {update_config: {monitor: 100ms}}
networks:
  back:
    internal: false
volumes:
  data:
    name: pgdata
`

// A file whose protection or data would be lost is refused before anything changes, and the advice works.
func TestFilesThatWouldLoseProtection(t *testing.T) {
	harness.LinuxOnly(t, "jails have no no-new-privileges")
	harness.Parallel(t)
	d := harness.NewSite(t, 1).Nodes[0]
	file := filepath.Join(d.Dir, "compose.yaml")
	compose := "compose -p shop -f " + file
	up, stackDeploy := compose+" up", "stack deploy --detach=false -c "+file+" shop"
	edit := func(from, to string) { harness.WriteFile(t, file, strings.Replace(guardedProject, from, to, 1)) }
	objects := func() string {
		return d.Docker("service", "ls", "-q") + d.Docker("network", "ls", "-q") + d.Docker("volume", "ls", "-q") + d.Docker("ps", "-aq")
	}
	isConfined := func() {
		t.Helper()
		d.ExpectSatl(0, "NoNewPrivs:\t1", compose+" exec -T db grep NoNewPrivs /proc/1/status")
		if limit := d.OnlyContainer("shop_db").HostConfig.Memory; limit != 1e8 {
			t.Errorf("the limit of memory is %d", limit)
		}
	}
	edit("", "")
	d.ExpectSatl(0, "", stackDeploy)
	isConfined()
	d.ExpectSatl(0, "", up)
	isConfined()
	d.ExpectSatl(0, "", compose+" exec -T db touch /data/table")

	before := d.Docker("service", "inspect", "-f", "{{json .Spec}}", "shop_db") + objects()
	for _, c := range []struct{ from, to, refusal string }{
		{"name: pgdata", "name: pgdaat\n    external: true", "compose.yaml:15: nothing was deployed: volumes.data: no node has the external volume pgdaat\nDid you mean pgdata?"},
		{"name: pgdata", "name: pgdata\n    driver_opts: {type: tmpfs, device: tmpfs}", "compose.yaml:17: nothing was deployed: volumes.data.driver_opts: volume pgdata"},
		{"name: pgdata", "driver: rexray", `volume driver "rexray" is not supported`},
		{"networks: [back]", "network_mode: service:vpn", "compose.yaml:5: nothing was deployed: services.db.network_mode: "},
		{"internal: false", "internal: true", "compose.yaml:13: nothing was deployed: networks.back.internal: network shop_back exists with other settings"},
		{"internal: false", "driver_opts: {encrypted: ''}", "write 'name: shop_back-2' under the network"},
	} {
		text := strings.Replace(guardedProject, c.from, c.to, 1)
		if strings.Contains(c.to, "service:vpn") {
			text = strings.Replace(text, "\nnetworks:", "\n  vpn: {image: 'app:1', entrypoint: [/app]}\nnetworks:", 1)
		}
		harness.WriteFile(t, file, text)
		for _, command := range []string{up, up + " --dry-run", stackDeploy} {
			d.ExpectSatl(1, c.refusal, command)
		}
		_, afterLine, _ := strings.Cut(c.refusal, "nothing was deployed: ")
		d.ExpectSatl(125, afterLine, compose+" run --rm -T db true")
	}
	asDatabase := strings.NewReplacer("data:/data", "data:/var/lib/postgresql/data", "deploy: {", "deploy: {replicas: 2, ")
	harness.WriteFile(t, file, asDatabase.Replace(guardedProject))
	for _, command := range []string{up, up + " --dry-run", stackDeploy} {
		d.ExpectSatl(1, "services.db.volumes: 2 replicas of service shop_db could write the same database", command)
	}
	if after := d.Docker("service", "inspect", "-f", "{{json .Spec}}", "shop_db") + objects(); after != before {
		t.Errorf("the refused files have changed\n%s\ninto\n%s", before, after)
	}

	edit("internal: false", "internal: true\n    name: shop_back-2\n    enable_ipv6: true\n    ipam: {config: [{subnet: 10.213.0.0/24, aux_addresses: {nas: 10.213.0.9}}]}")
	d.ExpectSatl(0, "Creating network shop_back-2", up)
	d.ExpectSatl(0, "", compose+" exec -T db ls /data/table")
	if out, code := d.Satl(strings.Fields(up)...); code != 0 || strings.Contains(out, "network") {
		t.Errorf("the same file again: exit code %d: %s", code, out)
	}
	d.ExpectSatl(0, "", compose+" down")
}
