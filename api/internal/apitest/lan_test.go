// SPDX-License-Identifier: BSD-2-Clause

package apitest

import (
	"fmt"
	"strings"
	"testing"

	"github.com/docker/docker/api/types/swarm"
)

const (
	lanSubnet  = `"IPAM":{"Config":[{"Subnet":"192.0.2.0/24","Gateway":"192.0.2.254"}]}`
	lanRequest = `{"Name":"lan","Driver":"macvlan","Options":{"parent":"bridge0"},` + lanSubnet + `}`
)

func TestRefusedNetworksOnTheLAN(t *testing.T) {
	f := newFixture(t)
	f.must(t, 201, "POST", "/networks/create", lanRequest)
	for _, c := range []struct {
		fields string
		status int
		says   string
	}{
		{`"Driver":"ipvlan"`, 501, "use macvlan, as in `satl network create"},
		{`"Driver":"macvlan","Options":{"parent":"bridge0"}`, 400, "satld asks no DHCP server"},
		{`"Driver":"macvlan","IPAM":{"Driver":"dhcp"}`, 501, "--ip-range"},
		{`"Driver":"macvlan",` + lanSubnet, 400, "needs the name of the bridge"},
		{`"Driver":"macvlan","Options":{"parent":"a;b"},` + lanSubnet, 400, `invalid parent "a;b"`},
		{`"Driver":"macvlan","Options":{"parent":"bridge0","macvlan_mode":"vepa"},` + lanSubnet, 501, "macvlan_mode=vepa"},
		{`"Driver":"macvlan","Options":{"parent":"bridge0"},"EnableIPv6":true,` + lanSubnet, 400, "router advertisements"},
		{`"Driver":"macvlan","Options":{"parent":"bridge0","ip_range":"2001:db8::/80"},` + lanSubnet, 400, "has no subnet for it"},
		{`"Driver":"macvlan","Options":{"parent":"bridge1"},` + lanSubnet, 403, "network lan has these addresses"},
	} {
		f.refused(t, c.status, c.says, "POST", "/networks/create", `{"Name":"other",`+c.fields+`}`)
	}
}

// withAddresses returns a service in one network. more has further fields.
func withAddresses(name, network, options, more string) string {
	return fmt.Sprintf(`{"Name":%q,"TaskTemplate":{"ContainerSpec":{"Image":"bb:1"},"Networks":[{"Target":%q,"DriverOpts":{%s}}]}%s}`, name, network, options, more)
}

func TestServiceOnTheLAN(t *testing.T) {
	f := newFixture(t)
	f.must(t, 201, "POST", "/networks/create", lanRequest)
	const own = `"ipv4_address":"192.0.2.50","mac_address":"02:00:00:00:00:50"`
	id, warnings := f.create(t, withAddresses("web", "lan", own, `,"UpdateConfig":{"Order":"start-first"},"EndpointSpec":{"Ports":[{"TargetPort":80}]}`))
	for _, want := range []string{"no filter stands in front of its address", "ports has no effect", "stop it first in spite of start-first"} {
		if !strings.Contains(strings.Join(warnings, "\n"), want) {
			t.Errorf("the warnings %q lack %q", warnings, want)
		}
	}
	if ports := f.service(t, id).Spec.EndpointSpec.Ports; len(ports) > 0 {
		t.Errorf("the service publishes %v", ports)
	}

	const free = `"ipv4_address":"192.0.2.51"`
	for _, c := range []struct {
		options, more string
		status        int
		says          string
	}{
		{``, ``, 400, "has no IP range"},
		{`"ipv4_address":"192.0.2"`, ``, 400, "invalid ipv4_address"},
		{`"ipv4_address":"192.0.3.1"`, ``, 400, "is not in subnet 192.0.2.0/24"},
		{`"ipv4_address":"192.0.2.254"`, ``, 400, "is the gateway"},
		{`"ipv4_address":"192.0.2.255"`, ``, 400, "the last address"},
		{`"ipv4_address":"192.0.2.50"`, ``, 409, "belongs to service web"},
		{free + `,"mac_address":"02:00:00:00:00:50"`, ``, 409, "belongs to service web"},
		{free + `,"ipv6_address":"2001:db8::51"`, ``, 400, "is in no IPv6 subnet"},
		{free, `,"Mode":{"Replicated":{"Replicas":2}}`, 400, "publish a port on an address of the host"},
		{free, `,"Mode":{"Global":{}}`, 400, "does not float between nodes"},
		{free, `,"Mode":{"ReplicatedJob":{"MaxConcurrent":2}}`, 400, "only one replica"},
	} {
		f.refused(t, c.status, c.says, "POST", "/services/create", withAddresses("other", "lan", c.options, c.more))
	}
}

func TestProbeOnTheLANKeepsItsDefaultPort(t *testing.T) {
	f := newFixture(t)
	f.must(t, 201, "POST", "/networks/create", lanRequest)
	spec := withAddresses("web", "lan", `"ipv4_address":"192.0.2.50"`, `,"EndpointSpec":{"Ports":[{"TargetPort":8096}]}`)
	id, _ := f.create(t, strings.Replace(spec, `"Image"`, `"Labels":{"satl.health.http":"/"},"Image"`, 1))
	if got := f.service(t, id).Spec.TaskTemplate.ContainerSpec.Labels["satl.health.http.port"]; got != "8096" {
		t.Errorf("the probe's port is %q", got)
	}
}

func TestFixedAddressInAnOverlayNetwork(t *testing.T) {
	f := newFixture(t)
	f.must(t, 201, "POST", "/networks/create", `{"Name":"any","Driver":"overlay"}`)
	f.must(t, 201, "POST", "/networks/create", `{"Name":"chosen","Driver":"overlay","IPAM":{"Config":[{"Subnet":"172.20.0.0/24"}]}}`)
	const fixed = `"ipv4_address":"172.20.0.5"`
	f.refused(t, 400, "needs a network with a subnet that you chose", "POST", "/services/create", withAddresses("db", "any", fixed, ""))

	if _, warnings := f.create(t, withAddresses("db", "chosen", fixed, "")); len(warnings) > 0 {
		t.Errorf("warnings: %q", warnings)
	}
	_, warnings := f.create(t, withAddresses("web", "chosen", `"mac_address":"02:00:00:00:00:50"`, `,"Mode":{"Replicated":{"Replicas":2}}`))
	if len(warnings) != 1 || !strings.Contains(warnings[0], "mac_address has no effect") {
		t.Errorf("warnings: %q", warnings)
	}
}

// Earlier releases ignored the key, so they deployed files that cannot have their address.
func TestIgnoredAddressStillDeploys(t *testing.T) {
	f := newFixture(t)
	f.must(t, 201, "POST", "/networks/create", `{"Name":"chosen","Driver":"overlay","IPAM":{"Config":[{"Subnet":"172.20.0.0/24"}]}}`)
	const two = `,"Mode":{"Replicated":{"Replicas":2}}`
	id, _ := f.create(t, withAddresses("web", "chosen", "", two+`,"Labels":{"satl.ignored-keys":"networks.chosen.ipv4_address"}`))
	for _, isNew := range []bool{true, false} {
		path := fmt.Sprintf("/services/%s/update?version=%d", id, f.service(t, id).Version.Index)
		answer := into[swarm.ServiceUpdateResponse](t, f.must(t, 200, "POST", path, withAddresses("web", "chosen", `"ipv4_address":"172.20.0.5"`, two)))
		if got := strings.Join(answer.Warnings, "\n"); strings.Contains(got, "ipv4_address has no effect: address 172.20.0.5 is fixed") != isNew {
			t.Errorf("warnings: %s", got)
		}
	}
}

func TestAddressInTheHostsNetwork(t *testing.T) {
	f, _ := newCreateFixture(t)
	const request = `{"Image":"bb:1","HostConfig":{"NetworkMode":"host"},"NetworkingConfig":{"EndpointsConfig":{"host":{"IPAMConfig":{"IPv4Address":"192.0.2.50"}}}}}`
	f.refused(t, 400, "cannot have the address 192.0.2.50: publish its ports on an address of the host", "POST", "/containers/create", request)
}
