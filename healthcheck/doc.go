// SPDX-License-Identifier: BSD-2-Clause

// Package healthcheck decides whether containers are healthy.
//
// Resolve turns a task's healthcheck and labels into a Policy. WorstCase and the functions beside it compute how
// long it takes to detect a failure, and Detail explains why a deploy failed.
//
// One pure step judges a task: see package healthcheck/internal/judge, whose comment has the table of states and
// events. Health is a view of its state, and Fold applies its rules for one probe.
//
// The Monitor runs every probe that the step asks for: regular ones, late ones, and the checks for ejection. It is
// one loop with one timer and a heap of due times. It limits how many probes are being started, and shares that
// between services: see lane. A task has a Watch for each of its probes, and one for its checks.
//
// Package executor states facts and acts on the outcome. Health is not stored: after a restart, the daemon starts
// with no results.
//
// The rules are in docs/reference/health/healthchecks.md.
package healthcheck
