// SPDX-License-Identifier: BSD-2-Clause

package volumes

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"satld/test/e2e/internal/harness"
)

var printedCommand = regexp.MustCompile("`satl ([^`]+)`")

// deployAndFollow deploys a project. If warning is not "", the deploy must print it, and the commands in its line are run.
func deployAndFollow(d *harness.Daemon, up, warning string) {
	d.T.Helper()
	out, code := d.Satl(strings.Fields(up)...)
	_, advice, warned := strings.Cut(out, warning)
	if code != 0 || !warned || warning == "" && strings.Contains(out, "earlier") {
		d.T.Fatalf("satl %s: exit code %d, want 0 and the warning %q:\n%s", up, code, warning, out)
	}
	if warning == "" {
		return
	}
	advice, _, _ = strings.Cut(advice, "\n")
	for _, command := range printedCommand.FindAllStringSubmatch(advice, -1) {
		d.ExpectSatl(0, "", command[1])
	}
}

func TestReplacedBindMountIsNamed(t *testing.T) {
	harness.Parallel(t)
	s, dir := harness.NewSite(t, 2), filepath.Join(t.TempDir(), "shop")
	s.Join(1, "worker")
	d, file := s.Nodes[0], dir+"/Caddyfile"
	compose := writeProject(t, dir, `services:
  near:
    <<: *app
    volumes: ["./site:/site:ro"]
    deploy: {placement: {constraints: [node.role==manager]}, update_config: {monitor: 100ms}}
  far:
    <<: *app
    volumes: ["./Caddyfile:/etc/Caddyfile:ro"]
    deploy: {placement: {constraints: [node.role==worker]}, update_config: {monitor: 100ms}}
`)
	replace := func(text string) {
		harness.WriteFile(t, file+".new", text)
		must(t, os.Rename(file+".new", file))
	}
	must(t, os.Mkdir(dir+"/site", 0o755))
	replace("one")
	deployAndFollow(d, compose+"up", "")
	harness.WriteFile(t, dir+"/site/page", "a task sees this at once")
	deployAndFollow(d, compose+"up", "")

	replace("two")
	d.ExpectSatl(0, file+" on node ", compose+"up --dry-run")
	deployAndFollow(d, compose+"up", file+" on node ")
	s.Nodes[1].ExpectSatl(0, "two", "exec shop_far cat /etc/Caddyfile")
	deployAndFollow(d, compose+"up", "")

	must(t, os.Rename(dir+"/site", dir+"/site.old"))
	must(t, os.Mkdir(dir+"/site", 0o755))
	d.ExpectSatl(0, dir+"/site on node ", compose+"up")
	deployAndFollow(d, compose+"up --force-recreate", "")
}

func TestNewFilesUnderAVolumeAreNamed(t *testing.T) {
	harness.Parallel(t)
	d, dir := harness.NewSite(t, 1).Nodes[0], filepath.Join(t.TempDir(), "shop")
	compose := writeProject(t, dir, `volumes: {static: }
services: {web: {<<: *app, image: web, build: ., volumes: ["static:/srv/static"]}}
`)
	build := func(code, style, warning string) {
		t.Helper()
		harness.WriteFile(t, dir+"/Dockerfile", "FROM app:1\nWORKDIR /srv\nRUN mkdir static && echo "+code+" >code && echo "+style+" >static/site.css\n")
		deployAndFollow(d, compose+"up --build", warning)
	}
	build("1", "red", "")
	d.ExpectSatl(0, "", "exec shop_web touch static/upload")
	build("2", "red", "")
	build("2", "tan", "the new /srv/static/site.css of its image, because volume shop_static")
	d.ExpectSatl(0, "tan", "exec shop_web cat static/site.css static/upload")
}
