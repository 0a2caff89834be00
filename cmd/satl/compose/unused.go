// SPDX-License-Identifier: BSD-2-Clause

package compose

import (
	"cmp"
	"slices"
	"strings"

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

// dropUnused removes the keys without effect and returns the warnings.
func dropUnused(file mapping) (warnings []string) {
	each(file, "services.*", func(services mapping, name, at string) {
		service, _ := services[name].(mapping)
		for _, pattern := range unusedKeys {
			if pattern == "build" || pattern == "restart" || slices.Contains(confiningKeys, pattern) { // asStackFile and confineStack handle them
				continue
			}
			each(service, pattern, func(parent mapping, key, path string) {
				delete(parent, key)
				noteIgnored(service, path)
				warnings = append(warnings, at+"."+path+" has no effect on a service")
			})
		}
	})
	for _, pattern := range []string{"gateway", "ip_range", "aux_addresses"} {
		each(file, "networks.*.ipam.config.*."+pattern, func(parent mapping, key, path string) {
			delete(parent, key)
			warnings = append(warnings, path+" has no effect on a network that spans nodes")
		})
	}
	return warnings
}

// noteIgnored keeps a key without effect visible in the status of its service. A warning that begins with the key will do.
func noteIgnored(service mapping, warning string) {
	key, _, _ := strings.Cut(warning, " ")
	addToLabel(section(service, "deploy"), taskopts.LabelIgnored, key)
}

// warnIgnored warns that a key of a model's service has no effect, and keeps that visible in its status.
func warnIgnored(s *types.ServiceConfig, key, when string) {
	logrus.Warnf("services.%s.%s has no effect %s", s.Name, key, when)
	s.Deploy = cmp.Or(s.Deploy, &types.DeployConfig{})
	s.Deploy.Labels = taskopts.AddIgnored(s.Deploy.Labels, key)
}
