// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// mapping is a part of a parsed Compose file.
type mapping = map[string]any

// asStackFile replaces what Compose and SatL accept in a file, but docker's stacks do not. It returns warnings about
// keys without effect. Values of the wrong type stay, for docker's loader to refuse.
func asStackFile(file mapping) (warnings []string, err error) {
	delete(file, "name")
	services, _ := file["services"].(mapping)
	for _, name := range slices.Sorted(maps.Keys(services)) {
		service, ok := services[name].(mapping)
		if !ok {
			continue
		}
		for _, translate := range []func(mapping) (string, error){dropBuild, dropDependencies, restartAsPolicy} {
			warning, err := translate(service)
			if err != nil {
				return nil, fmt.Errorf("services.%s.%w", name, err)
			}
			if warning != "" {
				warnings = append(warnings, "services."+name+"."+warning)
			}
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
	return "build has no effect: build the image with 'satl build'", nil
}

// dropDependencies removes depends_on. Like SatL, it refuses conditions, because applications rely on them.
func dropDependencies(service mapping) (warning string, err error) {
	const advice = "to wait for other services, name them in the label satl.start.after under deploy.labels"
	if service["depends_on"] == nil {
		return "", nil
	}
	long, _ := service["depends_on"].(mapping)
	for _, name := range slices.Sorted(maps.Keys(long)) {
		if on, _ := long[name].(mapping); on["condition"] != nil && on["condition"] != "service_started" {
			return "", fmt.Errorf("depends_on.%s: condition %v is not supported: %s", name, on["condition"], advice)
		}
	}
	delete(service, "depends_on")
	return "depends_on has no effect: " + advice, nil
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
		return "", fmt.Errorf("restart: invalid value %q: must be no, always, unless-stopped or on-failure[:N]", value)
	}
	return "", nil
}
