// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"fmt"
	"strings"
	"testing"

	"github.com/docker/docker/api/types/swarm"
	"github.com/moby/swarmkit/v2/api"

	"satld/healthcheck"
	"satld/internal/model/dockerlabel"
	"satld/internal/model/portaddr"
)

// inShop returns a service from a file that publishes some ports.
func inShop(labels map[string]string, published ...uint32) *swarm.ServiceSpec {
	spec := &swarm.ServiceSpec{Annotations: swarm.Annotations{Name: "shop_web", Labels: map[string]string{dockerlabel.Stack: "shop"}}, EndpointSpec: &swarm.EndpointSpec{}}
	spec.TaskTemplate.ContainerSpec = &swarm.ContainerSpec{Image: "plain", Labels: labels}
	for _, port := range published {
		spec.EndpointSpec.Ports = append(spec.EndpointSpec.Ports, swarm.PortConfig{PublishedPort: port, TargetPort: 80})
	}
	return spec
}

func TestAFreePortIsSuggested(t *testing.T) {
	claim := func(port uint32) error {
		taken, spec := portaddr.Claims[string]{}, inShop(nil, port)
		taken.Add("other", &api.PortConfig{PublishedPort: 80}, &api.PortConfig{PublishedPort: 8080})
		stored, err := storedSpec(spec)
		if err != nil {
			t.Fatal(err)
		}
		return claimPorts(taken, stored, []swarm.ServiceSpec{*spec, *inShop(nil, 8081)}, spec)
	}
	for _, port := range []uint32{80, 8080} {
		want := fmt.Sprintf(`in place of any %d:80: `, port) + "`services: {web: {ports: [\"8082:80\"]}}`"
		if got := fmt.Sprint(claim(port)); !strings.HasSuffix(got, want) {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
	if err := claim(8082); err != nil {
		t.Error(err)
	}
}

func TestWarningsOfAMissingProbe(t *testing.T) {
	for want, spec := range map[string]*swarm.ServiceSpec{
		"add a probe in the Compose file: `services: {web: {labels: {satl.health.tcp: \"80\"}}}`": inShop(nil, 8080),
		"service_healthy waits only until it runs":                                                inShop(map[string]string{healthcheck.LabelInherit: "docker"}),
		"": inShop(map[string]string{"satl.health.tcp": "80"}, 8080),
	} {
		a, err := Spec(spec, healthchecks{"plain": nil})
		if got := strings.Join(a.Warnings, "\n"); err != nil || !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("got  %s, %v\nwant %s", got, err, want)
		}
	}
}

func TestTooLittleMemoryHasItsKey(t *testing.T) {
	for bytes, want := range map[int64]string{512: "services.web.deploy.resources.limits.memory: invalid memory value 512", 4 << 20: "<nil>"} {
		spec := inShop(nil)
		spec.TaskTemplate.Resources = &swarm.ResourceRequirements{Limits: &swarm.Limit{MemoryBytes: bytes}}
		if _, err := Spec(spec, nil); !strings.HasPrefix(fmt.Sprint(err), want) {
			t.Errorf("%d: %v", bytes, err)
		}
	}
}
