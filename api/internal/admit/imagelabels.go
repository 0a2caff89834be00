// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/docker/docker/api/types/swarm"
	v1 "github.com/google/go-containerregistry/pkg/v1"

	"satld/internal/host/platform"
	"satld/internal/model/advisory"
	"satld/internal/model/preset"
	"satld/jail"
)

// jailAnnotation is the prefix of the labels in which the images of daemonless name their needs, as "required" or "true".
const jailAnnotation = "org.freebsd.jail."

// probeHint returns what the warning about a missing probe continues with if the image names one, else "".
func probeHint(spec *swarm.ServiceSpec, image v1.Config) string {
	if hint := probeSpec(spec).InheritHint(image.Healthcheck); hint != "" {
		return hint
	}
	flags := probeFlags(image.Labels[advisory.Label])
	if flags == "" {
		return ""
	}
	if preset.In(spec.Labels) && probeSpec(spec).UsesImageCommand() {
		return fmt.Sprintf("; its image's label %s feeds only the status and updates, and suggests %s for the traffic", advisory.Label, flags)
	}
	return fmt.Sprintf("; its image's label %s suggests %s", advisory.Label, flags)
}

// probeFlags returns the flags of `satl service create` for a value of advisory.Label, or "" if there are none.
func probeFlags(value string) string {
	check, ok := advisory.Parse(value)
	switch {
	case !ok:
		return ""
	case check.Command != "":
		return fmt.Sprintf("--health-cmd '%s'", check.Command)
	}
	return fmt.Sprintf("--health-%s '%s' --health-port %d", check.Scheme, check.Path, check.Port)
}

// providedParams are the needs that every jail meets. It has its own System V IPC.
var providedParams = []string{"allow.chflags", "allow.raw_sockets", "allow.sysvipc"}

// missingParamWarnings names the jail parameters that an image asks for and that its container does not set.
// They are privileges, so only the user can grant them.
func missingParamWarnings(image string, imageLabels, labels, annotations map[string]string) (warnings []string) {
	if platform.OS != "freebsd" {
		return nil
	}
	for _, key := range slices.Sorted(maps.Keys(imageLabels)) {
		param, isParam := strings.CutPrefix(key, jailAnnotation)
		asked := isParam && (imageLabels[key] == "required" || imageLabels[key] == "true")
		decided := labels[jailPrefix+param] != "" || annotations[key] != "" || slices.Contains(providedParams, param)
		if asked && !decided && jail.CheckParams(map[string]string{param: "true"}) == nil {
			warnings = append(warnings, fmt.Sprintf("image %s asks for the jail parameter %s, and may fail without it: grant it with the container label %s%s=true",
				image, param, jailPrefix, param))
		}
	}
	return warnings
}
