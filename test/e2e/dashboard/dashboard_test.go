// SPDX-License-Identifier: BSD-2-Clause

package dashboard

import (
	"bufio"
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"satld/test/browser"
	"satld/test/e2e/internal/harness"
	"satld/test/testutil"
)

// tab is a page in Chromium.
type tab struct {
	t   *testing.T
	ctx context.Context
}

// openTab starts Chromium until the test ends.
func openTab(t *testing.T) tab {
	t.Helper()
	ctx, stop, err := browser.Open(context.WithoutCancel(t.Context())) // stop ends it in order
	if err != nil {
		t.Skipf("SKIPPED: %v (on Debian, make test-long installs it)", err)
	}
	t.Cleanup(stop)
	return tab{t, ctx}
}

func (b tab) do(steps ...chromedp.Action[chromedp.Void]) {
	b.t.Helper()
	if err := chromedp.Do(b.ctx, steps...); err != nil {
		b.t.Fatal(err)
	}
}

// await waits until a JavaScript expression is true. text is what the page shows.
func (b tab) await(what, expression string) {
	b.t.Helper()
	var shown string
	defer func() {
		if b.t.Failed() {
			b.t.Logf("the page shows:\n%s", shown)
		}
	}()
	harness.Eventually(b.t, 20*time.Second, what, func() bool {
		got, err := chromedp.Run(b.ctx, chromedp.Evaluate[struct {
			OK   bool
			Text string
		}](`(text => ({text, ok: !!(`+expression+`)}))(document.body.innerText)`))
		if shown = got.Text; err != nil { // also while the next page loads
			shown = err.Error()
		}
		return got.OK
	})
}

// tap touches the middle of an element with a finger.
func (b tab) tap(selector string) {
	b.t.Helper()
	point, err := chromedp.Run(b.ctx, chromedp.Evaluate[input.TouchPoint](fmt.Sprintf(`(element => {
		element.scrollIntoView({block: "center"})
		const box = element.getBoundingClientRect()
		return {x: box.x + box.width / 2, y: box.y + box.height / 2}
	})(document.querySelector(%q))`, selector)))
	if err != nil {
		b.t.Fatal(err)
	}
	for _, event := range []input.DispatchTouchEventParams{
		{Type: "touchStart", TouchPoints: []*input.TouchPoint{&point}}, {Type: "touchEnd", TouchPoints: []*input.TouchPoint{}},
	} {
		if _, err := chromedp.Call(b.ctx, input.DispatchTouchEvent, event); err != nil {
			b.t.Fatal(err)
		}
	}
}

var pictures = flag.String("pictures", "", "save screenshots in this `directory`")

// screenshot saves what the tab shows, if the flag -pictures asks for that.
func (b tab) screenshot(name string) {
	b.t.Helper()
	if *pictures == "" {
		return
	}
	picture, err := chromedp.Run(b.ctx, chromedp.CaptureScreenshot())
	if err != nil {
		b.t.Fatal(err)
	}
	harness.WriteFile(b.t, filepath.Join(*pictures, name+".png"), string(picture))
}

// satlDashboard runs `satl dashboard` until the test ends, and returns its address.
func satlDashboard(d *harness.Daemon, args ...string) string {
	d.T.Helper()
	cmd := exec.CommandContext(d.T.Context(), filepath.Join(harness.Bin, "satl"), append([]string{"-H", "unix://" + d.Sock, "dashboard"}, args...)...)
	cmd.Env = append(os.Environ(), "TZ=Asia/Tokyo") // the daemon has another zone
	var stderr testutil.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.StdoutPipe()
	if err != nil {
		d.T.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		d.T.Fatal(err)
	}
	d.T.Cleanup(func() { cmd.Wait() })
	address, err := bufio.NewReader(out).ReadString('\n')
	if err != nil {
		d.T.Fatalf("satl dashboard printed no address: %v\n%s", err, stderr.String())
	}
	return strings.TrimSpace(address)
}

func TestDashboardInChromium(t *testing.T) {
	harness.Parallel(t)
	b := openTab(t)

	const hostile = `"><img/src=x/onerror=document.body.remove()><b/id=injected>`
	const staysText = `!document.querySelector("main img, #injected")`
	addr := fmt.Sprintf("127.0.0.1:%d", 30002+harness.ProcessOffset()*10)
	d := harness.Loaded(t, "--dashboard-addr", addr, "--node-name", "node"+hostile)
	checkShownStates(d, b, "http://"+addr+"/")
	secret := filepath.Join(t.TempDir(), "secret")
	harness.WriteFile(t, secret, "hunter2-of-a-file\n")
	d.Docker("secret", "create", "key", secret)
	d.Docker("service", "create", "-q", "-d", "--no-resolve-image", "--name", "web", "--secret", "key", "--label", "com.docker.stack.namespace=stack"+hostile,
		"--env", "TOKEN=hunter2hunter2", "--container-label", "satl.health.action=unroute", "--stop-grace-period", "0s",
		"--health-cmd", `test ! -e /tmp/bad || { echo 'probe`+hostile+`' $TOKEN $(cat /run/secrets/key); exit 1; }`, "--health-interval", "500ms", "--health-timeout", "20s",
		"--health-retries", "1", "app:1", "sh", "-c", "echo from-the-log; exec sleep 1000")
	d.Docker("service", "create", "-q", "-d", "--no-resolve-image", "--name", "spare", "--replicas", "0", "app:1")

	b.do(chromedp.Navigate("http://" + addr + "/"))
	b.await("all is healthy", `text.includes("1 of 1 service healthy") && (window.notReloaded = true)`)
	b.do(chromedp.KeyEvent("/" + kb.Backspace + "web")) // unlike a keyboard, chromedp also types the shortcut
	b.await("the filter hides the other service", `text.includes("web") && !text.includes("spare")`)
	b.do(chromedp.KeyEvent(strings.Repeat(kb.Tab, 5))) // past the periods
	b.await("the link has the focus", `(window.link = document.activeElement).href.endsWith("name=web")`)

	d.Docker("exec", "web.1", "touch", "/tmp/bad")
	b.await("the page shows the failure", `text.includes("0 of 1 service healthy") && text.includes("its probe fails")`)
	b.await("the page, its filter and its focus have stayed", `window.notReloaded && !text.includes("spare") && document.activeElement === window.link`)
	b.await("names stay text", fmt.Sprintf(`text.includes(%q) && text.includes(%q) && %s`, "stack"+hostile, "node"+hostile, staysText))

	b.do(chromedp.KeyEvent(kb.Enter))
	b.await("the service's page has its history", `document.querySelector(".strip rect.down") && document.querySelector(".line :is(.deploy, .unfinished, .failed) title")`)
	b.await("a task is opened and the cause selected", `document.querySelector("#tasks details").open = true,
		getSelection().selectAllChildren(document.querySelector(".cause")), window.newest = document.querySelector(".probe")`)
	b.await("another probe arrives", `document.querySelector(".probe") !== window.newest`)
	b.await("both have stayed", `document.querySelector("#tasks details").open && String(getSelection()).includes("its probe fails")`)
	b.await("there is no text of the task", `!/hunter2|masked|from-the-log/.test(document.body.innerHTML) && `+staysText)

	b.await("a hidden tab sends no request", `window.hiding ??= (async () => {
		const realFetch = fetch
		Object.defineProperty(document, "hidden", {value: true, configurable: true})
		window.fetch = (...args) => (window.polled = true, realFetch(...args))
		await new Promise((done) => setTimeout(done, 1100)) // after the page's own timer
		window.quiet = !window.polled && document.title.includes("paused")
		delete document.hidden
	})(), window.quiet`)

	d.Cmd.Process.Signal(syscall.SIGSTOP)
	defer d.Cmd.Process.Signal(syscall.SIGCONT)
	b.await("a daemon that hangs makes the page stale", `/Stale\. Last updated \d+ s ago/.test(text)`)
	d.Cmd.Process.Signal(syscall.SIGCONT)
	b.await("the page is live again", `!text.includes("Stale")`)

	address := satlDashboard(d)
	b.do(chromedp.Navigate(address + "service?name=web"))
	b.await("satl dashboard shows the output without the variable and the secret",
		fmt.Sprintf(`text.includes(%q) && text.includes("from-the-log") && !/hunter2/.test(document.body.innerHTML) && %s`, "probe"+hostile+" [masked] [masked]", staysText))
	b.await("the page is live", `text.includes("live") && !text.includes("Stale")`)
	b.do(chromedp.Navigate(address + "../"))
	b.await("there is nothing without the token", `text.startsWith("open the whole address")`)

	password := filepath.Join(t.TempDir(), "password")
	if err := os.WriteFile(password, []byte("sesame\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	b.do(chromedp.Navigate(strings.Replace(satlDashboard(d, "--password-file", password), "//", "//me:sesame@", 1)))
	b.await("satl dashboard shows the log with a password", `text.includes("from-the-log") && text.includes("[masked]")`)
	d.Term()
	b.await("the page says why it is stale", `/Stale.*Cannot connect to satld/.test(text) && text.includes("0 of 1 service healthy")`)
}
