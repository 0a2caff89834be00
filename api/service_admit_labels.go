// SPDX-License-Identifier: BSD-2-Clause

package api

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/docker/docker/api/types/swarm"

	"satld/api/apps"
	"satld/cluster"
	"satld/healthcheck"
	"satld/internal/platform"
	"satld/jail"
	"satld/orchestrator"
)

// maxDrain is the maximum drain time. A longer one is probably a wrong unit, and
// would make a rollout seem to hang.
const maxDrain = time.Hour

// jailPrefix is the prefix of container labels that set jail parameters.
const jailPrefix = "satl.jail."

// ownPrefixes are the prefixes of satld's labels. Unknown labels with such a prefix
// are refused.
var ownPrefixes = []string{healthcheck.LabelPrefix, apps.LabelPrefix, "satl.traffic.", "satl.publish.", "satl.dns.", "satl.schedule", "satl.start.", "satl.rebalance", platform.ImageLabel, jailPrefix}

// serviceLabels maps each label of services to a function that returns what is wrong
// with its value ("must be ..."), or "". Packages healthcheck and jail check the labels
// of containers.
var serviceLabels = map[string]func(value string) string{
	healthcheck.LabelNotReady:           checkBoolean,
	cluster.LabelNameVIP:                checkBoolean,
	healthcheck.LabelFailOpen:           checkBoolean,
	healthcheck.LabelDrain:              checkDrain,
	healthcheck.LabelReplaceParallelism: checkParallelism,
	orchestrator.LabelProxyProtocol:     checkProxyProtocol,
	orchestrator.LabelSchedule:          checkSchedule,
	orchestrator.LabelMissed:            checkMissed,
	orchestrator.LabelAfter:             checkAfter,
	orchestrator.LabelRebalance:         checkBoolean,
}

func checkBoolean(value string) string {
	if value == "true" || value == "false" {
		return ""
	}
	return fmt.Sprintf("must be true or false, not %q", value)
}

// checkDrain checks the time between withdrawal and stop.
func checkDrain(value string) string {
	if d, err := time.ParseDuration(value); err == nil && d >= 0 && d <= maxDrain {
		return ""
	}
	return fmt.Sprintf("must be a duration from 0s to %v, such as 5s, not %q", maxDrain, value)
}

// checkProxyProtocol checks the version of the PROXY protocol.
func checkProxyProtocol(value string) string {
	if value == "v2" {
		return ""
	}
	return fmt.Sprintf("must be v2, not %q", value)
}

// checkParallelism checks how many tasks may be replaced at a time.
func checkParallelism(value string) string {
	if n, err := strconv.ParseInt(value, 10, 32); err == nil && n >= 1 && strconv.FormatInt(n, 10) == value {
		return ""
	}
	return fmt.Sprintf("must be a positive integer, not %q", value)
}

// admitServiceLabels checks the labels of the service, and the names of its
// container labels. The values of those are checked by the packages that use them.
func admitServiceLabels(spec *swarm.ServiceSpec) error {
	for _, name := range ownLabels(spec.Labels) {
		if strings.HasPrefix(name, apps.LabelPrefix) {
			if err := admitAppLabel(name, spec.Labels[name]); err != nil {
				return err
			}
			continue
		}
		check, ok := serviceLabels[name]
		switch {
		case !ok && isContainerLabel(name):
			return errInvalid("label %s is a container label, not a service label", name)
		case !ok:
			return errUnknownLabel(name)
		}
		if wrong := check(spec.Labels[name]); wrong != "" {
			return errInvalid("label %s %s", name, wrong)
		}
	}
	if e := spec.EndpointSpec; e != nil && e.Mode == swarm.ResolutionModeDNSRR && spec.Labels[cluster.LabelNameVIP] == "true" {
		return errInvalid("label %s needs endpoint mode vip: in mode dnsrr a service has no virtual IP", cluster.LabelNameVIP)
	}
	for _, name := range ownLabels(spec.TaskTemplate.ContainerSpec.Labels) {
		if strings.HasPrefix(name, apps.LabelPrefix) {
			if err := admitAppLabel(name, spec.TaskTemplate.ContainerSpec.Labels[name]); err != nil {
				return err
			}
			continue
		}
		switch _, ofService := serviceLabels[name]; {
		case ofService:
			return errInvalid("label %s is a service label, not a container label", name)
		case !isContainerLabel(name):
			return errUnknownLabel(name)
		}
	}
	if p, ok := spec.TaskTemplate.ContainerSpec.Labels[platform.ImageLabel]; ok && !platformName.MatchString(p) {
		return errInvalid("label %s must be an operating system and an architecture, such as linux/amd64, not %q", platform.ImageLabel, p)
	}
	return admitJail(spec.TaskTemplate.ContainerSpec.Labels, platform.OS)
}

// errUnknownLabel refuses a label, and names the one that it resembles.
func errUnknownLabel(name string) error {
	if hint := misspelled(name); hint != "" {
		return errInvalid("unknown label %s: %s", name, hint)
	}
	return errInvalid("unknown label %s", name)
}

var platformName = regexp.MustCompile(`^[a-z]+/[a-z0-9_]+$`)

// admitJail checks the labels that set jail parameters. system is the operating
// system that services run on.
func admitJail(labels map[string]string, system string) error {
	params := make(map[string]string)
	for name, value := range labels {
		if param, ok := strings.CutPrefix(name, jailPrefix); ok {
			params[param] = value
		}
	}
	if err := jail.CheckParams(params); err != nil {
		return errInvalid("%v", err)
	}
	if len(params) > 0 && system != "freebsd" {
		return errNotSupported("labels %s* set parameters of FreeBSD jails and are not supported on %s", jailPrefix, system)
	}
	return nil
}

// admitAppLabel checks an application label, which can be on services and
// containers.
func admitAppLabel(name, value string) error {
	if wrong := apps.CheckLabel(name, value); wrong != "" {
		if hint := misspelled(name); hint != "" {
			wrong += ": " + hint
		}
		return errInvalid("label %s %s", name, wrong)
	}
	return nil
}

// ownLabels returns the sorted names of satld's labels, so that errors are
// reproducible.
func ownLabels(labels map[string]string) []string {
	var names []string
	for name := range labels {
		if slices.ContainsFunc(ownPrefixes, func(p string) bool { return strings.HasPrefix(name, p) }) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// isContainerLabel reports whether a label belongs on containers.
func isContainerLabel(name string) bool {
	return healthcheck.IsLabel(name) || name == platform.ImageLabel || strings.HasPrefix(name, jailPrefix) && name != jailPrefix
}
