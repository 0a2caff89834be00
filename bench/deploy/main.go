// SPDX-License-Identifier: BSD-2-Clause

// Command deploy measures deploys of one Compose file under load, on satld, Swarm and Docker Compose.
// `bench/run deploy` prepares the daemons and their images, and runs it from the top of the repository.
// It fails if a deploy fails or satld loses a request, but not if another target is missed.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"os/signal"
	"slices"
	"sync"
	"syscall"
	"time"
)

// options are the settings of all projects.
type options struct {
	dir            string
	satld, dockerd string // sockets
	compose        string
	port           int
	limit          time.Duration
	rounds         int
}

func main() {
	log.SetFlags(0)
	log.SetPrefix("bench/deploy: ")
	if err := run(); err != nil {
		log.Fatal(err)
	}
}

func run() error {
	var o options
	flag.StringVar(&o.dir, "dir", "", "directory for the Compose files")
	flag.StringVar(&o.satld, "satld", "", "satld's socket")
	flag.StringVar(&o.dockerd, "dockerd", "", "dockerd's socket")
	flag.StringVar(&o.compose, "compose", "", "path of Docker Compose")
	flag.IntVar(&o.port, "port", 0, "first of three free ports for satld to publish")
	flag.DurationVar(&o.limit, "limit", time.Second, "a request that takes longer has failed")
	flag.IntVar(&o.rounds, "rounds", 1, "repetitions of each project")
	systems := flag.String("systems", "", "list of systems (default: all)")
	sizes := flag.String("sizes", "", "list of numbers of replicas (default: 1,6,20)")
	servers := flag.String("servers", "", "list of servers (default: all)")
	events := flag.String("events", "", "list of events (default: all)")
	flag.Parse()
	if o.dir == "" || o.satld == "" || o.dockerd == "" || o.port < 1 || o.rounds < 1 {
		return errors.New("want -dir, -satld, -dockerd, -port and at least one round")
	}
	projects, err := plan(*systems, *sizes, *servers, *events)
	if err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()

	// The daemons mostly wait, so they work at the same time. Each has only one project at a time.
	var ours, theirs []row
	var ourErr, theirErr error
	var wg sync.WaitGroup
	onSatld := func(p project) bool { return p.system.onSatld() }
	onDockerd := func(p project) bool { return !p.system.onSatld() }
	wg.Go(func() { ours, ourErr = playAll(ctx, o, slices.DeleteFunc(slices.Clone(projects), onDockerd)) })
	wg.Go(func() { theirs, theirErr = playAll(ctx, o, slices.DeleteFunc(slices.Clone(projects), onSatld)) })
	wg.Wait()

	rows := summarize(append(ours, theirs...))
	return errors.Join(ourErr, theirErr, report(os.Stdout, rows), lostRequests(rows))
}

// playAll plays the projects in turn. It stops at the first error, because what that project has
// left behind would distort the others.
func playAll(ctx context.Context, o options, projects []project) ([]row, error) {
	var all []row
	for round := range o.rounds {
		for _, p := range projects {
			name := fmt.Sprintf("%s-%s-%d-%d", p.system, p.server, p.replicas, round+1)
			rows, err := play(ctx, o, p, name)
			all = append(all, rows...)
			if err != nil {
				return all, fmt.Errorf("%s: %w", name, err)
			}
		}
	}
	return all, nil
}
