// SPDX-License-Identifier: BSD-2-Clause

// Package executor runs the containers of this node: those of the cluster's tasks, for
// the agent, and those of `run`, for the API. It gives a container its image, root
// and networks, starts and stops it, acts on its health, and takes it over after a restart
// of the daemon.
//
// It has the goroutines and the API. Packages under internal have what needs neither: record (the state
// of a container), spec and mounts (translations and checks), files (hosts and others), and stop.
//
// A start mounts the root while it attaches the container to its networks, and starts the first
// process. A Linux container joins a network namespace that exists before it; a jail is
// created first and then attached (Config.JailFirst). A task is RUNNING, and gets traffic,
// when its probe has passed.
//
// Package stop decides the steps of a stop. Each is recorded, so that the next daemon can finish
// it. The task has ended when all its processes have; jail, interfaces and root are removed in the
// background. A task that survives SIGKILL is reported as FAILED, and stays supervised (stop.go).
// An ended task stays in the traffic system, without a process, and keeps its
// interfaces while its sockets have unsent data or its jail is dying (delivery.go).
//
// The State and phase of a container, and what operators have set, decide whether it gets
// traffic: see Record.Condition.
//
// One goroutine owns each run of a container (supervise.go). It carries out the actions of the
// judge of its health (verdict.go), which learns of sockets only through sampler.go. Removing a container from
// traffic never waits for the disk: records are written in the background, except before a
// container is created, started, removed or signalled.
//
// Mounts are resolved, and volumes created and filled, when a container is created
// (package mounts). A volume belongs to the containers whose records name it, running or not.
// Secrets and configs arrive with their tasks, stay in memory, and are shown on a tmpfs. Each
// daemon has a new API socket, which must reach running containers too (package files). Commands
// that run around a snapshot are recorded, so that the next daemon can run the second one
// (volumesnapshots.go).
//
// When a container of `run` ends, Record.PlanRestart decides whether and when it starts again.
// The record keeps that, and the next daemon continues (restartloop.go). A task starts again only
// while there is no leader. All runs of a container
// share one log, and each records where its output begins. Jails are named by task ID, or else by
// container ID, with -2, -3 for later runs.
package executor
