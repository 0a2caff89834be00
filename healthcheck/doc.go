// SPDX-License-Identifier: BSD-2-Clause

// Package healthcheck decides whether containers are healthy.
//
// Resolve turns a task's healthcheck and labels into a Policy. WorstCase and the functions beside it compute how
// long it takes to detect a failure, and Detail explains why a deploy failed.
//
// One pure step judges a task: see package healthcheck/internal/judge, whose comment has the table of states and
// events. Health is a view of its state for one probe.
//
// The Monitor makes every attempt that the step asks for: regular probes, late ones, the checks for ejection, those of
// an image's health label, and looks at a task's sockets. It is one loop with one timer and a heap of due times. It
// limits how many probes are being started, and shares that between services: see lane.
//
// Package executor states facts and carries out the step's actions: see package taskhealth. Results are not stored.
// After a restart, the daemon continues from the findings in the container's record.
//
// The rules are in docs/reference/health/healthchecks.md.
package healthcheck
