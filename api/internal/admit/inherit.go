// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"fmt"

	"github.com/docker/docker/api/types/swarm"
	v1 "github.com/google/go-containerregistry/pkg/v1"

	"satld/healthcheck"
	"satld/internal/model/dockerlabel"
	"satld/internal/model/remedy"
	"satld/internal/util/fault"
)

// imageConfig returns the configuration of a service's image. known is false if images,
// which may be nil, cannot tell: other nodes may have the image all the same.
func imageConfig(ref string, images Images) (config v1.Config, known bool) {
	if images == nil {
		return config, false
	}
	img, err := images.Get(ref)
	if err != nil {
		return config, false
	}
	return img.Config.Config, true
}

// withImage returns the probe of a service that inherits the HEALTHCHECK of an image. What is wrong with the
// image is only a warning, because the task's node may get another one under the same name.
func withImage(spec *swarm.ServiceSpec, image *v1.HealthConfig, assumed healthcheck.Policy) healthcheck.Policy {
	completed, err := probeSpec(spec).WithImage(image)
	var probe healthcheck.Policy
	if err == nil {
		probe, err = healthcheck.Resolve(completed)
	}
	if err != nil {
		assumed.Warnings = append(assumed.Warnings, fmt.Sprintf("service %s: with the image that this node has, its tasks will be rejected: %s", spec.Name, fault.Text(err)))
		return assumed
	}
	return probe
}

// nothingInheritedWarning warns if a Compose file relies on the HEALTHCHECK of an image that has none.
// `satl compose` sets this value of the label for a healthcheck without a test, and for the condition service_healthy.
func nothingInheritedWarning(spec *swarm.ServiceSpec, probe healthcheck.Policy, exposed map[string]struct{}) remedy.Advice {
	if probe.Probed || spec.Labels[dockerlabel.Stack] == "" || spec.TaskTemplate.ContainerSpec.Labels[healthcheck.LabelInherit] != "docker" {
		return nil
	}
	text := fmt.Sprintf("service %s has no probe, and its image has no HEALTHCHECK, so the condition service_healthy waits only until it runs: "+
		"give it a healthcheck with a test", spec.Name)
	if _, known := exposed[likelyPort(exposed)+"/tcp"]; known {
		return ask(spec, text+", or probe its port", remedy.ProbeTCP.To(likelyPort(exposed)))
	}
	return remedy.Say(text)
}
