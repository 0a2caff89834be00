// SPDX-License-Identifier: BSD-2-Clause

package dashboard

import (
	"fmt"
	"slices"
	"testing"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"satld/test/e2e/internal/harness"
)

// shows waits until a JavaScript expression about a service's row is true. It can use row, its words, and share.
func (b tab) shows(service, expression string) {
	b.t.Helper()
	b.await(service+" has "+expression, fmt.Sprintf(`(row => row && ((words, share) => %s)(
		row.querySelector(".name").textContent, row.querySelector(".share").textContent.trim()
	))(document.querySelector('.service[href$="name=%s"]'))`, expression, service))
}

func TestAvailabilityInChromium(t *testing.T) {
	harness.Parallel(t)
	b := openTab(t)
	d := harness.Loaded(t)
	create := func(name string, args ...string) {
		d.Docker(slices.Concat([]string{"service", "create", "-q", "-d", "--no-resolve-image", "--name", name, "--stop-grace-period", "0s"}, args)...)
	}
	port := d.Port(0)
	create("web", "--publish", fmt.Sprint(port, ":80"), "--update-order", "start-first", "--update-monitor", "1ms", "app:1", "/app")
	create("db", "--restart-delay", "1s", "app:1", "sleep", "1000")
	create("single", "--health-cmd", `test -z "$V"`, "--health-interval", "300ms", "--health-timeout", "20s",
		"--health-start-period", "10m", "--health-start-interval", "300ms", "app:1", "sleep", "1000")
	create("spare", "app:1", "sleep", "1000")
	create("migrate", "--restart-condition", "none", "app:1", "true")
	create("backup", "--mode", "replicated-job", "app:1", "true")

	b.do(chromedp.Navigate(satlDashboard(d)))
	for _, name := range []string{"web", "db", "single", "spare"} {
		b.shows(name, `words.includes("healthy 1/1") && share == "100 %" && row.querySelector(".unknown + .up")`)
	}
	b.shows("web", fmt.Sprintf(`words.includes("*:%d->80/tcp")`, port))
	for _, name := range []string{"migrate", "backup"} {
		b.shows(name, `words.trim().endsWith("finished") && share == ""`)
	}

	d.Docker("service", "update", "-q", "--no-resolve-image", "--env-add", "V=2", "web")
	d.Docker("service", "scale", "-d", "spare=0")
	d.Docker("kill", "db.1")
	b.shows("db", `words.includes("healthy 1/1") && row.querySelector(".line .down") && /^\d\d?\.\d\d % down \d+ s$/.test(share)`)
	b.shows("web", `[...row.querySelectorAll(".deploy")].some((mark) => mark.textContent.includes("revision 2, completed")) && share == "100 %"`)
	b.shows("spare", `words.trim().endsWith("stopped") && row.querySelector(".line").ariaLabel.includes("idle") && share == "100 %"`)
	b.await("only the crash is an incident", `document.querySelectorAll("#incidents tbody tr").length == 1 &&
		document.querySelector("#incidents").textContent.includes("db crashed")`)
	b.await("idle services are counted apart", `/3 of 3 services healthy\s+3 healthy\s+2 finished\s+1 stopped/.test(text)`)

	// An update without a serving task is an outage, and a restart of satld is none.
	d.Term()
	d.Start()
	d.Docker("service", "update", "-d", "--no-resolve-image", "--env-add", "V=2", "single")
	b.shows("single", `words.includes("0/1") && row.querySelector(".line .down") && /^\d\d?\.\d\d % down/.test(share)`)
	b.shows("web", `share == "100 %"`)

	create("shop_api", "--label", "com.docker.stack.namespace=shop", "--restart-delay", "1s", "app:1", "true")
	b.await("advice keeps the lines of its YAML", `/^services:\n  api:\n    \w/.test(document.querySelector("#problems .advice + pre")?.innerText)`)

	b.do(chromedp.EmulateViewport(1280, 1200))
	b.screenshot("overview")

	for _, scheme := range []string{"light", "dark"} {
		media := emulation.SetEmulatedMediaParams{Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: scheme}}}
		if _, err := chromedp.Call(b.ctx, emulation.SetEmulatedMedia, media); err != nil {
			t.Fatal(err)
		}
		b.await("each level has its own shape, and stands out from the page in the scheme "+scheme, `(bars =>
			new Set(bars.map((bar) => bar.strokeWidth)).size == 5 && new Set(bars.slice(0, 4).map((bar) => bar.stroke)).size == 4 &&
			bars.every((bar) => bar.stroke != "none" && bar.stroke != getComputedStyle(document.body).backgroundColor)
		)([...document.querySelectorAll(".legend .line:not(.mark) path")].map((path) => getComputedStyle(path)))`)
	}
	b.do(chromedp.EmulateViewport(320, 1200))
	b.await("the page fits a phone", `innerWidth == 320 && document.documentElement.scrollWidth <= 320 &&
		[...document.querySelectorAll(".service .line")].every((line) => line.getBoundingClientRect().width > 220)`)

	b.do(chromedp.KeyEvent("/"+kb.Backspace+"db"), chromedp.KeyEvent(kb.Tab))
	b.await("the first period has the focus", `document.activeElement.textContent == "1 hour"`)
	b.do(chromedp.KeyEvent(kb.Enter))
	b.await("the lines cover an hour", `text.includes("1 hour ago") && document.querySelector('.service[href$="name=db"]').focus() === undefined`)
	b.do(chromedp.KeyEvent(kb.Enter))
	b.await("the service's page keeps the period", `document.querySelector("#availability") && text.includes("1 hour ago")`)
	b.await("the outage can be read without a pointer", `/down \d+ s\s+\w+ \d+ \d\d:\d\d:\d\d/.test(text) && text.includes("revision 1, completed")`)
}
