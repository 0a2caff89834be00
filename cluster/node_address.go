// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"context"
	"maps"

	"github.com/moby/swarmkit/v2/api"

	"satld/swarmspec"
)

// addressedExecutor is an executor that adds this node's addresses to its description.
type addressedExecutor struct {
	Executor
	addr     string
	dataPath string
}

// Describe implements exec.Executor.
func (l addressedExecutor) Describe(ctx context.Context) (*api.NodeDescription, error) {
	d, err := l.Executor.Describe(ctx)
	if err != nil {
		return nil, err
	}
	d = d.Copy()
	if d.Engine == nil {
		d.Engine = new(api.EngineDescription)
	}
	labels := maps.Clone(d.Engine.Labels)
	if labels == nil {
		labels = make(map[string]string)
	}
	labels[AddrLabel] = l.addr
	delete(labels, swarmspec.DataPathLabel)
	if l.dataPath != "" {
		labels[swarmspec.DataPathLabel] = l.dataPath
	}
	d.Engine.Labels = labels
	return d, nil
}
