// SPDX-License-Identifier: BSD-2-Clause

// Command node measures the daemon of one node through the Docker API. It
// compares satld with dockerd, if given, on the same work in one run.
//
//	node compare -satld SOCKET=CGROUP [-dockerd SOCKET=CGROUP] -image app:1
//	node withdrawal -satld SOCKET=CGROUP -image app:1
//	node growth -satld SOCKET=CGROUP -image app:1 -services 300
//	node churn -satld SOCKET=CGROUP -image app:1 -pid PID -metrics HOST:PORT -tasks 10000
//	node images -satld SOCKET=CGROUP [-dockerd SOCKET=CGROUP -dockerd-namespace NAME] -image app:1
//
// CGROUP is the directory of the cgroup (v2) that the daemon was started in.
// The command prints figures, ratios and targets, and does not fail if a target
// is missed.
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"os"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/docker/docker/client"

	"satld/bench/internal/profile"
)

func main() {
	log.SetFlags(0)
	log.SetPrefix("bench/node: ")
	if len(os.Args) < 2 {
		log.Fatal("want compare, withdrawal, growth, churn or images")
	}
	flags := flag.NewFlagSet(os.Args[1], flag.ExitOnError)
	satld := flags.String("satld", "", "satld as SOCKET=CGROUP")
	dockerd := flags.String("dockerd", "", "dockerd as SOCKET=CGROUP")
	image := flags.String("image", "app:1", "image to run; must contain busybox and be loaded in both daemons")
	network := flags.String("dockerd-network", "host", "network for dockerd's tasks")
	namespace := flags.String("dockerd-namespace", "", "dockerd's network namespace")
	buildKit := flags.String("buildkit-client", "docker", "docker CLI that can use BuildKit")
	tasks := flags.Int("tasks", 30, "number of tasks in the measurement of many tasks")
	rounds := flags.Int("rounds", 5, "repetitions of the short measurements")
	services := flags.Int("services", 300, "number of services that growth compares with a tenth of them")
	subnet := flags.String("subnet", "", "overlay network for these services")
	limit := flags.Duration("limit", 4*time.Minute, "time limit of growth and churn")
	pid := flags.Int("pid", 0, "satld's process")
	var profiles profile.Daemon
	flags.StringVar(&profiles.Addr, "metrics", "", "satld's --metrics-addr")
	flags.StringVar(&profiles.Dir, "profiles", "", "directory for satld's profiles in growth and churn")
	_ = flags.Parse(os.Args[2:])
	if *satld == "" {
		log.Fatalf("%s: -satld is missing", os.Args[1])
	}
	profiles.Socket, _, _ = strings.Cut(*satld, "=")
	ctx := context.Background()
	switch os.Args[1] {
	case "compare":
		var results []figures
		var names []string
		for _, t := range []*target{open("satld", *satld, *image, ""), open("dockerd", *dockerd, *image, *network)} {
			if t == nil {
				continue
			}
			f, err := t.measure(ctx, *tasks, *rounds)
			if err != nil {
				log.Fatalf("%s: %v", t.name, err)
			}
			results, names = append(results, f), append(names, t.name)
		}
		report(names, results, *tasks)
	case "withdrawal":
		if err := open("satld", *satld, *image, "").withdrawal(ctx, *rounds); err != nil {
			log.Fatal(err)
		}
	case "growth":
		ctx, cancel := context.WithTimeout(ctx, *limit)
		err := measureGrowth(ctx, open("satld", *satld, *image, ""), profiles, *subnet, max(*services/10, 1), *services)
		cancel()
		if err != nil {
			log.Fatal(err)
		}
	case "churn":
		if err := measureChurn(ctx, open("satld", *satld, *image, ""), profiles, *pid, *tasks, *limit); err != nil {
			log.Fatal(err)
		}
	case "images":
		if err := measureImages(ctx, open("satld", *satld, *image, ""), open("dockerd", *dockerd, *image, ""), *namespace, *buildKit, *rounds); err != nil {
			log.Fatal(err)
		}
	default:
		log.Fatalf("%q: want compare, withdrawal, growth, churn or images", os.Args[1])
	}
}

// open connects to a daemon. It returns nil if spec is empty.
func open(name, spec, image, network string) *target {
	if spec == "" {
		return nil
	}
	socket, dir, ok := strings.Cut(spec, "=")
	if !ok {
		log.Fatalf("-%s %q: want SOCKET=CGROUP", name, spec)
	}
	api, err := client.NewClientWithOpts(client.WithHost("unix://"+socket), client.WithAPIVersionNegotiation())
	if err != nil {
		log.Fatal(err)
	}
	return &target{name: name, api: api, group: group(dir), image: image, network: network}
}

// figures are the measurements of one daemon.
type figures struct {
	Create     []time.Duration // from creating one task to RUNNING
	Many       time.Duration   // until all of many tasks are RUNNING
	ManyCPU    time.Duration   // of the daemon and its children meanwhile
	Update     time.Duration   // of 10 idle replicas, one at a time
	ProbeCPU   time.Duration   // the same for one exec probe that runs `true`
	Idle, Task memory          // of the daemon's processes: without tasks, and added by each task
	Failures   []failure       // with 2 retries, an interval of 1 s and a grace period of 1 s
	IdleCPU    float64         // of the daemon's own processes with 20 tasks probed every 10 s, in percent of one core
	Probed     memory          // of the daemon's processes with these tasks
}

// row is one line of the report.
type row struct {
	what, unit string
	value      func(figures) float64
	target     string
}

func rows(tasks int) []row {
	const half = "less than half of dockerd's"
	return []row{
		{"create to RUNNING, one task", "s", func(f figures) float64 { return median(f.Create).Seconds() }, "0.35 of dockerd's"},
		{fmt.Sprintf("%d tasks to RUNNING", tasks), "s", func(f figures) float64 { return f.Many.Seconds() }, "0.4 of dockerd's"},
		{fmt.Sprintf("%d tasks to RUNNING, CPU", tasks), "cpu-s", func(f figures) float64 { return f.ManyCPU.Seconds() }, half},
		{"update of 10 idle replicas, probe 1 s, monitor 1 s", "s", func(f figures) float64 { return f.Update.Seconds() }, "0.42 of dockerd's"},
		{"CPU of one exec probe", "ms", func(f figures) float64 { return f.ProbeCPU.Seconds() * 1000 }, "0.08 of dockerd's"},
		{"memory of one task, RSS", "MiB", func(f figures) float64 { return f.Task.RSS }, half},
		{"memory of one task, PSS", "MiB", func(f figures) float64 { return f.Task.PSS }, half},
		{"memory of one task, anonymous", "MiB", func(f figures) float64 { return f.Task.Anon }, "-"},
		{"memory without tasks, RSS", "MiB", func(f figures) float64 { return f.Idle.RSS }, half},
		{"memory without tasks, PSS", "MiB", func(f figures) float64 { return f.Idle.PSS }, "-"},
		{"memory without tasks, anonymous", "MiB", func(f figures) float64 { return f.Idle.Anon }, "-"},
		{"failure to FAILED, 2 x 1 s, grace 1 s", "s", func(f figures) float64 { return medianOf(f.Failures, failure.total) }, half},
		{"  of that, to the verdict", "s", func(f figures) float64 {
			return medianOf(f.Failures, func(f failure) time.Duration { return f.verdict })
		}, "1.5 s by the rule, mean"},
		{"  from the verdict to the end of its process", "s", func(f figures) float64 { return medianOf(f.Failures, func(f failure) time.Duration { return f.end }) }, "1 s, the grace"},
		{"  from its end to FAILED", "s", func(f figures) float64 {
			return medianOf(f.Failures, func(f failure) time.Duration { return f.failed })
		}, "-"},
		{"20 probed tasks, CPU of the daemon itself", "% core", func(f figures) float64 { return f.IdleCPU }, "< 5 % of a core"},
		{"20 probed tasks, RSS of the daemon", "MiB", func(f figures) float64 { return f.Probed.RSS }, "< 100 MiB"},
	}
}

func report(names []string, results []figures, tasks int) {
	w := tabwriter.NewWriter(os.Stdout, 0, 8, 2, ' ', 0)
	defer w.Flush()
	head := "\t" + strings.Join(names, "\t") + "\t"
	if len(results) == 2 {
		head += "ratio\t"
	}
	fmt.Fprintln(w, head+"target of "+names[0])
	for _, r := range rows(tasks) {
		fmt.Fprintf(w, "%s\t", r.what)
		for _, f := range results {
			fmt.Fprintf(w, "%.2f %s\t", r.value(f), r.unit)
		}
		if len(results) == 2 {
			ratio := "-\t"
			if of := r.value(results[1]); of > 0 {
				ratio = fmt.Sprintf("%.2f\t", r.value(results[0])/of)
			}
			fmt.Fprint(w, ratio)
		}
		fmt.Fprintln(w, r.target)
	}
}
