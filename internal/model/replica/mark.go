// SPDX-License-Identifier: BSD-2-Clause

package replica

import (
	"encoding/json"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"time"
)

// labelMark begins the label of each Mark on a volume, which ends with its Key. Services may share a volume.
const labelMark = Label + ".of."

// Mark records on a volume which replica writes to it, so that a copy of the volume can bring that replica back.
type Mark struct {
	Stack   string
	Key     string // the service's name in the stack's file
	Replica ID
	Target  string `json:",omitempty"` // where the replica has it as an unnamed volume
	Used    int64  // when the last task with it was created, in Unix milliseconds
	// Copied is when an import or a clone created the volume, in Unix milliseconds. The first task that writes
	// to the copy replaces the mark, so `down` ends a restored replica like any other.
	Copied int64 `json:",omitempty"`
}

// Mark returns the mark of a replica's task. target is "" for a named volume.
func (t Task) Mark(id ID, target string, created time.Time) Mark {
	return Mark{Stack: t.Stack, Key: t.FileKey(), Replica: id, Target: target, Used: created.UnixMilli()}
}

// Is reports whether a task belongs to a service of that name in its stack's file.
func (t Task) Is(key string) bool { return t.Stack != "" && t.FileKey() == key }

// Check returns an error if no task can have written the mark.
func (m Mark) Check() error {
	switch {
	case m.Stack == "" || m.Key == "":
		return fmt.Errorf("replica %q has no project or no service", m.Replica)
	case parse(string(m.Replica)) == "":
		return fmt.Errorf("%q is not the ID of a replica", m.Replica)
	case m.Target != "" && !path.IsAbs(m.Target):
		return fmt.Errorf("the path %q of an unnamed volume is not absolute", m.Target)
	}
	return nil
}

// AddTo writes the mark into the labels of a volume.
func (m Mark) AddTo(labels map[string]string) {
	text, _ := json.Marshal(m) // strings and numbers cannot fail
	labels[labelMark+m.Key] = string(text)
}

// MarksIn returns the valid marks in the labels of a volume, ordered by Key.
func MarksIn(labels map[string]string) (marks []Mark) {
	for _, name := range slices.Sorted(maps.Keys(labels)) {
		key, isMark := strings.CutPrefix(name, labelMark)
		if !isMark {
			continue
		}
		var m Mark
		if json.Unmarshal([]byte(labels[name]), &m) == nil && m.Key == key && m.Check() == nil {
			marks = append(marks, m)
		}
	}
	return marks
}
