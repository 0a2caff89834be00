// SPDX-License-Identifier: BSD-2-Clause

// Package specs reads the specs of services, and compares them with those of tasks.
package specs

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"math"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/api/defaults"
	swarm "github.com/moby/swarmkit/v2/manager/orchestrator"

	"satld/internal/model/dockerlabel"
	"satld/internal/model/restart"
	"satld/internal/model/revision"
	"satld/internal/model/rolloutstate"
	"satld/internal/model/taskstate"
	"satld/internal/model/traits"
	"satld/swarmspec"
)

// LabelRebalance is the service label that lets tasks move to nodes with fewer tasks: "true".
const LabelRebalance = "satl.rebalance"

// PerNode reports whether the slots of a service or job are its nodes.
func PerNode(s *api.Service) bool { return swarm.IsGlobalService(s) || swarm.IsGlobalJob(s) }

// Managed reports whether a service has replicas and rollouts, as opposed to the runs of a job.
func Managed(s *api.Service) bool { return swarm.IsGlobalService(s) || swarm.IsReplicatedService(s) }

// Stacked reports whether a service belongs to a stack.
func Stacked(s *api.Service) bool { return s.Spec.Annotations.Labels[dockerlabel.Stack] != "" }

// EndsByDesign reports whether a service is a job, or is used like one. It
// is a forecast for the next task, so it also holds before the first has run, and while one runs.
func EndsByDesign(service *api.Service, tasks []*api.Task) bool {
	if restart.Always(&service.Spec.Task) {
		return false // which spares most services a look at all their tasks
	}
	return traits.OfService(&service.Spec, tasks...).RunsOnce()
}

// MayMigrate reports whether a spec has the settings that all releases of `satl compose` give a migration. A server may have them too.
func MayMigrate(spec *api.ServiceSpec) bool {
	continues := spec.Update != nil && spec.Update.FailureAction == api.UpdateConfig_CONTINUE
	return continues && spec.GetReplicated() != nil && !restart.Always(&spec.Task)
}

// Rebalances reports whether a service's tasks may move to other nodes.
func Rebalances(s *api.Service) bool {
	return s != nil && s.Spec.GetReplicated() != nil && s.Spec.Annotations.Labels[LabelRebalance] == "true"
}

// WantsCanaries reports whether the updates of a service begin with canaries.
func WantsCanaries(spec *api.ServiceSpec) bool {
	config, _ := swarmspec.CanariesOf(spec.Annotations.Labels) // the API refuses invalid labels
	return config.Count > 0
}

// SameImage reports whether two specs run the same image.
func SameImage(a, b *api.TaskSpec) bool {
	x, y := a.GetContainer(), b.GetContainer()
	return x != nil && y != nil && x.Image == y.Image
}

// ProgramOf returns the digest of a spec's image and command.
func ProgramOf(t *api.TaskSpec) taskstate.Program {
	sum := sha256.New()
	if c := t.GetContainer(); c != nil {
		fmt.Fprintf(sum, "%q %q %q", c.Image, c.Command, c.Args)
	}
	return taskstate.Program(hex.EncodeToString(sum.Sum(nil)[:8]))
}

// SameVersion reports whether two versions are known and equal.
func SameVersion(a, b *api.Version) bool {
	return a != nil && b != nil && *a == *b
}

// Fallback returns the spec of the stable revision or, if none has completed, the previous one.
func Fallback(s *api.Service, h revision.History) (*api.ServiceSpec, *api.Version) {
	switch stable := h.Stable(); stable {
	case nil:
		return s.PreviousSpec, s.PreviousSpecVersion
	case h.Current():
		return nil, nil
	default:
		return stable.Spec, stable.Version
	}
}

// Config is an update or rollback configuration with defaults applied.
type Config struct {
	Parallelism int // 0 means all slots at a time
	Window      time.Duration
	Delayed     bool // it has a delay between slots, which is part of Window
	StartFirst  bool
	Action      api.UpdateConfig_FailureAction
	Ratio       float32
}

// UpdateConfig returns the configuration of a service's updates.
func UpdateConfig(s *api.Service) Config { return configOf(s.Spec.Update, defaults.Service.Update) }

// RolloutConfig returns the configuration of a service's present update or rollback.
func RolloutConfig(s *api.Service) Config {
	if rolloutstate.Of(s.UpdateStatus).IsRollback() {
		return configOf(s.Spec.Rollback, defaults.Service.Rollback)
	}
	return UpdateConfig(s)
}

// configOf applies the defaults in unset to a configuration, which may be nil.
func configOf(c, unset *api.UpdateConfig) Config {
	c = cmp.Or(c, unset)
	return Config{
		Parallelism: int(min(c.Parallelism, 1<<30)),
		// A delay longer than the monitoring period would hide failures (case update-2).
		Window:     max(restart.Duration(c.Monitor, restart.Duration(unset.Monitor, 0)), c.Delay),
		Delayed:    c.Delay > 0,
		StartFirst: c.Order == api.UpdateConfig_START_FIRST,
		Action:     c.FailureAction,
		Ratio:      c.MaxFailureRatio,
	}
}

// AtATime returns how many slots may change at a time.
func (c Config) AtATime() int { return cmp.Or(c.Parallelism, math.MaxInt) }

// TooMany reports whether more slots failed than allowed.
func (c Config) TooMany(failed, total int) bool {
	return failed > 0 && float32(failed)/float32(total) > c.Ratio
}

// Exceeds reports whether the failures stop the rollout.
func (c Config) Exceeds(failed, total int) bool {
	return c.Action != api.UpdateConfig_CONTINUE && c.TooMany(failed, total)
}
