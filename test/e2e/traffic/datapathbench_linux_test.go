// SPDX-License-Identifier: BSD-2-Clause

// Only on Linux: a measurement with wrk, tc(8) and traffic between nodes.

package traffic

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"testing"
	"text/tabwriter"
	"time"

	"satld/internal/util/loop"
	"satld/test/e2e/internal/harness"
)

var (
	datapath        = flag.Bool("datapath", false, "also run the tests TestDataPath*, which write their figures to stderr")
	datapathUpdates = flag.Int("datapath-updates", 10, "the number of updates in TestDataPathUpdates")
	loadProgram     = flag.String("load", "", "path of bench/load for TestDataPathUpdates")
	wrkProgram      = flag.String("wrk", "", "path of wrk for TestDataPathRates")
)

const (
	rateRounds = 5
	rateTime   = "2s"
	updateRate = 2000 // new connections a second
)

const quietNginx = `daemon off; pid /tmp/pid; events { worker_connections 4096; }
http { access_log off; keepalive_requests 1000000; server { listen 80 backlog=4096; return 200 "ok"; } }`

// nginxSite returns a cluster with two tasks of nginx.
func nginxSite(t *testing.T, nodes int, flags ...string) *harness.FrontedSite {
	if !*datapath {
		t.Skip("needs -datapath")
	}
	f := &harness.FrontedSite{Site: harness.NewSite(t, nodes), Service: "web"}
	formCluster(f.Site)
	image, err := harness.NginxImage()
	must(t, err)
	for _, d := range f.Nodes {
		d.Docker("load", "-i", image)
	}
	f.Nodes[0].CreateFromText("config", "nginx.conf", quietNginx)
	args := []string{
		"service", "create", "-q", "-d", "--no-resolve-image", "--name=web", "--replicas=2", fmt.Sprintf("-p=%d:80", webPort),
		"--config=nginx.conf", harness.ProbePath, "--health-start-period=1m", "--health-start-interval=500ms",
	}
	f.Nodes[0].Docker(slices.Concat(args, flags, []string{"nginx:e2e", "nginx", "-e", "stderr", "-c", "/nginx.conf"})...)
	return f
}

// TestDataPathRates drives nginx at full rate through a published port, the forwarder and HAProxy, in turns.
func TestDataPathRates(t *testing.T) {
	f := nginxSite(t, 1, "--network=front")
	f.AddAddr6(f.NodeNS(0), nodeAddr6)
	f.AddAddr6(f.ClientNS(), clientAddr6)
	paths := []struct{ name, addr string }{
		{"HAProxy", publishedAddr(f, webPort+1)},
		{"published port", publishedAddr(f, webPort)},
		{"HAProxy, IPv6", fmt.Sprintf("[%s]:%d", nodeAddr6, webPort+1)},
		{"forwarder, IPv6", fmt.Sprintf("[%s]:%d", nodeAddr6, webPort)},
	}
	config := fmt.Sprintf("%slisten web\n mode tcp\n bind %s\n bind %s\n", haproxyDefaults, paths[0].addr, paths[2].addr)
	for _, task := range awaitTasks(f, 2) {
		config += fmt.Sprintf(" server %s %s\n", task.ID, locate(f, task).addr)
	}
	startHAProxy(f.Site, f.NodeNS(0), config)
	for _, p := range paths {
		harness.Eventually(t, time.Minute, p.name+" serves", func() bool { _, err := f.Fetch(p.addr); return err == nil })
	}
	table := tabwriter.NewWriter(os.Stderr, 0, 0, 2, ' ', 0)
	fmt.Fprintf(table, "connections\tpath\trequests a second: median of %d (range)\tof HAProxy's\n", rateRounds)
	for _, connection := range []string{"keep-alive", "close"} {
		rates := make([][]float64, len(paths))
		for round := range rateRounds {
			measuring("the rates with Connection: %s (%d of %d)", connection, round+1, rateRounds)
			for i, p := range paths {
				rates[i] = append(rates[i], fullRate(f.Site, p.addr, connection))
			}
		}
		for i, p := range paths {
			slices.Sort(rates[i])
			median, peer := rates[i][rateRounds/2], rates[i-i%2][rateRounds/2]
			fmt.Fprintf(table, "%s\t%s\t%.0f (%.0f to %.0f)\t%.2f\n", connection, p.name, median, rates[i][0], rates[i][rateRounds-1], median/peer)
		}
	}
	must(t, table.Flush())
}

var (
	wrkRate   = regexp.MustCompile(`Requests/sec: *([\d.]+)`)
	wrkErrors = regexp.MustCompile(`Socket errors|Non-2xx`)
)

// fullRate returns how many requests a second wrk gets answered over 50 connections.
func fullRate(s *harness.Site, addr, connection string) float64 {
	out, err := exec.Command("nsenter", "--net="+harness.NetnsDir+s.ClientNS(), "--", required(s, "wrk", *wrkProgram),
		"-t1", "-c50", "-d"+rateTime, "-H", "Connection: "+connection, "http://"+addr+"/").CombinedOutput()
	found := wrkRate.FindSubmatch(out)
	if err != nil || found == nil || wrkErrors.Match(out) {
		s.T.Fatalf("wrk: %v\n%s", err, out)
	}
	rate, err := strconv.ParseFloat(string(found[1]), 64)
	must(s.T, err)
	return rate
}

// TestDataPathUpdates updates a service on two nodes, while a client opens connections so fast that it reuses its ports.
func TestDataPathUpdates(t *testing.T) {
	f := nginxSite(t, 2, "--update-order=start-first", "--update-monitor=2s")
	awaitTasks(f, 2)
	// A port comes round again within a task's drain.
	f.IP("netns", "exec", f.ClientNS(), "sh", "-ec", "cd /proc/sys/net/ipv4; echo 40000 52000 >ip_local_port_range; echo 1 >tcp_tw_reuse")
	defer delayPackets(f.Site, 1)()
	// Entering the client's namespace for each connection would be too slow, so the load has its own process.
	var report bytes.Buffer
	load := exec.Command("nsenter", "--net="+harness.NetnsDir+f.ClientNS(), "--", required(f.Site, "load", *loadProgram),
		"-addr", publishedAddr(f, webPort), "-rate", strconv.Itoa(updateRate), "-timeout", "5s")
	load.Stdout, load.Stderr = &report, &report
	must(t, harness.StartTied(load))
	for i := range *datapathUpdates {
		measuring("an update under load (%d of %d)", i+1, *datapathUpdates)
		f.Nodes[0].Docker("service", "update", "-q", "-d", "--no-resolve-image", "--force", "web")
		f.Nodes[0].AwaitUpdate(5*time.Minute, "web", "completed")
		awaitTasks(f, 2)
	}
	must(t, load.Process.Signal(os.Interrupt))
	if err := load.Wait(); err != nil {
		t.Errorf("requests have failed: %v", err)
	}
	fmt.Fprintf(os.Stderr, "\n%d start-first updates on two nodes, at %d new connections a second: %s", *datapathUpdates, updateRate, &report)
}

// delayPackets throttles a node's link in short bursts, so that handshakes are under way at any moment. Not every kernel has netem.
func delayPackets(s *harness.Site, node int) (stop func()) {
	ctx, cancel := context.WithCancel(s.T.Context())
	throttle := func(rate string, lasts time.Duration) bool {
		out, err := exec.Command("tc", "-n", s.NodeNS(node), "qdisc", "replace", "dev", "eth0", "root", "tbf", "rate", rate, "burst", "3k", "limit", "10m").CombinedOutput()
		if err != nil {
			s.T.Errorf("tc: %v: %s", err, out)
		}
		return err == nil && loop.Sleep(ctx, lasts)
	}
	ended := loop.Go(func() {
		for goOn := true; goOn; {
			goOn = throttle("1mbit", 60*time.Millisecond) && throttle("1gbit", 10*time.Millisecond)
		}
	})
	return func() {
		cancel()
		<-ended
	}
}
