// SPDX-License-Identifier: BSD-2-Clause

package swarmspec

import (
	"encoding/json"
	"path"
	"slices"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/traits"
)

// Labels that the allocator sets on tasks with bind mounts.
const (
	// LabelInUse lists the sources that services keep data in, as a JSON array. The node must not create them.
	LabelInUse = "satl.bind.in-use"
	// LabelDisks lists the mount points of the disks with data, which are sources or above these, in the same form.
	LabelDisks = "satl.bind.disks"
)

// BindMounts returns the bind mounts of a task that may have data. Only a node knows whether they do.
func BindMounts(spec *api.TaskSpec) []api.Mount {
	return traits.Describe(traits.FromTemplate(spec), traits.Seen{}).Binds()
}

// InUse reports whether a task's LabelInUse lists a source.
func InUse(t *api.Task, source string) bool { return lists(t.Annotations.Labels[LabelInUse], source) }

// OnDisk reports whether a task's LabelDisks lists a source.
func OnDisk(t *api.Task, source string) bool { return lists(t.Annotations.Labels[LabelDisks], source) }

func lists(label, source string) bool {
	var sources []string
	err := json.Unmarshal([]byte(label), &sources)
	return err == nil && slices.Contains(sources, path.Clean(source))
}

// FormatSources returns a value of LabelInUse or LabelDisks, which is "" without sources.
func FormatSources(sources []string) string {
	if len(sources) == 0 {
		return ""
	}
	text, _ := json.Marshal(sources) // strings cannot fail
	return string(text)
}
