// SPDX-License-Identifier: BSD-2-Clause

package compose

import (
	"cmp"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/docker/cli/cli/compose/template"

	"satld/internal/model/portaddr"
)

// stackPorts returns the list ports of a stack file, for addressesAsLabel.
func stackPorts(s types.ServiceConfig) []any {
	ports, seen := []any{}, map[string]bool{}
	for _, p := range s.Ports {
		short := fmt.Sprintf("%s:%d/%s", p.Published, p.Target, p.Protocol)
		if net.ParseIP(p.HostIP).IsUnspecified() {
			p.HostIP = ""
		}
		if seen[p.HostIP+p.Mode+short] {
			continue
		}
		seen[p.HostIP+p.Mode+short] = true
		long := mapping{"mode": p.Mode, "host_ip": p.HostIP, "target": int(p.Target), "protocol": p.Protocol}
		switch n, err := strconv.Atoi(p.Published); {
		case err == nil:
			long["published"] = n
		case p.Published != "" && p.Mode == "ingress" && p.HostIP == "": // only the short form has ranges
			ports = append(ports, short)
			continue
		case p.Published != "":
			long["published"] = p.Published // which the schema refuses, unless an address has it expanded
		}
		ports = append(ports, long)
	}
	return ports
}

// addressesAsLabel moves the addresses of a service's ports, which docker's loader would drop, to a label.
// parts are the service's sections in the files that the loader will merge.
func addressesAsLabel(env template.Mapping, parts ...mapping) error {
	var all []portaddr.Binding
	for _, part := range parts {
		later, err := takeAddresses(part, env)
		if err != nil {
			return at("ports").Errorf("%w", err)
		}
		replaced := func(b portaddr.Binding) bool { // the loader merges ports by their published number
			return slices.ContainsFunc(later, func(o portaddr.Binding) bool { return o.Published == b.Published })
		}
		all = append(slices.DeleteFunc(all, replaced), later...)
	}
	value, err := portaddr.Format(all)
	if err != nil {
		return at("ports").Errorf("%w", err)
	}
	for i, part := range parts {
		if value != "" && (i == 0 || labelsOf(section(part, "deploy"))[portaddr.Label] != nil) { // a later one replaces the first
			addToLabel(section(part, "deploy"), portaddr.Label, value)
		}
	}
	return nil
}

// takeAddresses removes the addresses from a service's ports, and returns the bindings of all its ports.
func takeAddresses(service mapping, env template.Mapping) (all []portaddr.Binding, _ error) {
	items, _ := service["ports"].([]any)
	var ports []any
	seen := map[string]bool{}
	for _, item := range items {
		long, _ := item.(mapping)
		bindings, err := parsePort(item, env)
		if err != nil && long["host_ip"] != nil && long["host_ip"] != "" {
			return nil, err
		}
		delete(long, "host_ip")
		all = append(all, bindings...)
		if err != nil || !bindings[0].Addr.IsValid() { // docker's loader reports the error
			ports = append(ports, item)
			continue
		}
		for _, b := range bindings {
			port := mapping{"mode": "ingress"}
			maps.Copy(port, long)
			port["published"], port["target"], port["protocol"] = int(b.Published), int(b.Target), string(b.Proto)
			if key := fmt.Sprint(port); !seen[key] { // else it has several addresses
				ports, seen[key] = append(ports, port), true
			}
		}
	}
	if len(seen) > 0 {
		service["ports"] = ports
	}
	return all, nil
}

// parsePort reads an item of the key ports, in short or long syntax.
func parsePort(item any, env template.Mapping) ([]portaddr.Binding, error) {
	long, ok := item.(mapping)
	if !ok {
		text, err := template.Substitute(fmt.Sprint(item), env)
		if err != nil {
			return nil, err
		}
		return portaddr.Parse(text)
	}
	field := map[string]string{}
	for key, value := range long {
		if value == nil {
			continue
		}
		text, err := template.Substitute(fmt.Sprint(value), env)
		if err != nil {
			return nil, err
		}
		field[key] = text
	}
	host := net.JoinHostPort(strings.Trim(field["host_ip"], "[]"), field["published"])
	return portaddr.Parse(host + ":" + field["target"] + "/" + cmp.Or(field["protocol"], "tcp"))
}
