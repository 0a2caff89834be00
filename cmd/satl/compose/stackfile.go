// SPDX-License-Identifier: BSD-2-Clause

package compose

import (
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"

	stackloader "github.com/docker/cli/cli/compose/loader"
	"github.com/docker/cli/cli/compose/template"

	"satld/cmd/satl/internal/fileline"
	"satld/internal/model/depends"
	"satld/internal/model/reason"
	"satld/internal/model/refusal"
)

// mapping is a part of a parsed Compose file.
type mapping = map[string]any

// stackFiles returns files, or stdin for "-", as docker's loader accepts them. In several files, only the addresses
// of ports are rewritten. Variables are left to docker, except in those ports.
func stackFiles(names []string, stdin io.Reader, lines *fileline.Files) (files []mapping, warnings []fileWarning, err error) {
	files = make([]mapping, len(names))
	for i, name := range names {
		text, err := readComposeFile(name, stdin, lines)
		if err != nil {
			return nil, nil, err
		}
		if files[i], err = stackloader.ParseYAML(text); err != nil {
			return nil, nil, fmt.Errorf("%s: %w", name, err)
		}
	}
	if len(files) == 1 {
		warnings, err = asStackFile(files[0], os.LookupEnv)
	} else {
		err = mergeAddresses(files)
	}
	if err != nil {
		return nil, nil, err
	}
	return files, warnings, nil
}

func mergeAddresses(files []mapping) error {
	parts := map[string][]mapping{}
	for _, file := range files {
		services := section(file, "services")
		for service := range services {
			parts[service] = append(parts[service], section(services, service))
		}
	}
	for _, service := range slices.Sorted(maps.Keys(parts)) {
		if err := addressesAsLabel(os.LookupEnv, parts[service]...); err != nil {
			return inService(service, err)
		}
	}
	return nil
}

// asStackFile replaces what Compose and SatL accept in a file, but docker's stacks do not. It returns warnings about
// keys without effect. Values of the wrong type stay, for docker's loader to refuse.
func asStackFile(file mapping, env template.Mapping) (warnings []fileWarning, err error) {
	delete(file, "name")
	services, _ := file["services"].(mapping)
	order := func(service mapping) (string, error) { return dependenciesAsOrder(service, services) }
	for _, name := range slices.Sorted(maps.Keys(services)) {
		service, ok := services[name].(mapping)
		if !ok {
			continue
		}
		for _, translate := range []func(mapping) (string, error){dropBuild, order, restartAsPolicy, limitsAsDeploy} {
			warning, err := translate(service)
			if err != nil {
				return nil, inService(name, err)
			}
			if warning == "" {
				continue
			}
			key, effect, _ := strings.Cut(warning, " ")
			warnings = append(warnings, noEffect(name, key, " "+effect))
			noteIgnored(service, key)
		}
		if err := addressesAsLabel(env, service); err != nil {
			return nil, inService(name, err)
		}
		// Names resolve to tasks in both modes, but SwarmKit publishes no ingress ports in this one.
		if deploy, _ := service["deploy"].(mapping); deploy["endpoint_mode"] == "dnsrr" && hasIngressPort(service) {
			delete(deploy, "endpoint_mode")
		}
	}
	networks, _ := file["networks"].(mapping)
	for _, n := range networks {
		if network, _ := n.(mapping); network["enable_ipv6"] != nil {
			section(network, "driver_opts")["com.docker.network.enable_ipv6"] = fmt.Sprint(network["enable_ipv6"])
			delete(network, "enable_ipv6")
		}
	}
	return warnings, nil
}

// section returns the mapping under a key, and creates a missing one. If the key has another type, the result is not
// part of the file.
func section(m mapping, key string) mapping {
	if inner, ok := m[key].(mapping); ok {
		return inner
	}
	inner := mapping{}
	if m[key] == nil {
		m[key] = inner
	}
	return inner
}

func hasIngressPort(service mapping) bool {
	ports, _ := service["ports"].([]any)
	return slices.ContainsFunc(ports, func(p any) bool {
		long, _ := p.(mapping)
		return long["mode"] != "host"
	})
}

func dropBuild(service mapping) (warning string, err error) {
	if service["build"] == nil {
		return "", nil
	}
	delete(service, "build")
	return "build" + onlyInProjects, nil
}

// dependenciesAsOrder replaces depends_on by depends.LabelAfter. Only service_healthy waits, because a service that
// merely has to be started may need this one to become healthy.
func dependenciesAsOrder(service, services mapping) (warning string, err error) {
	const ignored = "depends_on has no effect without a condition such as service_healthy, or with required: false"
	long, ok := service["depends_on"].(mapping)
	if !ok && service["depends_on"] != nil {
		warning = ignored
	}
	delete(service, "depends_on")
	for _, name := range slices.Sorted(maps.Keys(long)) {
		switch on, _ := long[name].(mapping); {
		case on["condition"] == nil, on["condition"] == "service_started", on["required"] == false:
			warning = ignored
		case on["condition"] != "service_healthy":
			return "", at("depends_on."+name).Errorf("condition %v is not supported in a stack file", on["condition"])
		case services[name] == nil:
			return "", refusal.Refusal{Kind: reason.UnknownDependency, Key: "depends_on." + name, Value: name}.Errorf("the file has no such service")
		default:
			addToLabel(section(service, "deploy"), depends.LabelAfter, name)
		}
	}
	return warning, nil
}

// labelsOf returns the labels of a service, and turns them into a mapping if they are a list.
func labelsOf(deploy mapping) mapping {
	if items, ok := deploy["labels"].([]any); ok {
		delete(deploy, "labels")
		for _, item := range items {
			key, value, _ := strings.Cut(fmt.Sprint(item), "=")
			section(deploy, "labels")[key] = value
		}
	}
	return section(deploy, "labels")
}

// addToLabel adds a name to a service label that is a list.
func addToLabel(deploy mapping, label, name string) {
	labels := labelsOf(deploy)
	if names, _ := labels[label].(string); !slices.Contains(list(names), name) {
		labels[label] = strings.Join(append(list(names), name), ",")
	}
}

// limitsAsDeploy moves keys such as mem_limit to their places under deploy.
func limitsAsDeploy(service mapping) (warning string, err error) {
	for _, k := range []struct {
		from, to string
		text     bool // the schema wants a string
	}{
		{"mem_limit", "resources.limits.memory", true}, {"mem_reservation", "resources.reservations.memory", true},
		{"cpus", "resources.limits.cpus", true}, {"pids_limit", "resources.limits.pids", false}, {"scale", "replicas", false},
	} {
		value := service[k.from]
		if value == nil {
			continue
		}
		delete(service, k.from)
		if k.text {
			value = fmt.Sprint(value)
		}
		parent, path := section(service, "deploy"), strings.Split(k.to, ".")
		for ; len(path) > 1; path = path[1:] {
			parent = section(parent, path[0])
		}
		if old := parent[path[0]]; old != nil && fmt.Sprint(old) != fmt.Sprint(value) {
			return "", at(k.from).Mark(fmt.Errorf("%s differs from deploy.%s: remove one of them", k.from, k.to))
		}
		parent[path[0]] = value
	}
	return "", nil
}

// restartAsPolicy replaces the key restart by deploy.restart_policy.
func restartAsPolicy(service mapping) (warning string, err error) {
	value, ok := service["restart"].(string)
	if !ok {
		return "", nil
	}
	delete(service, "restart")
	deploy := section(service, "deploy")
	condition, count, _ := strings.Cut(value, ":")
	attempts, countErr := strconv.ParseUint(count, 10, 31)
	switch {
	case deploy["restart_policy"] != nil:
		return "restart has no effect: deploy.restart_policy replaces it", nil
	case value == "always", value == "unless-stopped": // the default of services
	case value == "no":
		deploy["restart_policy"] = mapping{"condition": "none"}
	case value == "on-failure":
		deploy["restart_policy"] = mapping{"condition": condition}
	case condition == "on-failure" && countErr == nil:
		deploy["restart_policy"] = mapping{"condition": condition, "max_attempts": attempts}
	case strings.Contains(value, "$"): // the loader replaces variables later
		return "restart has no effect with a variable: use deploy.restart_policy", nil
	default:
		return "", at("restart").Errorf("invalid value %q: must be no, always, unless-stopped or on-failure[:N]", value)
	}
	return "", nil
}
