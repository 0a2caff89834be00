// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"fmt"
	"time"

	"github.com/spf13/pflag"

	"satld/cluster/peers"
)

// NodeHealth configures how this node learns which tasks serve on other nodes. It
// is the table node_health of the configuration file; the flags start with
// --node-health-.
type NodeHealth struct {
	Enabled          bool     `toml:"enabled"`
	Interval         duration `toml:"interval"`
	Timeout          duration `toml:"timeout"`
	Concurrency      int      `toml:"concurrency"`
	FailureThreshold int      `toml:"failure_threshold"`
}

func defaultNodeHealth() NodeHealth {
	s := peers.DefaultSettings()
	return NodeHealth{s.Enabled, duration(s.Interval), duration(s.Timeout), s.Concurrency, s.FailureThreshold}
}

func (n NodeHealth) settings() peers.Settings {
	return peers.Settings{
		Enabled: n.Enabled, Interval: time.Duration(n.Interval), Timeout: time.Duration(n.Timeout),
		Concurrency: n.Concurrency, FailureThreshold: n.FailureThreshold,
	}
}

func (n *NodeHealth) register(f *pflag.FlagSet) {
	f.BoolVar(&n.Enabled, "node-health-enabled", n.Enabled, "send traffic to tasks on other nodes only if their node reports them as serving; false: to all running tasks")
	f.DurationVar((*time.Duration)(&n.Interval), "node-health-interval", time.Duration(n.Interval), "`time` between two polls of another node")
	f.DurationVar((*time.Duration)(&n.Timeout), "node-health-timeout", time.Duration(n.Timeout), "`time` after which a poll fails")
	f.IntVar(&n.Concurrency, "node-health-concurrency", n.Concurrency, "`number` of nodes polled at once")
	f.IntVar(&n.FailureThreshold, "node-health-failure-threshold", n.FailureThreshold, "`number` of failed polls in a row after which a node's tasks get no traffic")
}

// check returns an error that names the flag of the first invalid value.
func (n NodeHealth) check() error {
	invalid := func(flag string, value any, why string) error {
		return usageError{invalidValue{"node-health-" + flag, fmt.Sprint(value), why}}
	}
	const longest = time.Hour
	switch interval, timeout := time.Duration(n.Interval), time.Duration(n.Timeout); {
	case interval < 100*time.Millisecond || interval > longest:
		return invalid("interval", interval, "must be from 100ms to 1h")
	case timeout < 10*time.Millisecond || timeout > longest:
		return invalid("timeout", timeout, "must be from 10ms to 1h")
	case n.Concurrency < 1:
		return invalid("concurrency", n.Concurrency, "must be 1 or more")
	case n.FailureThreshold < 1:
		return invalid("failure-threshold", n.FailureThreshold, "must be 1 or more")
	}
	return nil
}

// warning returns a warning for the operator, or "".
func (n NodeHealth) warning() string {
	if n.Enabled {
		return ""
	}
	return "health of tasks on other nodes is ignored (node_health.enabled = false): all running tasks get traffic"
}
