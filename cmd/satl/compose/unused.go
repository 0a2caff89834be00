// SPDX-License-Identifier: BSD-2-Clause

package compose

import (
	"cmp"
	"slices"

	"github.com/compose-spec/compose-go/v2/types"
	stacktypes "github.com/docker/cli/cli/compose/types"
	"github.com/sirupsen/logrus"

	"satld/internal/model/taskopts"
)

// unusedKeys of a service only get a warning, if they are still in the file when it is loaded as a stack.
var unusedKeys = slices.Concat(stacktypes.UnsupportedProperties, []string{
	"annotations", "attach", "container_name", "cpu_shares", "develop", "mem_swappiness", "platform", "pull_policy",
	"networks.*.priority", "networks.*.gw_priority",
	"volumes.*.volume.labels",
})

// Known reports whether an earlier deploy has warned that a key of a service has no effect.
type Known func(service, key string) bool

// fileWarning is a warning about a file. One about a service's key without effect has their names too.
type fileWarning struct{ service, key, text string }

// noEffect returns the warning about a key of a service. effect is the rest of its sentence.
func noEffect(service, key, effect string) fileWarning {
	return fileWarning{service, key, "services." + service + "." + key + effect}
}

// warn logs the warnings that are new. Without a Known, all are.
func (known Known) warn(warnings ...fileWarning) {
	for _, w := range warnings {
		if known == nil || w.key == "" || !known(w.service, w.key) {
			logrus.Warn(w.text)
		}
	}
}

// dropUnused removes the keys without effect and returns the warnings.
func dropUnused(file mapping) (warnings []fileWarning) {
	each(file, "services.*", func(services mapping, name, _ string) {
		service, _ := services[name].(mapping)
		for _, pattern := range unusedKeys {
			if pattern == "build" || pattern == "restart" || slices.Contains(confiningKeys, pattern) { // asStackFile and confineStack handle them
				continue
			}
			each(service, pattern, func(parent mapping, key, path string) {
				delete(parent, key)
				noteIgnored(service, path)
				warnings = append(warnings, noEffect(name, path, " has no effect on a service"))
			})
		}
	})
	for _, pattern := range []string{"gateway", "ip_range", "aux_addresses"} {
		each(file, "networks.*.ipam.config.*."+pattern, func(parent mapping, key, path string) {
			delete(parent, key)
			warnings = append(warnings, fileWarning{text: path + " has no effect on a network that spans nodes"})
		})
	}
	return warnings
}

// noteIgnored keeps a key without effect visible in the status of its service.
func noteIgnored(service mapping, key string) {
	addToLabel(section(service, "deploy"), taskopts.LabelIgnored, key)
}

// warnIgnored warns that a key of a model's service has no effect, and keeps that visible in its status.
func (p *Project) warnIgnored(s *types.ServiceConfig, key, when string) {
	p.known.warn(noEffect(s.Name, key, " has no effect "+when))
	s.Deploy = cmp.Or(s.Deploy, &types.DeployConfig{})
	s.Deploy.Labels = taskopts.AddIgnored(s.Deploy.Labels, key)
}
