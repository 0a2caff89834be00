// SPDX-License-Identifier: BSD-2-Clause

package importer

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/docker/docker/api/types/mount"
	"github.com/docker/docker/api/types/swarm"
)

// replicasLabel is set on a service of the source while it is stopped, to the number of its replicas. It
// is written together with the scaling, so that another import knows it after any interruption.
const replicasLabel = "satl.import.replicas"

// portable returns the spec of a service without IDs: it refers to networks by name, and to secrets and
// configs by name alone. A service that an import has stopped has its replicas again.
func (s *State) portable(service swarm.Service) swarm.ServiceSpec {
	var spec swarm.ServiceSpec
	copyJSON(&spec, service.Spec)
	if n, ok := stoppedReplicas(service.Spec); ok {
		spec.Mode.Replicated.Replicas = &n
	}
	delete(spec.Labels, replicasLabel)
	t := &spec.TaskTemplate
	t.Networks = attachments(spec)
	spec.Networks = nil //nolint:staticcheck // see attachments
	for i := range t.Networks {
		t.Networks[i].Target = cmp.Or(s.networkName(t.Networks[i].Target), t.Networks[i].Target)
	}
	t.ForceUpdate = 0
	c := t.ContainerSpec
	if c == nil {
		return spec
	}
	for _, ref := range c.Secrets {
		ref.SecretID = ""
	}
	for _, ref := range c.Configs {
		ref.ConfigID = ""
	}
	slices.SortFunc(c.Secrets, func(a, b *swarm.SecretReference) int { return cmp.Compare(a.SecretName, b.SecretName) })
	slices.SortFunc(c.Configs, func(a, b *swarm.ConfigReference) int { return cmp.Compare(a.ConfigName, b.ConfigName) })
	return spec
}

// copyJSON copies a value of Docker's API deeply.
func copyJSON(to, from any) {
	data, err := json.Marshal(from)
	if err == nil {
		err = json.Unmarshal(data, to)
	}
	if err != nil {
		panic(err) // types of the API always survive this
	}
}

// stoppedReplicas returns how many replicas a service had before an import stopped it, and whether it is
// still stopped.
func stoppedReplicas(spec swarm.ServiceSpec) (uint64, bool) {
	r := spec.Mode.Replicated
	if r == nil || r.Replicas == nil || *r.Replicas > 0 {
		return 0, false
	}
	n, err := strconv.ParseUint(spec.Labels[replicasLabel], 10, 64)
	return n, err == nil
}

// withoutDigest returns the part of an image reference before the digest.
func withoutDigest(ref string) string {
	name, _, _ := strings.Cut(ref, "@")
	return name
}

// volumesOf returns which of the given volumes the tasks of a service use. The name of a mounted volume
// can be a template, such as data-{{.Task.Slot}}.
func volumesOf(spec swarm.ServiceSpec, names []string) (used []string) {
	if spec.TaskTemplate.ContainerSpec == nil {
		return nil
	}
	for _, m := range spec.TaskTemplate.ContainerSpec.Mounts {
		if m.Type != mount.TypeVolume || m.Source == "" {
			continue
		}
		pattern := volumePattern(m.Source)
		for _, name := range names {
			if pattern.MatchString(name) && !slices.Contains(used, name) {
				used = append(used, name)
			}
		}
	}
	return used
}

var template = regexp.MustCompile(`\{\{.*?\}\}`)

func volumePattern(source string) *regexp.Regexp {
	parts := template.Split(source, -1)
	for i := range parts {
		parts[i] = regexp.QuoteMeta(parts[i])
	}
	return regexp.MustCompile("^" + strings.Join(parts, ".+") + "$")
}

// ignored are settings that satld may add to a service or a network, or that do not belong to what a service runs.
var ignored = regexp.MustCompile(`^TaskTemplate\.(ContainerSpec\.(Healthcheck|Isolation)|Placement\.Platforms|ForceUpdate)|^IPAM\.` +
	`|^(Update|Rollback)Config\.Parallelism|^Labels\.satl\.facts`)

// differences returns the settings in which two values of Docker's API differ, such as
// Mode.Replicated.Replicas. It does not return the values, which can be passwords. Missing and zero
// values are equal.
func differences(want, have any) []string {
	a, b := make(map[string]string), make(map[string]string)
	flatten(a, "", want)
	flatten(b, "", have)
	var differ []string
	for _, path := range slices.Sorted(maps.Keys(a)) {
		if a[path] != b[path] {
			differ = append(differ, setting(path))
		}
	}
	for _, path := range slices.Sorted(maps.Keys(b)) {
		if _, both := a[path]; !both && !ignored.MatchString(path) {
			differ = append(differ, setting(path))
		}
	}
	slices.Sort(differ)
	return slices.Compact(differ)
}

// setting shortens a path to the part that users know.
func setting(path string) string {
	path, _, _ = strings.Cut(path, "[")
	return strings.TrimPrefix(strings.TrimPrefix(path, "TaskTemplate."), "ContainerSpec.")
}

// flatten adds all values in v that are not zero to out, by their path.
func flatten(out map[string]string, path string, v any) {
	switch v := v.(type) {
	case map[string]any:
		for name, value := range v {
			flatten(out, strings.TrimPrefix(path+"."+name, "."), value)
		}
	case []any:
		for i, value := range v {
			flatten(out, fmt.Sprintf("%s[%d]", path, i), value)
		}
	case nil:
	case string, bool, float64:
		if text := fmt.Sprint(v); text != "" && text != "false" && text != "0" {
			out[path] = text
		}
	default: // a type of the API
		var generic any
		copyJSON(&generic, v)
		flatten(out, path, generic)
	}
}
