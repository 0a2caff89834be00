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
    security_opt: ["no-new-privileges:true", "apparmor=mine"]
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
	d.ExpectSatl(0, "service keys_edge gets access to its host: network_mode host", compose+" up --wait-timeout 2m")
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
	d.ExpectSatl(0, "mac_address, security_opt", "status keys_web")
	d.ExpectSatl(0, "Would leave service keys_web as it is", compose+" up --dry-run")

	harness.WriteFile(t, file, strings.Replace(keysProject, "shm_size: 128mb", "pid: host", 1))
	d.ExpectSatl(0, "keys_web gets more access to its host than before: pid host\n", compose+" up --dry-run")

	harness.WriteFile(t, file, strings.Replace(keysProject, "store:shelf", "stoer:shelf", 1))
	d.ExpectSatl(1, "nothing was deployed", compose+" up")

	harness.WriteFile(t, file, strings.Replace(keysProject, "shm_size: 128mb", "volumes: ['old:/data']", 1)+"volumes: {old: {external: true}}")
	d.ExpectSatl(0, "external volume old is on no node", compose+" up --dry-run")

	harness.WriteFile(t, file, strings.Replace(keysProject, "shm_size: 128mb", "volumes: ['./docker.sock:/var/run/docker.sock']", 1))
	d.ExpectSatl(1, "satld's socket", compose+" up --wait-timeout 2m")
	d.ExpectSatl(0, "", compose+" down")
	harness.Eventually(t, time.Minute, "the worker removes the network", func() bool {
		return !strings.Contains(s.Nodes[1].Docker("network", "ls"), "keys_back")
	})
}
