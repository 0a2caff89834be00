// SPDX-License-Identifier: BSD-2-Clause

package health

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/sirupsen/logrus"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	testapi "google.golang.org/grpc/interop/grpc_testing"

	"satld/test/e2e/internal/harness"
	"satld/test/testcert"
	"satld/test/testutil"
)

// These are parts of TestHTTPProbes.

// mustSatl runs satl, and fails the test unless it succeeds and prints want.
func mustSatl(d *harness.Daemon, want, line string) {
	d.T.Helper()
	if out, code := d.Satl(strings.Fields(line)...); code != 0 || !strings.Contains(out, want) {
		d.T.Fatalf("satl %s: exit code %d, want %q in:\n%s", line, code, want, out)
	}
}

// awaitOutput waits until the last probe of a container or service has an output with a text.
func awaitOutput(d *harness.Daemon, name, text string) {
	d.T.Helper()
	harness.Eventually(d.T, 20*time.Second+harness.Slack(), fmt.Sprintf("the probe of %s says %q", name, text), func() bool {
		c, ok := d.FindContainer(name)
		if !ok || c.State.Health == nil || len(c.State.Health.Log) == 0 {
			return false
		}
		return strings.Contains(c.State.Health.Log[len(c.State.Health.Log)-1].Output, text)
	})
}

// nginxTLSProbes checks probes of nginx with TLS: verified by a secret, unverified, and without TLS.
func nginxTLSProbes(t *testing.T, d *harness.Daemon) {
	archive, err := harness.NginxImage()
	harness.SkipWithoutPackages(t, err)
	d.Docker("load", "-q", "-i", archive)
	ca := testcert.New(t, "ca", nil, time.Hour)
	cert, dir := testcert.New(t, "shop.test", ca, time.Hour), t.TempDir()
	for name, data := range map[string][]byte{"ca": ca.PEM, "cert": cert.PEM, "key": cert.KeyPEM, "nginx.conf": []byte(`daemon off; user www-data; events {}
		http { access_log off; gzip on; gzip_min_length 1; server { listen 443 ssl; ssl_certificate cert; ssl_certificate_key key; root /srv/www; } }`)} {
		if err := os.WriteFile(filepath.Join(dir, name), data, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	d.Docker("secret", "create", "shop-ca", filepath.Join(dir, "ca"))
	mount := fmt.Sprintf("--mount type=bind,src=%s,dst=/etc/nginx --health-interval 500ms --health-timeout 10s ", dir)
	mustSatl(d, "", "service create -d --no-resolve-image --name verified --secret shop-ca --health-https / --health-tls-ca /run/secrets/shop-ca "+
		"--health-tls-server-name shop.test --health-body answers --health-action unroute --container-label satl.health.https.header.Accept-Encoding=gzip "+
		mount+fmt.Sprintf("-p %d:443 nginx:e2e", d.Port(1)))
	for _, c := range []struct{ name, labels, output string }{
		{"unverified", "https=/ https.body-regex=It.works", "HTTP 200 OK"},
		{"misnamed", "https=/ tls.ca=/etc/nginx/ca tls.server-name=other.test", "valid for shop.test, not other.test"},
		{"plaintext", "http=/", "the port seems to expect TLS"},
	} {
		d.Docker(strings.Fields(fmt.Sprintf("run -d --name %s %s -l satl.health.port=443 -l satl.health.%s nginx:e2e",
			c.name, mount, strings.ReplaceAll(c.labels, " ", " -l satl.health.")))...)
		awaitOutput(d, c.name, c.output)
		d.Docker("rm", "-f", c.name)
	}
	task := d.AwaitHealth(20*time.Second+harness.Slack(), "verified", "healthy")
	d.Docker("exec", task.ID, "sh", "-c", "echo maintenance >/srv/www/index.html")
	awaitSatl(d, `the body lacks the text "answers" in all its 12 bytes`, "status", "verified")
	mustSatl(d, `over TLS to shop.test (verified by /run/secrets/shop-ca), 200-399 passes if the body contains "answers"`, "health explain verified")
}

// callShop calls grpcapp over a new connection, and returns its hostname.
func callShop(ctx context.Context, addr string) (string, error) {
	client, err := grpc.NewClient("passthrough:///"+addr, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithNoProxy(), grpc.WithDisableRetry())
	if err != nil {
		return "", err
	}
	defer client.Close()
	answer, err := testapi.NewTestServiceClient(client).UnaryCall(ctx, &testapi.SimpleRequest{})
	return answer.GetHostname(), err
}

// grpcappDir returns a directory with grpcapp. On a host without Go, it must be among the prebuilt programs.
func grpcappDir() (string, error) {
	if _, err := exec.LookPath("go"); err == nil {
		return testutil.Build("satld/test/e2e/grpcapp")
	}
	_, err := os.Stat(filepath.Join(harness.Bin, "grpcapp"))
	return harness.Bin, err
}

// grpcProbe checks under load that a task which says NOT_SERVING leaves traffic, and that no call fails then or in a rollout.
func grpcProbe(t *testing.T, d *harness.Daemon) {
	dir, err := grpcappDir()
	if err != nil {
		t.Fatal(err)
	}
	mustSatl(d, "", fmt.Sprintf("service create -d --no-resolve-image --name shop --replicas 2 -p %d:80 --mount type=bind,src=%s/grpcapp,dst=/grpcapp,ro "+
		"--health-grpc 80 --health-grpc-service shop --health-action unroute --health-interval 300ms --health-timeout 10s "+
		"--update-order start-first --update-parallelism 2 --update-monitor 1s --drain 2s app:1 /grpcapp", d.Port(2), dir))
	harness.Eventually(t, 30*time.Second+harness.Slack(), "two tasks serve", func() bool { return len(d.Running("shop")) == 2 })

	logrus.SetLevel(logrus.WarnLevel) // SwarmKit sends the log of grpc-go there
	var mu sync.Mutex
	var answers []string
	var load sync.WaitGroup
	loading, stop := context.WithCancel(t.Context())
	defer load.Wait()
	defer stop()
	load.Go(func() {
		for tick := time.Tick(10 * time.Millisecond); loading.Err() == nil; <-tick {
			ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
			host, err := callShop(ctx, fmt.Sprintf("127.0.0.1:%d", d.Port(2)))
			if cancel(); err != nil {
				t.Errorf("a call failed: %v", err)
			}
			mu.Lock()
			answers = append(answers, host)
			mu.Unlock()
		}
	})
	// awaitHosts waits until the last 40 answers come from n tasks, and not from the one called without.
	awaitHosts := func(n int, without string) {
		t.Helper()
		harness.Eventually(t, 30*time.Second, fmt.Sprintf("%d tasks answer", n), func() bool {
			mu.Lock()
			defer mu.Unlock()
			hosts := map[string]bool{}
			for _, host := range answers[max(0, len(answers)-40):] {
				hosts[host] = true
			}
			return len(hosts) == n && !hosts[without]
		})
	}
	awaitHosts(2, "")
	sick := d.AwaitHealth(20*time.Second, "shop.1", "healthy")
	harness.Signal(t, sick.State.Pid, syscall.SIGUSR1)
	awaitHosts(1, sick.Config.Hostname)
	awaitSatl(d, `gRPC service "shop" is NOT_SERVING`, "status", "shop")
	d.Docker("service", "update", "-d", "-q", "--env-add", "VERSION=2", "shop")
	d.AwaitUpdate(time.Minute+harness.Slack(), "shop", "completed")
	harness.Eventually(t, 30*time.Second, "the old tasks have ended", func() bool {
		return len(strings.Fields(d.Docker("ps", "-q", "--filter", "label=com.docker.swarm.service.name=shop"))) == 2
	})
	awaitHosts(2, sick.Config.Hostname)
	stop()
	load.Wait()
	t.Logf("%d calls", len(answers))
}

// awaitSatl waits until satl prints a text, whatever its exit code.
func awaitSatl(d *harness.Daemon, want string, args ...string) {
	d.T.Helper()
	harness.Eventually(d.T, 20*time.Second, fmt.Sprintf("satl %v says %q", args, want), func() bool {
		out, _ := d.Satl(args...)
		return strings.Contains(out, want)
	})
}

// inheritedProbe checks that the HEALTHCHECK of an image gates a service that asks for it.
func inheritedProbe(t *testing.T, d *harness.Daemon) {
	d.Docker("create", "--name", "base", "app:1")
	d.Docker("commit", "--change", "HEALTHCHECK --interval=300ms --start-period=1h CMD test -e /tmp/warm", "base", "checked:1")
	const create = "service create -d --no-resolve-image --stop-grace-period 1s --restart-condition none --name "
	mustSatl(d, "satl.health.inherit=true", create+fmt.Sprintf("hinted --replicas 0 -p %d:80 checked:1", d.Port(3)))
	mustSatl(d, "the image has no HEALTHCHECK", create+"orphan --health-inherit app:1")
	mustSatl(d, "", create+fmt.Sprintf("heir --health-inherit --health-timeout 9s -p %d:80 checked:1", d.Port(4)))
	d.AwaitTask(20*time.Second+harness.Slack(), "orphan", "is rejected", func(x harness.Task) bool {
		return x.Status.State == "rejected" && strings.Contains(x.Status.Err, "the image has no HEALTHCHECK")
	})
	d.AwaitTask(20*time.Second+harness.Slack(), "heir", "reports its long start", func(x harness.Task) bool {
		return x.Status.State == "starting" && strings.Contains(x.Status.Err, "may take up to 1h0m")
	})
	c := d.AwaitProbes(20*time.Second, "heir", 3)
	if hc := c.Config.Healthcheck; c.State.Health.Status != "starting" || hc.Interval != 300*time.Millisecond || hc.Timeout != 9*time.Second || hc.Retries != 2 {
		t.Errorf("%s with %+v, want starting with the image's interval, its own timeout and the retries of a published service", c.State.Health.Status, hc)
	}
	mustSatl(d, "every 300ms, timeout 9s", "health explain heir")
	d.Docker("exec", c.ID, "touch", "/tmp/warm")
	d.AwaitTask(20*time.Second, "heir", "runs", func(x harness.Task) bool { return x.Status.State == "running" && x.Status.Err == "" })
}
