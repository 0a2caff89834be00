// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"fmt"
	"strings"
	"testing"

	"github.com/docker/docker/api/types/mount"
	"github.com/docker/docker/api/types/swarm"
	"github.com/moby/swarmkit/v2/api"

	"satld/healthcheck"
	"satld/internal/model/dockerlabel"
	"satld/internal/model/portaddr"
	"satld/internal/model/refusal"
	"satld/internal/model/restart"
	"satld/swarmspec"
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
		if got := strings.Join(a.Warnings.Lines(), "\n"); err != nil || !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("got  %s, %v\nwant %s", got, err, want)
		}
	}
}

func TestRefusalsSayWhatTheyAreAbout(t *testing.T) {
	type spec = *swarm.ServiceSpec
	label := func(name, value string) func(spec) { return func(s spec) { s.Labels[name] = value } }
	ownLabel := func(name, value string) func(spec) {
		return func(s spec) { s.TaskTemplate.ContainerSpec.Labels[name] = value }
	}
	for _, c := range []struct {
		change     func(spec)
		key, value string
	}{
		{label("satl.traffic.drain", "soon"), "deploy.labels", "satl.traffic.drain"},
		{label("satl.schedule", "@daily"), "deploy.labels", "satl.schedule"},
		{label(swarmspec.LabelPromoteAfter, "1m"), "deploy.labels", swarmspec.LabelPromoteAfter},
		{label(restart.LabelResetAfter, "1m"), "deploy.labels", restart.LabelResetAfter},
		{ownLabel("satl.health.htp", "/"), "labels", "satl.health.htp"},
		{ownLabel("satl.health.tcp", "eighty"), "labels", "satl.health.tcp"},
		{ownLabel("satl.health.https", "/"), "labels", "satl.health.https"},
		{ownLabel("satl.ready.http", "/"), "labels", "satl.ready.http"},
		{ownLabel("satl.jail.sysvshm", "x"), "labels", "satl.jail.sysvshm"},
		{func(s spec) { s.TaskTemplate.ContainerSpec.CapabilityAdd = []string{"KILL", "FLY"} }, "cap_add", "FLY"},
		{func(s spec) {
			s.TaskTemplate.ContainerSpec.Mounts = []mount.Mount{{Type: mount.TypeVolume, Target: "data"}}
		}, "volumes", "data"},
		{func(s spec) { s.TaskTemplate.LogDriver = &swarm.Driver{Name: "pigeon"} }, "logging", "pigeon"},
		{func(s spec) {
			s.TaskTemplate.LogDriver = &swarm.Driver{Name: "json-file", Options: map[string]string{"max-size": "1m", "size": "1"}}
		}, "logging", "size"},
		{func(s spec) {
			s.TaskTemplate.Placement = &swarm.Placement{Constraints: []string{"node.role==manager", "a=b"}}
		}, "deploy.placement", "a=b"},
		{func(s spec) {
			s.TaskTemplate.Resources = &swarm.ResourceRequirements{Limits: &swarm.Limit{MemoryBytes: 512}}
		}, "deploy.resources.limits.memory", ""},
	} {
		s := inShop(map[string]string{})
		c.change(s)
		_, err := Spec(s, nil)
		got := refusal.Of(err)
		if got.Service != "web" || got.Key != c.key || got.Value != c.value || !strings.HasPrefix(fmt.Sprint(err), "services.web."+c.key+": ") {
			t.Errorf("%v: got %+v, want %s and %q", err, got, c.key, c.value)
		}
	}
}
