// SPDX-License-Identifier: BSD-2-Clause

package compose

import (
	"cmp"
	"fmt"
	"maps"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
	stackloader "github.com/docker/cli/cli/compose/loader"
	"github.com/docker/cli/cli/compose/template"

	"satld/internal/portaddr"
)

// stackPorts returns the list ports of a stack file, for addressesAsLabel.
func stackPorts(s types.ServiceConfig) []any {
	ports, seen := []any{}, map[string]bool{}
	for _, p := range s.Ports {
		short := fmt.Sprintf("%s:%d/%s", p.Published, p.Target, p.Protocol)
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
// It reports whether there were any.
func addressesAsLabel(service mapping, env template.Mapping) (found bool, err error) {
	items, _ := service["ports"].([]any)
	var all []portaddr.Binding
	var ports []any
	seen := map[string]bool{}
	for _, item := range items {
		long, _ := item.(mapping)
		bindings, err := parsePort(item, env)
		if err != nil && long["host_ip"] != nil && long["host_ip"] != "" {
			return false, fmt.Errorf("ports: %w", err)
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
	value, err := portaddr.Format(all)
	if err != nil {
		return false, fmt.Errorf("ports: %w", err)
	}
	if value != "" {
		service["ports"] = ports
		addToLabel(section(service, "deploy"), portaddr.Label, value)
	}
	return value != "", nil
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

// RefuseAddresses returns an error if one of the files of a stack has a port with an address. Docker's
// loader, which merges them, would publish it on all addresses.
func RefuseAddresses(text []byte) error {
	file, err := stackloader.ParseYAML(text)
	if err != nil {
		return err
	}
	services := section(file, "services")
	for _, service := range slices.Sorted(maps.Keys(services)) {
		if found, err := addressesAsLabel(section(services, service), os.LookupEnv); err != nil {
			return fmt.Errorf("services.%s.%w", service, err)
		} else if found {
			return fmt.Errorf("services.%s.ports: an address is not supported in a stack of several files: use 'satl compose', or the label %s", service, portaddr.Label)
		}
	}
	return nil
}
