// SPDX-License-Identifier: BSD-2-Clause

package dashboard

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/chromedp/chromedp"

	"satld/test/e2e/internal/harness"
)

// checkShownStates checks that the CLI and the dashboard at url show held canaries, a failing readiness
// probe and the outage of a required service. It removes its services.
func checkShownStates(d *harness.Daemon, b tab, url string) {
	create := func(name string, flags ...string) {
		args := slices.Concat([]string{"service", "create", "-q", "--no-resolve-image", "--name", name, "--stop-grace-period", "1s", "--update-monitor", "1ms",
			"--health-interval", "300ms", "--health-timeout", "20s", "--health-retries", "1", "--health-start-period", "1m", "--health-start-interval", "300ms"}, flags, []string{"app:1", "/app"})
		if out, code := d.Satl(args...); code != 0 {
			d.T.Fatalf("create %s: exit %d\n%s", name, code, out)
		}
	}
	prints := func(code int, command string, texts ...string) {
		d.T.Helper()
		var out string
		defer func() {
			if d.T.Failed() {
				d.T.Logf("satl %s:\n%s", command, out)
			}
		}()
		harness.Eventually(d.T, 30*time.Second, fmt.Sprintf("satl %s prints %q and exits with %d", command, texts, code), func() bool {
			var got int
			out, got = d.Satl(strings.Fields(command)...)
			return got == code && !slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(out, text) })
		})
	}
	shows := func(page, expression string) {
		d.T.Helper()
		b.do(chromedp.Navigate(url + page))
		b.await("the page "+page+" has "+expression, expression)
	}
	create("db", "--health-tcp=80", "--container-label=satl.ready.http=/health", "--container-label=satl.ready.http.port=80",
		"--container-label=satl.ready.interval=300ms", "--container-label=satl.ready.timeout=20s", "--container-label=satl.ready.return-after=10000")
	create("api", "--health-cmd=/app -probe http://db/", "--label=satl.health.requires=db")
	create("shop", "--health-tcp=80", "--update-canaries=all", "--update-canary-traffic=none", "--stop-command=sync", "--label=satl.restart.max-delay=1m")

	d.Docker("service", "update", "-d", "--no-resolve-image", "--env-add", "V=2", "shop")
	prints(0, "status shop", "shop: updating", "1/1 serving", "1 canary without traffic healthy for", "satl service promote shop")
	prints(0, "health shop", "1 of 1 task serving", "shop.1 (canary)", "stands by")
	prints(0, "health explain shop", `"sync"]`, "5s, doubling up to 1m0s", "one per slot, without traffic")
	prints(0, "health explain db", "Liveness probe", "Readiness probe", "after 10000 passes")
	prints(0, "health explain api", "db: while one is down")
	shows("service?name=shop", `document.querySelector(".tag") && text.includes("standing by")`)

	d.Docker("exec", "db.1", "touch", "/tmp/bad")
	const unready = "not ready: its readiness probe gets HTTP 503"
	prints(1, "status api", "requires db, which has no serving task", "db is down: "+unready)
	prints(1, "status", "db is down: "+unready)
	prints(1, "health db", "readiness", "cause: "+unready)
	shows("service?name=api", `document.querySelector('#diagnosis a[href$="name=db"]')`)
	shows("service?name=db", `text.includes("liveness") && document.querySelector(".probes .down")`)
	shows("", `text.includes("requires db") && text.includes("promote shop")`)
	d.Docker("exec", "db.1", "rm", "/tmp/bad")
	prints(1, "health db", "/10000 passes", "its readiness probe passes again")

	d.Docker("service", "rm", "db", "api", "shop")
}
