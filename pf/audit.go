// SPDX-License-Identifier: BSD-2-Clause

package pf

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"satld/internal/command"
)

// Audit reports whether the anchors are as the last Apply left them. It also adapts them
// to changes of the host's interfaces, and logs when the main ruleset stops and starts
// evaluating them. ctx does not interrupt writes: killing pfctl(8) while it loads rules
// would break later loads (see load).
func (r *Redirector) Audit(ctx context.Context) (same bool, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.cfg.CheckOnly || r.written == nil {
		return true, nil
	}
	if err := r.auditMainRules(ctx); err != nil {
		return false, err
	}
	host, err := r.readHost(ctx)
	if err != nil {
		return false, err
	}
	r.host = host
	if same, err = r.holds(ctx); !same {
		if ctx.Err() == nil { // else the audit was interrupted
			r.written = nil // the next Apply writes everything
		}
		return false, err
	}
	if !r.host.equal(r.written.host) {
		r.log.Info("host interfaces changed, updating pf rules", "uplinks", strings.Join(r.host.uplinks, " "), "filter_local", r.host.local)
		if err := r.write(context.WithoutCancel(ctx), r.written, contents{r.written.rules, r.host}); err != nil {
			return false, err
		}
	}
	return true, nil
}

// Problem returns why pf ignored the anchors at the last audit, with the remedy, or "". It never waits.
func (r *Redirector) Problem() string {
	if p := r.problem.Load(); p != nil {
		return *p
	}
	return ""
}

// auditMainRules renews Problem, and logs its changes.
func (r *Redirector) auditMainRules(ctx context.Context) error {
	var problem string
	if _, err := r.mainRules(ctx); errors.As(err, new(missingLinesError)) {
		problem = err.Error()
	} else if err != nil {
		return err
	}
	if info, err := r.pfctl(ctx, call{args: []string{"-s", "info"}}); err != nil {
		return fmt.Errorf("read the status of pf: %w", err)
	} else if !enabled(info) {
		problem = "pf is disabled: run " + startPF
	}
	switch problem {
	case r.Problem():
	case "":
		r.log.Info("published ports are redirected again")
	default:
		r.log.Error("published ports are not redirected", "err", problem)
	}
	r.problem.Store(&problem)
	return nil
}

// holds reports whether the anchors have the rules that were written, and tables of the same sizes.
// pfctl lists the entries of only one table at a time, so each audit compares those of another one.
func (r *Redirector) holds(ctx context.Context) (bool, error) {
	listed, err := r.list(ctx)
	if err != nil || listed != r.listed {
		return false, err
	}
	tables := tablesOf(r.written.rules)
	if len(tables) == 0 {
		return true, nil
	}
	sizes, err := r.tableSizes(ctx)
	if err != nil {
		return false, err
	}
	for _, t := range tables {
		if size, exists := sizes[t.name]; !exists || size != len(t.entries) {
			return false, nil
		}
	}
	if tables = slices.DeleteFunc(tables, func(t table) bool { return len(t.entries) == 0 }); len(tables) == 0 {
		return true, nil
	}
	r.audits++
	return r.holdsEntries(ctx, tables[r.audits%len(tables)])
}

// tableSizes returns the number of entries of each table in the anchor for redirects.
func (r *Redirector) tableSizes(ctx context.Context) (map[string]int, error) {
	out, err := r.pfctl(ctx, call{args: []string{"-a", r.anchors.rdr, "-vv", "-s", "Tables"}})
	if err != nil {
		return nil, fmt.Errorf("list pf tables: %w", err)
	}
	sizes, name := make(map[string]int), ""
	for line := range strings.Lines(out) {
		switch f := strings.Fields(line); {
		case len(f) < 2:
		case line[0] != '\t': // flags, name and anchor
			name, _, _ = strings.Cut(f[1], "@")
		case f[0] == "Addresses:":
			if sizes[name], err = strconv.Atoi(f[1]); err != nil {
				return nil, fmt.Errorf("size of pf table %s: %w", name, err)
			}
		}
	}
	return sizes, nil
}

func (r *Redirector) holdsEntries(ctx context.Context, t table) (bool, error) {
	out, err := r.pfctl(ctx, call{args: []string{"-a", r.anchors.rdr, "-t", t.name, "-T", "show"}})
	if command.Refused(err) {
		return false, nil // no such table; the message depends on the version
	}
	if err != nil {
		return false, fmt.Errorf("list pf table %s: %w", t.name, err)
	}
	return slices.Equal(slices.Sorted(strings.FieldsSeq(out)), slices.Sorted(slices.Values(t.entries))), nil
}
