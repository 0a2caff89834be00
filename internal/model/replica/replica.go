// SPDX-License-Identifier: BSD-2-Clause

// Package replica lets the replica of a service outlast its tasks, as Docker's container outlasts its processes.
//
// `satl compose` gives a service an ID, and any other service has a Derived one. The orchestrator passes it to the tasks
// of one slot. The further replicas have that ID with their number, or with their node if the service is global. A task
// with unnamed volumes has its ID as its host name, and so has the first replica of a Compose service.
//
// A node marks the unnamed volumes of a task with a Claim. The leader chooses among the claims, and tells the tasks
// which Volumes to mount. A task starts only after that. A migration claims a volume only if it has changed it.
//
// The node also puts a Mark on each volume that the replica writes to, named or not. Exports and clones carry the
// marks, and the leader gives a new service the ID and the unnamed volumes that such copies name.
//
// Rules: docs/reference/compose.md.
package replica

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"maps"
	"regexp"
	"strconv"
	"strings"

	"github.com/moby/swarmkit/v2/api"
)

// These labels are satld's own records, and no settings.
const (
	// Label has the ID on a service or a task, and the Claim on a volume.
	Label = "satl.replica"
	// LabelVolumes has the Volumes of a task.
	LabelVolumes = Label + ".volumes"
	// LabelPristine has the fingerprints by which a node recognizes that an unnamed volume has only the files of an image.
	LabelPristine = Label + ".pristine"
	// LabelOfImage is "true" on an unnamed volume that an image has asked for, and "false" if the spec has.
	LabelOfImage = Label + ".of-image"
)

// ID identifies a replica, and is "" for tasks that have nothing in common. That of a service and its first replica has the
// form of a container's short ID. Release 0.7.0 ignores those of further replicas, such as c47a09e1b2d3-2, and derived
// ones, such as s47a09e1b2d3.
type ID string

const idLength = 12

var idPattern = regexp.MustCompile(`^[0-9a-fs][0-9a-f]{11}(-[1-9][0-9]{0,8}|-n[0-9a-f]{11})?$`)

// NewID returns a random ID.
func NewID() ID {
	raw := make([]byte, idLength/2)
	_, _ = rand.Read(raw) // never fails
	return idFrom(raw)
}

// StableID returns the ID that follows from the names of a task's project and service. It never changes, because
// programs store their data under their hostname.
func (t Task) StableID() ID {
	sum := sha256.Sum256([]byte(t.Stack + "\x00" + t.FileKey()))
	return idFrom(sum[:idLength/2])
}

func idFrom(raw []byte) ID {
	raw[0] |= 0xc0 // resolvers take a name of digits for an address
	return ID(hex.EncodeToString(raw))
}

// First returns the ID of the service and its first replica.
func (id ID) First() ID { return id[:min(len(id), idLength)] }

// IsFirst reports whether it is the ID of a first replica.
func (id ID) IsFirst() bool { return len(id) == idLength }

// IsFurther reports whether it is the ID of a further replica.
func (id ID) IsFurther() bool { return len(id) > idLength }

// Number returns which replica of its service it names, counted from 1. It returns 0 for none, and for that of a node.
func (id ID) Number() uint64 {
	if id.IsFirst() {
		return 1
	}
	_, text, _ := strings.Cut(string(id), "-")
	number, _ := strconv.ParseUint(text, 10, 64) // 0 unless it is a number
	return number
}

// Numbered returns the ID of the service's replica with a Number.
func (id ID) Numbered(number uint64) ID {
	switch number {
	case 0:
		return ""
	case 1:
		return id.First()
	}
	return id.First() + "-" + ID(strconv.FormatUint(number, 10))
}

// OnNode returns the ID of a global service's replica on a node.
func (id ID) OnNode(nodeID string) ID { return id.First() + "-n" + digestOf(nodeID) }

// Record returns the ID of the store's resource that says which unnamed volumes a replica has.
func (id ID) Record() string { return "unnamed-" + string(id) }

// OfContainer returns the ID with which a container keeps its default host name.
func OfContainer(containerID string) ID { return parse(containerID[:min(len(containerID), idLength)]) }

// In returns the ID in the labels of a service or a task.
func In(labels map[string]string) ID { return parse(labels[Label]) }

// Of returns the ID of a task.
func Of(t *api.Task) ID { return In(t.Annotations.Labels) }

func parse(text string) ID {
	if text == "" || !idPattern.MatchString(text) {
		return ""
	}
	return ID(text)
}

// Put returns labels with the ID, or without any for "". It does not change its argument.
func (id ID) Put(labels map[string]string) map[string]string {
	if In(labels) == id {
		return labels
	}
	out := make(map[string]string, len(labels)+1)
	maps.Copy(out, labels)
	if id == "" {
		delete(out, Label)
	} else {
		out[Label] = string(id)
	}
	return out
}

// Claim says that a task keeps an unnamed volume for its replica.
type Claim struct {
	Replica ID
	TaskID  string
	Target  string // in the container
}

// String returns the value of a volume's Label.
func (c Claim) String() string { return string(c.Replica) + ":" + c.TaskID + ":" + c.Target }

// ClaimIn returns the claim in the labels of a volume, or zero.
func ClaimIn(labels map[string]string) Claim {
	fields := strings.SplitN(labels[Label], ":", 3)
	if len(fields) != 3 || parse(fields[0]) == "" {
		return Claim{}
	}
	return Claim{ID(fields[0]), fields[1], fields[2]}
}

// Volumes has the names of a replica's unnamed volumes, by their targets.
type Volumes map[string]string

// HasVolumes reports whether the leader has given a task any.
func HasVolumes(t *api.Task) bool { return t.Annotations.Labels[LabelVolumes] != "" }

// VolumesOf returns those that the leader has given a task.
func VolumesOf(t *api.Task) Volumes {
	text := t.Annotations.Labels[LabelVolumes]
	if text == "" {
		return nil
	}
	var v Volumes
	_ = json.Unmarshal([]byte(text), &v) // only String writes it
	return v
}

// String returns the value of LabelVolumes, which is "" without volumes.
func (v Volumes) String() string {
	if len(v) == 0 {
		return ""
	}
	text, _ := json.Marshal(v) // strings cannot fail
	return string(text)
}
