// SPDX-License-Identifier: BSD-2-Clause

// Command cluster measures a manager with simulated workers.
//
//	cluster tasks -satld SOCKET -pid PID [-swarmkit DIRECTORY] -nodes 1000 -services 1000 -replicas 100
//	cluster verdicts -satld SOCKET -pid PID -nodes 100 -services 100 -replicas 10
//
// satld must be a cluster of its own, without services, and is of no use afterwards. With -swarmkit, a bare SwarmKit manager
// with its state in that directory does the same work first. The command prints figures and targets, and does not fail if a
// target is missed.
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"os"
	"os/signal"
	"syscall"
	"time"

	swarmlog "github.com/moby/swarmkit/v2/log"
	"github.com/sirupsen/logrus"

	"satld/bench/internal/profile"
	"satld/cluster/peers"
)

// work is the size of a measurement.
type work struct {
	nodes, services, replicas int
	limit                     time.Duration // for each step
	rest                      time.Duration // how long the cluster is measured at rest
}

func (w work) tasks() int { return w.services * w.replicas }

func main() {
	log.SetFlags(0)
	log.SetPrefix("bench/cluster: ")
	swarmlog.L.Logger.SetLevel(logrus.FatalLevel) // it logs errors in normal operation
	if len(os.Args) < 2 {
		log.Fatal("want tasks or verdicts")
	}
	if err := run(os.Args[1], os.Args[2:]); err != nil {
		log.Fatal(err)
	}
}

func run(command string, args []string) error {
	var w work
	var profiles profile.Daemon
	flags := flag.NewFlagSet(command, flag.ExitOnError)
	socket := flags.String("satld", "", "satld's socket")
	pid := flags.Int("pid", 0, "satld's process")
	dir := flags.String("swarmkit", "", "state directory for SwarmKit's manager")
	poll := flags.Duration("poll", peers.DefaultSettings().Interval, "for verdicts, the time between two polls of another worker")
	rounds := flags.Int("rounds", 200, "number of verdicts")
	flags.StringVar(&profiles.Dir, "profiles", "", "directory for satld's profiles")
	flags.IntVar(&w.nodes, "nodes", 20, "number of workers")
	flags.IntVar(&w.services, "services", 20, "number of services")
	flags.IntVar(&w.replicas, "replicas", 100, "tasks of each service")
	flags.DurationVar(&w.limit, "limit", 4*time.Minute, "time limit of each step")
	flags.DurationVar(&w.rest, "rest", restTime, "how long the cluster is measured at rest")
	_ = flags.Parse(args)
	profiles.Socket = *socket
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if command == managerCommand {
		return runSwarmKit(ctx, *dir)
	}
	if command == crewCommand {
		return runCrew(ctx)
	}
	daemon, err := openSatld(ctx, *socket, *pid, profiles)
	if err != nil {
		return err
	}
	switch command {
	case "tasks":
		return compareTasks(ctx, daemon, *dir, w)
	case "verdicts":
		return measureVerdicts(ctx, daemon, w, *rounds, *poll)
	}
	return fmt.Errorf("%q: want tasks or verdicts", command)
}
