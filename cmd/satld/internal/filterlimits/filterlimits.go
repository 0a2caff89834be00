// SPDX-License-Identifier: BSD-2-Clause

// Package filterlimits watches the limits of the packet filter. At one of them, the kernel drops new
// connections or refuses new endpoints, while every task is healthy.
package filterlimits

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strconv"
	"strings"

	"satld/internal/host/bsdsys"
	"satld/internal/host/finding"
	"satld/internal/host/platform"
)

// Topic is that of the findings.
const Topic finding.Topic = "filter limits"

// warnPercent is how much of a limit may be used without a warning.
const warnPercent = 80

type limit struct {
	bsdsys.Usage
	name   string
	remedy string // a format for the new limit
}

// read returns no limits if the packet filter is not loaded.
func read(ctx context.Context) (all []limit, err error) {
	if platform.OS == "freebsd" {
		all, err = readPF(ctx)
	} else {
		all, err = readConntrack(os.DirFS("/proc/sys/net/netfilter"))
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return slices.DeleteFunc(all, func(l limit) bool { return l.Limit == 0 }), err
}

func readPF(ctx context.Context) ([]limit, error) {
	s, err := bsdsys.Host.FilterStatus(ctx)
	return []limit{
		{s.States, "states", "put `set limit states %d` before the rules of /etc/pf.conf, and reload it"},
		{s.TableEntries, "table-entries", "put `set limit table-entries %d` before the rules of /etc/pf.conf, and reload it"},
	}, err
}

func readConntrack(settings fs.FS) ([]limit, error) {
	l := limit{name: "conntrack", remedy: "run `sysctl net.netfilter.nf_conntrack_max=%d`, and put that setting into /etc/sysctl.d"}
	for file, into := range map[string]*int{"nf_conntrack_count": &l.Used, "nf_conntrack_max": &l.Limit} {
		text, err := fs.ReadFile(settings, file)
		if err == nil {
			*into, err = strconv.Atoi(strings.TrimSpace(string(text)))
		}
		if err != nil {
			return nil, err
		}
	}
	return []limit{l}, nil
}

// Check returns a warning for each limit that is near.
func Check(ctx context.Context) []finding.Finding {
	all, err := read(ctx)
	if err != nil {
		return []finding.Finding{Topic.Unchecked(err)}
	}
	return warnings(all)
}

func warnings(all []limit) (out []finding.Finding) {
	for _, l := range all {
		if 100*l.Used >= warnPercent*l.Limit {
			out = append(out, Topic.Warning(fmt.Sprintf("the packet filter uses over %d%% of its limit for %s (%d), at which connections fail: %s",
				warnPercent, l.name, l.Limit, fmt.Sprintf(l.remedy, 4*l.Limit)), ""))
		}
	}
	return out
}
