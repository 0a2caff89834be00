// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"text/tabwriter"
	"time"

	"satld/test/e2e/internal/harness"
)

// protocol is a way in which h2load keeps 50 requests under way.
type protocol struct {
	name  string
	tls   bool
	flags []string
}

var protocols = []protocol{
	{"HTTP/1.1", false, []string{"--h1", "--clients=50"}},
	{"HTTP/1.1, TLS", true, []string{"--h1", "--clients=50"}},
	{"HTTP/2, TLS", true, []string{"--clients=10", "--max-concurrent-streams=5"}},
}

// rateSample is the result of one round for one proxy.
type rateSample struct {
	rate      float64 // requests a second
	p99       float64 // in ms
	cpu       float64 // of the proxy for one request, in µs
	resident  float64 // in MiB, at the end of the round
	anonymous float64 // the part of that which is not a mapped file
}

// compareRates drives each proxy at full rate, in turns. A second node has the gateway with many routes.
func compareRates(t *testing.T) {
	n, crowded := newBenchNode(t), newBenchNode(t)
	if pids := n.gatewayPIDs(); len(pids) > 0 {
		t.Errorf("a node without routes runs the gateways %v", pids)
	}
	n.deployNginx(0)
	crowded.deployNginx(1000)
	upstreams := addrsOf(n.webTasks())
	fast := n.startTraefik("Traefik, fastProxy", 8040, upstreams, "--experimental.fastproxy")
	fast.awaitServing(benchHost)
	many := crowded.gateway("gateway, 1,000 routes")
	for _, host := range otherHosts(1000) {
		many.awaitServing(host)
	}
	proxies := slices.Concat([]*benchProxy{n.gateway("gateway"), many}, n.startPeers(upstreams), []*benchProxy{fast})

	table := tabwriter.NewWriter(os.Stderr, 0, 0, 2, ' ', 0)
	fmt.Fprintf(table, "\nprotocol\tproxy\trequests a second: median of %d (range)\tthe gateway's, as a multiple\tp99\tCPU time of a request\tas a multiple of the gateway's\tresident (without files)\n", *gatewayRounds)
	for _, with := range protocols {
		measuring("the rates with %s", with.name)
		samples := make([][]rateSample, len(proxies))
		for range *gatewayRounds {
			for i, p := range proxies {
				samples[i] = append(samples[i], p.drive(with))
			}
		}
		ours, _, _ := medians(samples[0])
		for i, p := range proxies {
			m, lowest, highest := medians(samples[i])
			fmt.Fprintf(table, "%s\t%s\t%.0f (%.0f to %.0f)\t%.2f\t%.1f ms\t%.0f µs\t%.2f\t%.0f (%.0f) MiB\n",
				with.name, p.name, m.rate, lowest, highest, ours.rate/m.rate, m.p99, m.cpu, m.cpu/ours.cpu, m.resident, m.anonymous)
		}
	}
	must(t, table.Flush())
	fmt.Fprintln(os.Stderr, "target: 1.2 times the requests of Caddy and of Traefik; goal: 2 times")

	must(t, n.compose("down"))
	harness.Eventually(t, time.Minute, "the gateway ends with the last route", func() bool { return len(n.gatewayPIDs()) == 0 })
	fmt.Fprintln(os.Stderr, "no gateway process runs after the last route is gone")
}

// otherHosts returns the hosts that fill a node up to so many routes, beside the two that are measured.
func otherHosts(routes int) (hosts []string) {
	for i := 2; i < routes; i++ {
		hosts = append(hosts, fmt.Sprintf("site%d.test", i))
	}
	return hosts
}

// deployNginx deploys three tasks of nginx, and further services until the node has so many routes.
func (n *benchNode) deployNginx(routes int) {
	image, err := harness.NginxImage()
	must(n.T, err)
	n.daemon.Docker("load", "-i", image)
	conf := filepath.Join(filepath.Dir(n.file), "nginx.conf")
	harness.WriteFile(n.T, conf, quietNginx)
	service := func(name string, replicas int, hosts ...string) string {
		return fmt.Sprintf(`
  %s:
    image: nginx:e2e
    command: [nginx, -e, stderr, -c, /nginx.conf]
    scale: %d
    volumes: ["%s:/nginx.conf:ro"]
    labels: {satl.route: "%s", satl.health.http: /health}`, name, replicas, conf, strings.Join(hosts, ","))
	}
	project := []string{"services:", service("web", harness.WebReplicas, benchHost, "http://"+benchPlainHost)}
	for hosts := range slices.Chunk(otherHosts(routes), 100) {
		project = append(project, service(fmt.Sprint("other", len(project)), 1, hosts...))
	}
	must(n.T, n.up(strings.Join(project, "")))
}

var h2loadClean = regexp.MustCompile(` 0 failed, 0 errored, 0 timeout\nstatus codes: \d+ 2xx, 0 3xx, 0 4xx, 0 5xx`)

// drive loads the proxy at full rate for one round.
func (p *benchProxy) drive(with protocol) rateSample {
	t := p.node.T
	port, url := p.plain, "http://"+benchPlainHost+"/"
	if with.tls {
		port, url = p.tls, "https://"+benchHost+"/"
	}
	log := filepath.Join(filepath.Dir(p.node.file), "h2load.log")
	args := []string{
		"--net=" + harness.NetnsDir + p.node.ClientNS(), "--", required(p.node.Site, "h2load", *h2loadProgram), "--connect-to=" + p.addr(port),
		fmt.Sprintf("--duration=%dms", gatewayRound.Milliseconds()), "--tls13-ciphers=TLS_AES_128_GCM_SHA256", "--log-file=" + log, url,
	}
	before := usageOfProcess(t, p.pid).cpu
	out, err := exec.Command("nsenter", append(args, with.flags...)...).CombinedOutput()
	cpu := usageOfProcess(t, p.pid).cpu - before
	resident, anonymous := memoryOf(t, p.pid)
	if err != nil || !h2loadClean.Match(out) {
		t.Fatalf("h2load with %s through %s: %v\n%s", with.name, p.name, err, out)
	}
	times := requestTimes(t, log)
	must(t, os.Remove(log)) // h2load appends
	if len(times) == 0 {
		t.Fatalf("%s has answered no request with %s:\n%s", p.name, with.name, out)
	}
	requests := float64(len(times))
	return rateSample{
		rate: requests / gatewayRound.Seconds(), p99: float64(times[len(times)*99/100]) / 1000,
		cpu: float64(cpu.Microseconds()) / requests, resident: resident, anonymous: anonymous,
	}
}

// requestTimes returns the durations in a log of h2load in µs, sorted. Each line has a start, a status and a duration.
func requestTimes(t *testing.T, log string) (times []int) {
	text, err := os.ReadFile(log)
	must(t, err)
	for line := range strings.Lines(string(text)) {
		took, err := strconv.Atoi(strings.Fields(line)[2])
		must(t, err)
		times = append(times, took)
	}
	slices.Sort(times)
	return times
}

// memoryOf returns the resident memory of a process in MiB. The proportional size would favour the gateway, which shares
// its program with the daemon.
func memoryOf(t *testing.T, pid int) (resident, anonymous float64) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/statm", pid))
	must(t, err)
	var size, files float64
	_, err = fmt.Sscan(string(text), &size, &resident, &files)
	must(t, err)
	pagesInMiB := float64(1 << 20 / os.Getpagesize())
	return resident / pagesInMiB, (resident - files) / pagesInMiB
}

// medians returns the median of each figure, and the range of the rates.
func medians(samples []rateSample) (median rateSample, lowest, highest float64) {
	var rates, p99s, cpus, resident, anonymous []float64
	for _, s := range samples {
		rates, p99s, cpus = append(rates, s.rate), append(p99s, s.p99), append(cpus, s.cpu)
		resident, anonymous = append(resident, s.resident), append(anonymous, s.anonymous)
	}
	middle := func(all []float64) float64 { return slices.Sorted(slices.Values(all))[len(all)/2] }
	return rateSample{middle(rates), middle(p99s), middle(cpus), middle(resident), middle(anonymous)}, slices.Min(rates), slices.Max(rates)
}
