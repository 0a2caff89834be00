// SPDX-License-Identifier: BSD-2-Clause

// Package admit checks what clients ask for, fills in defaults and returns warnings. It knows no HTTP.
//
// Each kind of object has its file: container.go (with endpoints.go and resources.go), service.go
// (with task.go, ports.go, labels.go and warnings.go), stack.go, network.go, image.go and swarm.go.
// Rules for both containers and services are in checkOptions. Every service, also that of a dry run, takes the steps in change.go.
// Its warnings are values (warning.go), and repeats.go leaves out those that are not new.
package admit

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"unicode"

	"github.com/docker/docker/api/types/container"
	"github.com/moby/sys/signal"

	"satld/cluster/networkops"
	"satld/cluster/objects"
	"satld/executor"
	"satld/internal/util/fault"
	"satld/jail"
)

// Checker admits what depends on the state of the cluster or of this node.
type Checker struct {
	Cluster    objects.Store
	Writer     objects.ServiceWriter // only prepares specs
	Networks   *networkops.Operator
	Joiner     networkops.Joiner
	Images     LayeredImages
	Containers interface {
		List() []executor.Snapshot
		Get(nameOrID string) (executor.Snapshot, error)
	}
	NodeID   func() string
	NodeName string
	Runtime  string                               // the OCI runtime, by name or path
	PortBusy func(proto string, port uint32) bool // see PortInUse
}

// checkOptions refuses invalid values of the options that both containers and services have, so
// that neither accepts less than the other. Errors carry their key in a Compose file.
func checkOptions(c *container.Config, h *container.HostConfig) error {
	_, stopErr := executor.StopCommand(c)
	return cmp.Or(
		under("labels", about(executor.LabelStopCommand, stopErr)),
		under("environment", Env(c.Env)),
		under("working_dir", checkWorkingDir(c.WorkingDir)),
		under("stop_signal", checkStopSignal(c.StopSignal)),
		under("hostname", checkOneLine("hostname", c.Hostname, c.Domainname)),
		under("extra_hosts", checkExtraHosts(h.ExtraHosts)),
		under("dns", checkNameServers(h.DNS)),
		under("dns_search", checkOneLine("search domain", h.DNSSearch...)),
		under("dns_opt", checkOneLine("DNS option", h.DNSOptions...)),
		under("oom_score_adj", checkOOMScore(h.OomScoreAdj)),
		under("ulimits", checkUlimits(h.Ulimits)),
		under("cap_add", checkEach(h.CapAdd, func(name string) error { return jail.CheckCapabilities([]string{name}, nil) })),
		under("cap_drop", checkEach(h.CapDrop, func(name string) error { return jail.CheckCapabilities(nil, []string{name}) })),
		under("sysctls", checkSysctls(h)),
	)
}

func checkSysctls(h *container.HostConfig) error {
	return checkEach(slices.Sorted(maps.Keys(h.Sysctls)), func(name string) error {
		return jail.CheckSysctls(map[string]string{name: h.Sysctls[name]}, h.NetworkMode.IsHost(), h.IpcMode.IsHost(), h.UTSMode.IsHost())
	})
}

func checkWorkingDir(dir string) error {
	if dir != "" && !strings.HasPrefix(dir, "/") {
		return fault.Invalid("the working directory '%s' is invalid, it needs to be an absolute path", dir)
	}
	return nil
}

func checkStopSignal(name string) error {
	if name == "" {
		return nil
	}
	if _, err := signal.ParseSignal(name); err != nil {
		return fault.Invalid("%v", err)
	}
	return nil
}

// checkExtraHosts checks entries of the form NAME:ADDRESS.
func checkExtraHosts(hosts []string) error {
	if err := checkOneLine("extra host", hosts...); err != nil {
		return err
	}
	for _, h := range hosts {
		name, addr, _ := strings.Cut(h, ":")
		if _, err := netip.ParseAddr(strings.Trim(addr, "[]")); name == "" || err != nil && addr != executor.HostGateway {
			return about(name, fault.Invalid("invalid extra host %q: must be a name and an IP address or %s", h, executor.HostGateway))
		}
	}
	return nil
}

func checkNameServers(servers []string) error {
	if err := checkOneLine("name server", servers...); err != nil { // the zone of an address can be any text
		return err
	}
	for _, s := range servers {
		if _, err := netip.ParseAddr(s); err != nil {
			return about(s, fault.Invalid("invalid name server %q: %v", s, err))
		}
	}
	return nil
}

// checkOneLine refuses control characters, which could add lines to /etc/hosts or
// /etc/resolv.conf.
func checkOneLine(what string, values ...string) error {
	for _, v := range values {
		if strings.ContainsFunc(v, unicode.IsControl) {
			return about(v, fault.Invalid("invalid %s %q: contains a control character", what, v))
		}
	}
	return nil
}

func checkOOMScore(adjustment int) error {
	if adjustment < -1000 || adjustment > 1000 {
		return fault.Invalid("Invalid value %d, range for oom score adj is [-1000, 1000]", adjustment)
	}
	return nil
}

func checkUlimits(ulimits []*container.Ulimit) error {
	for _, u := range ulimits {
		if u == nil {
			return fault.Invalid("invalid ulimit: Ulimits has an empty entry")
		}
		if err := jail.CheckUlimit(u.Name); err != nil {
			return about(u.Name, err)
		}
		if uint64(u.Soft) > uint64(u.Hard) { // -1 is unlimited, the largest value
			return fault.Invalid("invalid ulimit: %v: the soft limit exceeds the hard limit", u)
		}
	}
	return nil
}

// Env refuses environment entries without a variable name.
func Env(env []string) error {
	for _, kv := range env {
		name, _, _ := strings.Cut(kv, "=")
		if name == "" || strings.ContainsRune(kv, 0) {
			return about(kv, fault.Invalid("invalid environment variable: %q", kv))
		}
	}
	return nil
}
