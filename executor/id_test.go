// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"strconv"
	"strings"
	"testing"
	"testing/synctest"

	cerrdefs "github.com/containerd/errdefs"
	"github.com/moby/swarmkit/v2/agent/exec"

	"satld/executor/internal/record"
	"satld/executor/internal/spec"
	"satld/swarmspec"
)

// numericTask is the ID of a task whose hash begins with 12 digits.
const numericTask = "task76"

func TestHostNamesAreNotNumbers(t *testing.T) {
	for i := range 10000 {
		for _, id := range []string{newContainerID(), taskContainerID("task" + strconv.Itoa(i))} {
			if len(id) != 64 || strings.Trim(record.ShortID(id), "0123456789") == "" {
				t.Fatalf("ID %s", id)
			}
		}
	}
}

// A container that an earlier release has given such an ID still belongs to its task.
func TestTaskKeepsNumericID(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		defer func() { b.close() }()
		task, old := webTask(nil), swarmspec.TaskHash(numericTask)
		task.ID = numericTask
		if old == taskContainerID(task.ID) {
			t.Fatalf("ID %s has a letter", old)
		}
		rec, err := spec.TaskRecord(task, task.Spec.GetContainer())
		if err != nil {
			t.Fatal(err)
		}
		rec.ID = old
		if err := b.node.containerAPI.records.save(newContainer(rec)); err != nil {
			t.Fatal(err)
		}
		b.close()
		b.open()
		if err := controllerOf(t, b, task).Prepare(t.Context()); err != exec.ErrTaskPrepared {
			t.Errorf("Prepare: %v", err)
		}
		if _, err := b.node.Get(taskContainerID(task.ID)); !cerrdefs.IsNotFound(err) {
			t.Errorf("the task has a second container: %v", err)
		}
	})
}

var taskContainerID = swarmspec.ContainerID
