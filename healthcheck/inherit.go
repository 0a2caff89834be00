// SPDX-License-Identifier: BSD-2-Clause

package healthcheck

import (
	"cmp"
	"slices"
	"time"

	"satld/internal/model/condition"

	"github.com/docker/docker/api/types/container"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/moby/swarmkit/v2/api"

	"satld/healthcheck/internal/judge"
)

// Values of LabelInherit.
const (
	inheritAuto   = "auto"
	inheritDocker = "docker"
)

// Inherit returns a healthcheck, which may be nil, with the image's values where neither it nor a
// label has any. With another probe from a label it inherits nothing, and no timings that the
// profile has its own for.
func Inherit(own *container.HealthConfig, image *v1.HealthConfig, labels map[string]string) *container.HealthConfig {
	l, err := parseLabels(labels)
	if image == nil || err != nil || l.kindLabel != "" || labels[LabelInherit] == "false" {
		return own
	}
	c := copyOf(own)
	if len(c.Test) == 0 || l.inherit && c.Test[0] == "" {
		c.Test = image.Test
	}
	if l.profile != Docker && l.profile != Gate {
		return c
	}
	c.Interval = cmp.Or(c.Interval, image.Interval)
	c.Timeout = cmp.Or(c.Timeout, image.Timeout)
	if l.profile != Gate && l.startLimit == 0 {
		c.StartPeriod = cmp.Or(c.StartPeriod, image.StartPeriod)
	}
	if l.unroute == nil {
		c.Retries = cmp.Or(c.Retries, image.Retries)
	}
	return c
}

// copyOf returns a copy of a healthcheck, or an empty one for nil.
func copyOf(hc *container.HealthConfig) *container.HealthConfig {
	return new(*cmp.Or(hc, &container.HealthConfig{}))
}

// runs reports whether the HEALTHCHECK of an image, which may be nil, has a command.
func runs(image *v1.HealthConfig) bool {
	if image == nil {
		return false
	}
	argv, _, _ := command(&container.HealthConfig{Test: image.Test}) // an invalid one has none
	return argv != nil
}

// WithImage returns the spec completed by the HEALTHCHECK of its image, which may be nil. A
// container of `run` inherits by default, a task only with LabelInherit. It is an error if that
// label finds no command to inherit.
//
// Rules: docs/reference/health/probes.md, "The image's HEALTHCHECK".
func (spec Spec) WithImage(image *v1.HealthConfig) (Spec, error) {
	l, err := parseLabels(spec.Labels)
	if err != nil || !l.inherit && !spec.Container {
		return spec, err
	}
	noCommand := !hasTest(spec.Healthcheck) && !runs(image)
	if l.optional && noCommand {
		spec.Healthcheck = &container.HealthConfig{Test: []string{"NONE"}}
		return spec, nil
	}
	if l.inherit && l.profile != Off && noCommand {
		return spec, fieldError(LabelInherit, "is true, but the image has no HEALTHCHECK with a command: add one, or remove the label")
	}
	if image != nil && spec.Guesses.StartLimit {
		spec.Guesses.ImageStart = max(image.StartPeriod, 0)
	}
	spec.Healthcheck = Inherit(spec.Healthcheck, image, spec.Labels)
	if !spec.Container {
		spec.Healthcheck = spec.tightened(l)
	}
	return spec, nil
}

// Inherits reports whether the spec asks for the HEALTHCHECK of its image by LabelInherit.
func (spec Spec) Inherits() bool {
	return slices.Contains([]string{"true", inheritAuto, inheritDocker}, spec.Labels[LabelInherit])
}

// UsesImageCommand reports whether a spec that has not been through WithImage gets the command of its probe from there.
func (spec Spec) UsesImageCommand() bool {
	l, err := parseLabels(spec.Labels)
	return err == nil && l.inherit && !hasTest(spec.Healthcheck)
}

// hasTest reports whether a healthcheck, which may be nil, says what to run, or to run nothing.
func hasTest(hc *container.HealthConfig) bool {
	return hc != nil && len(hc.Test) > 0 && hc.Test[0] != ""
}

// tightened returns the healthcheck of a task that inherits, with the defaults of published
// services if it is one, or inherits automatically. They cannot be in the stored spec, where they would hide the image's values.
func (spec Spec) tightened(l labelled) *container.HealthConfig {
	hc := copyOf(spec.Healthcheck)
	if spec.Labels[LabelInherit] == inheritDocker {
		return hc
	}
	if wanted := spec.TargetPort != 0 || l.optional; wanted && (l.profile == Docker || l.profile == Gate) {
		tighten(hc, l.profile, hc.Retries != 0 || l.unroute != nil)
	}
	return hc
}

// InheritHint returns what NoProbeWarning continues with if the image has a HEALTHCHECK, else "".
func (spec Spec) InheritHint(image *v1.HealthConfig) string {
	if !runs(image) || spec.Inherits() {
		return ""
	}
	return "; its image has a HEALTHCHECK, which the container label " + LabelInherit + "=true lets it use"
}

// LongStart returns what a node reports of a STARTING task whose probe p, with its image's
// values, allows a longer start than managers can tell from the spec. Otherwise it returns "".
func LongStart(t *api.Task, p Policy) string {
	if assumed, err := Resolve(SpecOf(t)); err != nil || p.StartTimeout <= assumed.StartTimeout {
		return ""
	}
	return condition.TextStartLimit + p.StartTimeout.String()
}

// ReportedStart returns the longer start that a task's node has reported, or 0.
func ReportedStart(t *api.Task) time.Duration {
	return min(condition.Of(t).StartLimit, judge.MaxStart)
}
