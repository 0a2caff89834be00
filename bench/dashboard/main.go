// SPDX-License-Identifier: BSD-2-Clause

// Command dashboard creates many services, and measures how long the dashboard's overview takes.
//
//	dashboard -socket SOCKET -url http://127.0.0.1:9102/ -image app:1
//
// A few services run. The tasks of the others meet no constraint: they need no containers, and a service that is
// down costs more to diagnose than a healthy one.
package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"log"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/docker/docker/api/types/swarm"
	"github.com/docker/docker/client"

	"satld/test/browser"
)

const (
	running = 10
	// pause outlasts the time for which the dashboard keeps a page, so that each request renders one.
	pause = time.Second
)

func main() {
	log.SetFlags(0)
	log.SetPrefix("bench/dashboard: ")
	socket := flag.String("socket", "", "satld's socket")
	url := flag.String("url", "", "address of its dashboard")
	image := flag.String("image", "app:1", "image to run; must contain busybox")
	services := flag.Int("services", 1000, "number of services")
	rounds := flag.Int("rounds", 11, "repetitions")
	flag.Parse()
	ctx := context.Background()
	log.Printf("creating %d services", *services)
	if err := create(ctx, *socket, *image, *services); err != nil {
		log.Fatal(err)
	}
	want := fmt.Sprintf("%d of %d services healthy", running, *services)
	for page := ""; !strings.Contains(page, want); time.Sleep(pause) { // bench/run limits the time
		var err error
		if page, err = fetch(*url); err != nil {
			log.Fatal(err)
		}
	}
	fmt.Println(want)
	measure("diagnosis, page and transfer (target: 200 ms)", *rounds, func() (time.Duration, error) {
		begun := time.Now()
		_, err := fetch(*url)
		return time.Since(begun), err
	})
	tab, stop, err := browser.Open(ctx)
	if err != nil {
		fmt.Println("not measured in a browser:", err)
		return
	}
	defer stop()
	measure("in Chromium, until it is loaded and painted", *rounds, func() (time.Duration, error) { return load(tab, *url) })
}

func create(ctx context.Context, socket, image string, n int) error {
	api, err := client.NewClientWithOpts(client.WithHost("unix://"+socket), client.WithAPIVersionNegotiation())
	if err != nil {
		return err
	}
	for i := range n {
		replicas, grace := uint64(2), time.Duration(0)
		spec := swarm.ServiceSpec{
			Annotations:  swarm.Annotations{Name: fmt.Sprint("service", i), Labels: map[string]string{"com.docker.stack.namespace": fmt.Sprint("stack", i/20)}},
			TaskTemplate: swarm.TaskSpec{ContainerSpec: &swarm.ContainerSpec{Image: image, Command: []string{"sleep", "1d"}, StopGracePeriod: &grace}},
			Mode:         swarm.ServiceMode{Replicated: &swarm.ReplicatedService{Replicas: &replicas}},
		}
		if i >= running {
			spec.TaskTemplate.Placement = &swarm.Placement{Constraints: []string{"node.labels.absent==true"}}
		}
		if _, err := api.ServiceCreate(ctx, spec, swarm.ServiceCreateOptions{}); err != nil {
			return fmt.Errorf("create %s: %w", spec.Name, err)
		}
	}
	return nil
}

func fetch(url string) (string, error) {
	resp, err := http.Get(url)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return "", fmt.Errorf("GET %s: %s", url, resp.Status)
	}
	page, err := io.ReadAll(resp.Body)
	return string(page), err
}

// load returns the browser's own measurement. It then leaves the page, whose updates would fill the cache.
func load(tab context.Context, url string) (time.Duration, error) {
	if err := chromedp.Do(tab, chromedp.Navigate(url)); err != nil {
		return 0, err
	}
	ms, err := chromedp.Run(tab, chromedp.Evaluate[float64](`new Promise((done) => new PerformanceObserver((paints) =>
		done(Math.max(paints.getEntries().at(-1).startTime, performance.getEntriesByType("navigation")[0].loadEventStart))
	).observe({type: "paint", buffered: true}))`, chromedp.EvalAwaitPromise))
	if err != nil {
		return 0, err
	}
	return time.Duration(ms * float64(time.Millisecond)), chromedp.Do(tab, chromedp.Navigate(url+"assets/icon.svg"))
}

func measure(what string, rounds int, once func() (time.Duration, error)) {
	took := make([]time.Duration, max(rounds, 1))
	for i := range took {
		time.Sleep(pause)
		var err error
		if took[i], err = once(); err != nil {
			log.Panic(err) // unlike Fatal, it ends the browser
		}
	}
	slices.Sort(took)
	fmt.Printf("%s: median %d ms, slowest %d ms\n", what, took[len(took)/2].Milliseconds(), took[len(took)-1].Milliseconds())
}
