// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
)

// The links of a site and the commands of its image behave alike on both systems. Other tests rely on that.
func TestSiteAndImage(t *testing.T) {
	harness.Parallel(t)
	s := harness.NewSite(t, 1)
	d := s.Nodes[0]
	d.Docker("run", "-d", "--name", "web", "--hostname", "shop", "-p", "8080:80", "app:1")
	answers := func() bool {
		body, _ := s.Fetch(s.Addr(0) + ":8080")
		return body == "shop"
	}
	harness.Eventually(t, time.Minute, "the port answers", answers)
	if _, name := keepAlive(t, s.ContainerNS(d.PidOf("web")), "127.0.0.1:80"); name != "shop" {
		t.Errorf("the container's loopback answers %q", name)
	}

	const script = `echo hello >f; chmod 640 f; chown web f; busybox stat -c '%a %u %s' f; stat -c %a /tmp
		usleep 1; sha256sum f | cut -c 1-8; setsid echo alone; httpd -p 81; wget -qO- 127.0.0.1:81/f
		nslookup -type=a web | grep -c ^Name:; ping -c 1 -W 5 127.0.0.1 >/dev/null`
	if got, want := d.Docker("exec", "web", "sh", "-ec", script), "640 1000 6\n1777\n5891b5b5\nalone\nhello\n1"; got != want {
		t.Errorf("the commands print %q, want %q", got, want)
	}

	s.Cut(0, true)
	if answers() {
		t.Error("the port answers without a link")
	}
	s.Cut(0, false)
	harness.Eventually(t, time.Minute, "the port answers again", answers)
}
