// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"cmp"
	"fmt"

	"github.com/docker/docker/api/types/swarm"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/preset"
	"satld/internal/model/remedy"
	"satld/internal/model/traits"
	"satld/internal/store/storepeek"
)

// GapWarning names the preset if replacing the only task of a service would stop it before its successor starts, and the
// preset would not. Otherwise it returns "". declared is what the client has sent for next. current is nil at creation.
func (k *Checker) GapWarning(declared *swarm.ServiceSpec, next *api.ServiceSpec, current *api.Service) string {
	choseOrder := cmp.Or(declared.UpdateConfig, &swarm.UpdateConfig{}).Order != ""
	chosePreset := cmp.Or(next.Annotations.Labels[preset.Label], k.clusterLabels()[preset.Label]) != "" // or none
	if r := next.GetReplicated(); current == nil || choseOrder || chosePreset || r != nil && r.Replicas != 1 {
		return ""
	}
	d := k.traitsOf(next, traits.Seen{Unnamed: k.unnamedOf(current)})
	if d.Order != traits.StopFirst || d.Overlap != traits.Freely || d.Lifetime.IsJob() || k.runningTasks(current) != 1 {
		return ""
	}
	name := next.Annotations.Name
	return fmt.Sprintf("WARNING: service %s has one task, which this update stops first, so any request to it fails until the new one serves. "+
		"To avoid that, choose the preset%s", name, remedy.For(name, next.Annotations.Labels).How(remedy.Preset.To(preset.Production)))
}

func (k *Checker) runningTasks(s *api.Service) (n int) {
	k.Cluster.Store().View(func(tx store.ReadTx) {
		for t := range storepeek.EachTaskOf(tx, s.ID) {
			if t.Status.State == api.TaskStateRunning && t.DesiredState == api.TaskStateRunning {
				n++
			}
		}
	})
	return n
}
