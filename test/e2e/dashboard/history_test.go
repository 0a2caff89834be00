// SPDX-License-Identifier: BSD-2-Clause

package dashboard

import (
	"path/filepath"
	"testing"

	"github.com/chromedp/chromedp"

	"satld/test/e2e/internal/harness"
)

const shop = `services:
  web:
    image: app:1
    entrypoint: [sleep, "1000"]
    restart: always
    stop_grace_period: 0s
    healthcheck: {test: [CMD, test, "!", -e, /tmp/bad], interval: 300ms, timeout: 20s, retries: 1}
    deploy: {update_config: {monitor: 100ms}}
  backup:
    image: app:1
    entrypoint: [sleep, "1000"]
    stop_grace_period: 0s
    deploy: {mode: replicated-job, labels: {satl.schedule: "@every 24h"}}
`

func TestHistoryInChromium(t *testing.T) {
	harness.Parallel(t)
	b := openTab(t)
	d := harness.Loaded(t)
	file := filepath.Join(t.TempDir(), "compose.yaml")
	harness.WriteFile(t, file, shop)
	compose := func(command string) { d.ExpectSatl(0, "", "compose -p shop -f "+file+" "+command) }
	compose("up")
	address := satlDashboard(d)
	b.do(chromedp.EmulateViewport(1280, 1600), chromedp.Navigate(address))
	b.shows("shop_web", `share == "100 %"`)

	d.Docker("service", "update", "-d", "--no-resolve-image", "--force", "shop_backup")
	b.await("a run is counted apart", `/1 of 1 service healthy\s+1 healthy\s+1 job running/.test(text) && !document.querySelector("#rollouts")`)

	d.MakeUnhealthy("shop_web.1")
	const hasOutage = `words.includes("healthy 1/1") && row.querySelector(".line .down") && /% down \d/.test(share)`
	b.shows("shop_web", hasOutage)
	compose("down")
	b.await("the project is gone", `text.includes("No services")`)
	compose("up")
	b.shows("shop_web", hasOutage+` && row.querySelector(".line").ariaLabel.includes("idle")`)

	d.Docker("service", "create", "-q", "-d", "--no-resolve-image", "--name", "broken", "--restart-condition", "none", "app:1", "false")
	b.shows("broken", `row.querySelector(".line .failed") && !row.querySelector(".line :is(.deploy, .unfinished)")`)
	b.screenshot("failed-deploy")

	b.do(chromedp.Navigate(address + "service?name=shop_web"))
	b.await("the outage and both deploys have their times", `/down [\w ]+\s+\w+ \d+ [\d:]+ /.test(text) && text.match(/deploy \(revision 1, completed\)/g)?.length == 2`)
	b.await("the last hour has the failed probe", `/\d+ probes? failed/.test(text)`)
	b.await("all times are in the zone of the client", `text.includes("JST") && !document.body.innerHTML.includes("UTC")`)
	b.screenshot("history")
}

func TestLostLeaderInChromium(t *testing.T) {
	harness.Parallel(t)
	b := openTab(t)
	s := harness.NewSite(t, 1, "--node-name", "first")
	s.AddNode("--node-name", "second")
	s.Join(1, "manager")
	b.do(chromedp.Navigate(satlDashboard(s.Nodes[0])))
	b.await("both managers are green", `document.querySelectorAll("#nodes .healthy").length == 2`)
	s.Nodes[1].Term()
	defer s.Nodes[1].Start()
	b.await("the stopped one is not", `text.includes("no leader") && document.querySelectorAll("#nodes .healthy").length == 1`)
}
