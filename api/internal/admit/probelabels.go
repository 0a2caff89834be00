// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/docker/docker/api/types/swarm"

	"satld/healthcheck"
	"satld/internal/model/dockerlabel"
	"satld/internal/model/refusal"
	"satld/internal/model/remedy"
	"satld/internal/util/fault"
)

// probeError words the refusal of a probe. In a file, a mistake in a label is not under the key healthcheck.
func probeError(spec *swarm.ServiceSpec, err error, exposed map[string]struct{}) error {
	wrong := new(healthcheck.FieldError)
	if !errors.As(err, &wrong) || !strings.HasPrefix(wrong.Field, healthcheck.LabelPrefix) && !strings.HasPrefix(wrong.Field, healthcheck.ReadyPrefix) {
		return fault.Invalid("%v", err)
	}
	text := err.Error()
	if spec.Labels[dockerlabel.Stack] != "" {
		text = "label " + wrong.Detail()
	}
	advice := pathOnly(spec, wrong.Field)
	if advice == nil {
		advice = completeProbe(spec, wrong.Field, likelyPort(exposed))
	}
	return under("labels", about(writtenLabel(spec, wrong.Field), refusal.Advise(fault.Invalid("%s", text), advice)))
}

// writtenLabel returns a refused label if the service has it. Otherwise it is a missing port, and its HTTP probe stands for it.
func writtenLabel(spec *swarm.ServiceSpec, refused string) string {
	probe := strings.TrimSuffix(refused, ".port")
	for _, name := range []string{refused, probe, probe + "s"} {
		if _, set := spec.TaskTemplate.ContainerSpec.Labels[name]; set {
			return name
		}
	}
	return ""
}

// notAPath matches what people write instead of a path: a URL, an address, a port, or a path without its slash.
var notAPath = regexp.MustCompile(`^(?:(https?)://[^/:]*|localhost|127\.0\.0\.1|0\.0\.0\.0)?(?::?(\d+)(?:/|$))?/?([^\s#]*)$`)

// pathOnly returns advice with the right value for a label of an HTTP probe that has no path, or nil.
func pathOnly(spec *swarm.ServiceSpec, refused string) remedy.Advice {
	value := spec.TaskTemplate.ContainerSpec.Labels[refused]
	settings := []remedy.Setting{remedy.ProbeHTTP, remedy.ProbeHTTPS, remedy.ReadyHTTP}
	i := slices.IndexFunc(settings, func(s remedy.Setting) bool { return slices.Contains(s.Path(), refused) })
	m := notAPath.FindStringSubmatch(value)
	if i < 0 || m == nil || strings.HasPrefix(value, "/") {
		return nil
	}
	scheme, port, path := m[1], m[2], "/"+m[3]
	if value == "true" {
		path = "/"
	}
	changes, portSetting := []remedy.Change{settings[i].To(path)}, remedy.ProbePort
	switch {
	case settings[i] == remedy.ReadyHTTP:
		portSetting = remedy.ReadyPort
	case scheme == "https" && settings[i] == remedy.ProbeHTTP:
		changes[0].Setting, changes[0].Replaces = remedy.ProbeHTTPS, []string{remedy.ProbeHTTP.String()}
	}
	if port != "" {
		changes = append(changes, portSetting.To(port))
	}
	return askFor(spec, "The probe connects to the task itself, so write only the path", changes...)
}

// likelyPort returns the only TCP port that an image exposes, or else an example.
func likelyPort(exposed map[string]struct{}) string {
	if ports := slices.Collect(maps.Keys(exposed)); len(ports) == 1 && !strings.HasSuffix(ports[0], "/udp") {
		return strings.TrimSuffix(ports[0], "/tcp")
	}
	return "8000"
}

// completeProbe returns advice with the labels that a probe lacks, or nil if adding some does not mend the refused one.
func completeProbe(spec *swarm.ServiceSpec, refused, port string) remedy.Advice {
	prefix, pathSetting, portSetting := healthcheck.LabelPrefix, remedy.ProbeHTTP, remedy.ProbePort
	if strings.HasPrefix(refused, healthcheck.ReadyPrefix) {
		prefix, pathSetting, portSetting = healthcheck.ReadyPrefix, remedy.ReadyHTTP, remedy.ReadyPort
	}
	probe, kind := probeSpec(spec), prefix+"http"
	if _, secure := probe.Labels[prefix+"https"]; secure {
		kind = prefix + "https"
	}
	mends := func(changes ...remedy.Change) bool {
		tried := probe
		tried.Labels = map[string]string{}
		for _, c := range changes {
			path := c.Setting.Path()
			tried.Labels[path[len(path)-1]] = c.Value
		}
		maps.Copy(tried.Labels, probe.Labels)
		_, err := healthcheck.Resolve(tried)
		other := new(healthcheck.FieldError)
		return err == nil || errors.As(err, &other) && prefix == healthcheck.LabelPrefix && strings.HasPrefix(other.Field, healthcheck.ReadyPrefix)
	}
	switch withPath, withPort := pathSetting.To("/"), portSetting.To(port); {
	case mends(withPort):
		return askFor(spec, fmt.Sprintf("Give %s the port on which the application listens (%s is a guess)", kind, port), withPort)
	case mends(withPath):
		return askFor(spec, "Name a path to probe, such as /", withPath)
	case mends(withPath, withPort):
		return askFor(spec, "Name a path to probe, and the port on which the application listens", withPath, withPort)
	}
	return nil
}
