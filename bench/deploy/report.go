// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"
)

// report prints the rows, and the targets that they suffice for, as Markdown tables.
func report(out io.Writer, rows []row) error {
	w := tabwriter.NewWriter(out, 0, 8, 1, ' ', 0)
	line := func(cells ...string) { fmt.Fprintf(w, "| %s\t|\n", strings.Join(cells, "\t| ")) }
	head := func(cells ...string) {
		fmt.Fprintln(w)
		line(cells...)
		line(slices.Repeat([]string{"---"}, len(cells))...)
	}
	head("server", "replicas", "event", "system", "command", "only new", "last old", "both", "failed requests", "most tasks")
	for _, r := range rows {
		line(r.server.String(), fmt.Sprint(r.replicas), r.event.String(), r.route, seconds(r.command), seconds(r.onlyNew), seconds(r.lastOld), seconds(r.both),
			fmt.Sprintf("%d of %d", len(r.failures), r.requests), fmt.Sprint(r.mostTasks))
	}
	measured := targets(rows)
	if len(measured) > 0 {
		head("satld with the quick server", "figure", "target", "result")
	}
	for _, t := range measured {
		line(t.what, fmt.Sprintf("%.2f%s", t.figure, t.unit), fmt.Sprintf("%g%s", t.most, t.unit), t.result())
	}
	return w.Flush()
}

func seconds(d time.Duration) string {
	if d == 0 {
		return "-"
	}
	return fmt.Sprintf("%.2f s", d.Seconds())
}

// target is a figure with its upper limit.
type target struct {
	what         string
	figure, most float64
	unit         string
}

func (t target) result() string {
	if t.figure > t.most {
		return "MISSED"
	}
	return "met"
}

// targets returns the targets whose rows were measured.
func targets(rows []row) []target {
	find := func(sys system, replicas int, e event) (figures, bool) {
		i := slices.IndexFunc(rows, func(r row) bool { return r.key == key{quick, replicas, e, sys, r.route} })
		if i < 0 {
			return figures{}, false
		}
		return rows[i].figures, true
	}
	var all []target
	six, hasSix := find(satld, medium, update)
	if peer, ok := find(swarm, medium, update); ok && hasSix {
		ratio := six.command.Seconds() / peer.command.Seconds()
		all = append(all, target{"update of 6 replicas, as a share of Swarm's time", ratio, 0.75, ""}, target{"the same, against the goal", ratio, 0.5, ""})
	}
	if twenty, ok := find(satld, large, update); ok && hasSix {
		all = append(all, target{"update of 20 replicas, as a multiple of 6", twenty.command.Seconds() / six.command.Seconds(), 1.5, ""})
	}
	for _, replicas := range []int{single, medium, large} {
		if f, ok := find(satld, replicas, rollback); ok {
			all = append(all, target{fmt.Sprintf("rollback of %d, last answer of the rolled-back release", replicas), f.lastOld.Seconds(), 10, " s"})
		}
	}
	if f, ok := find(satld, single, update); ok {
		all = append(all, target{"update of 1, from the first pass to the last old answer", (f.lastOld - f.firstPass).Seconds(), 2, " s"},
			target{"update of 1, both versions answer", f.both.Seconds(), 2, " s"})
	}
	return all
}

// lostRequests returns an error for each row of satld in which a request failed.
func lostRequests(rows []row) error {
	var errs []error
	for _, r := range rows {
		if r.system.onSatld() && len(r.failures) > 0 {
			errs = append(errs, fmt.Errorf("%s, %s server, %s of %d: %d requests failed, the first after %s: %w",
				r.route, r.server, r.event, r.replicas, len(r.failures), seconds(r.failures[0].at), r.failures[0].err))
		}
	}
	return errors.Join(errs...)
}
