// SPDX-License-Identifier: BSD-2-Clause

package replica

import (
	"cmp"
	"maps"
	"strconv"
	"strings"

	"satld/internal/model/dockerlabel"
)

// Further labels of Docker Compose. Tasks must never get com.docker.compose.config-hash or com.docker.compose.oneoff: by
// these it selects the containers that it starts, replaces and removes.
const (
	labelNumber  = "com.docker.compose.container-number"
	labelVersion = "com.docker.compose.version"
)

// LabelKey has the name of a service in its stack's file, if its own name does not end with that.
const LabelKey = "satl.stack.service"

// LabelContainerName has the key container_name of a Compose service. It is a service label, so that it replaces no task.
const LabelContainerName = "satl.stack.container-name"

// Task derives the name and labels by which tools find a stack's task as a container of Docker Compose. They are not
// in its spec, where they would replace the tasks of deployed projects. Without a Stack, it has neither.
type Task struct {
	Stack, Service string
	Key            string // the value of LabelKey
	ContainerName  string // the value of LabelContainerName
	Slot           uint64
}

// FileKey returns the name of the service in its stack's file.
func (t Task) FileKey() string { return cmp.Or(t.Key, strings.TrimPrefix(t.Service, t.Stack+"_")) }

// number returns the number of the replica. A global service has no slots, and a job counts them from 0.
func (t Task) number() string { return strconv.FormatUint(max(t.Slot, 1), 10) }

// Name returns a name such as shop-web-1.
func (t Task) Name() string {
	if t.Stack == "" {
		return ""
	}
	return t.Stack + "-" + t.FileKey() + "-" + t.number()
}

// Names returns Name, and the container_name if this is the first replica.
func (t Task) Names() []string {
	switch {
	case t.Stack == "":
		return nil
	case t.ContainerName == "" || t.Slot > 1:
		return []string{t.Name()}
	}
	return []string{t.Name(), t.ContainerName}
}

// Labels returns the labels to show in addition to the container's own.
func (t Task) Labels(own map[string]string) map[string]string {
	if t.Stack == "" {
		return nil
	}
	labels := map[string]string{dockerlabel.ComposeProject: t.Stack, dockerlabel.ComposeService: t.FileKey(), labelNumber: t.number()}
	// The user's own values stay, but not those that Docker Compose has built into the image.
	if own[labelVersion] == "" {
		maps.DeleteFunc(labels, func(name, _ string) bool { return own[name] != "" })
	}
	return labels
}
