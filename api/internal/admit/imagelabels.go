// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"cmp"
	"fmt"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/docker/docker/api/types/swarm"
	v1 "github.com/google/go-containerregistry/pkg/v1"

	"satld/internal/host/platform"
	"satld/jail"
)

// The images of daemonless describe their needs in labels, and have no HEALTHCHECK.
const (
	imageProbeLabel = "io.daemonless.healthcheck-url" // a URL or, for databases, a command
	jailAnnotation  = "org.freebsd.jail."             // a prefix; as an image's label, its value is "required" or "true"
)

// Users paste suggestions into a shell, so these match only what is literal in single quotes.
var (
	plainPath    = regexp.MustCompile(`^/[\w./~%?&=+:,-]{0,200}$`)
	plainCommand = regexp.MustCompile(`^[a-z][\w ./=-]{0,200}$`)
)

// probeHint returns what the warning about a missing probe continues with if the image names one, else "".
func probeHint(spec *swarm.ServiceSpec, image v1.Config) string {
	if hint := probeSpec(spec).InheritHint(image.Healthcheck); hint != "" {
		return hint
	}
	if flags := probeFlags(image.Labels[imageProbeLabel]); flags != "" {
		return fmt.Sprintf("; its image's label %s suggests %s", imageProbeLabel, flags)
	}
	return ""
}

// probeFlags returns the flags of `satl service create` for a value of imageProbeLabel, or "" if there are none.
func probeFlags(value string) string {
	if plainCommand.MatchString(value) {
		return fmt.Sprintf("--health-cmd '%s'", value)
	}
	u, err := url.Parse(value)
	if err != nil {
		return ""
	}
	port, isHTTP := map[string]string{"http": "80", "https": "443"}[u.Scheme]
	inTask := slices.Contains([]string{"localhost", "127.0.0.1", "::1"}, u.Hostname())
	if !isHTTP || !inTask || !plainPath.MatchString(u.RequestURI()) {
		return ""
	}
	return fmt.Sprintf("--health-%s '%s' --health-port %s", u.Scheme, u.RequestURI(), cmp.Or(u.Port(), port))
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
