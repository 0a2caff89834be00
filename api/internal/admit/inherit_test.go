// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/api/types/swarm"
	v1 "github.com/google/go-containerregistry/pkg/v1"

	"satld/healthcheck"
	"satld/image"
	"satld/internal/util/fault"
)

// healthchecks has the HEALTHCHECK of images, by their name.
type healthchecks map[string]*v1.HealthConfig

func (h healthchecks) Get(ref string) (img image.Image, err error) {
	hc, ok := h[ref]
	if !ok {
		return img, fault.NotFound("no image %s", ref)
	}
	img.Config.Config.Healthcheck = hc
	return img, nil
}

func TestImageHealthcheck(t *testing.T) {
	images := healthchecks{"checked": {Test: []string{"CMD", "x"}, Interval: time.Minute}, "plain": nil}
	for _, c := range []struct {
		image, inherit string
		interval       time.Duration
		warning        string // its end
	}{
		{"checked", "false", 0, "satl.health.inherit=true lets it use: `--health-inherit`"},
		{"plain", "false", 0, "keeps its share of the traffic"},
		{"elsewhere", "false", 0, "keeps its share of the traffic"},
		{"checked", "true", time.Minute, ""},
		{"plain", "true", healthcheck.PublishedInterval, "add one, or remove the label"},
		{"elsewhere", "true", healthcheck.PublishedInterval, ""},
	} {
		spec := &swarm.ServiceSpec{
			TaskTemplate: swarm.TaskSpec{ContainerSpec: &swarm.ContainerSpec{Image: c.image, Labels: map[string]string{healthcheck.LabelInherit: c.inherit}}},
			EndpointSpec: &swarm.EndpointSpec{Ports: []swarm.PortConfig{{TargetPort: 80}}},
		}
		a, err := Spec(spec, images)
		warnings := strings.Join(a.Warnings.Lines(), "\n")
		if err != nil || a.Probe.Settings.Interval != c.interval || !strings.HasSuffix(warnings, c.warning) || (warnings == "") != (c.warning == "") {
			t.Errorf("%+v: interval %v, warnings %q, error %v", c, a.Probe.Settings.Interval, warnings, err)
		}
		if hc := spec.TaskTemplate.ContainerSpec.Healthcheck; hc != nil || a.Assumed != (c.image == "elsewhere" && c.inherit == "true") {
			t.Errorf("%+v: stored %+v, assumed %v", c, hc, a.Assumed)
		}
	}
}
