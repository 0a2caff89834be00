// SPDX-License-Identifier: BSD-2-Clause

// Only on Linux: limits the daemon's memory with a cgroup.

package cluster

import (
	"context"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/encryption"
	"github.com/moby/swarmkit/v2/manager/orchestrator"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/raft"
	"satld/test/e2e/internal/harness"
)

// editStore kills the daemon and writes to its store, without the checks of the API.
func editStore(d *harness.Daemon, edit func(*store.MemoryStore) error) {
	d.T.Helper()
	must := func(err error) {
		d.T.Helper()
		if err != nil {
			d.T.Fatal(err)
		}
	}
	id, addr, _ := strings.Cut(d.Docker("node", "inspect", "-f", "{{.ID}} {{.ManagerStatus.Addr}}", "self"), " ")
	d.Kill()
	text, err := os.ReadFile(filepath.Join(d.State, "certificates", "swarm-node.key"))
	must(err)
	block, _ := pem.Decode(text)
	key, err := base64.StdEncoding.DecodeString(block.Headers["satl-store-keys"])
	must(err)
	key, err = encryption.Decrypt(key, encryption.NoopCrypter)
	must(err)
	n, err := raft.Open(raft.Config{
		Dir: filepath.Join(d.State, "raft"), ID: id, Addr: addr, Keys: []raft.Key{raft.Key(key)}, Logger: slog.New(slog.DiscardHandler),
		// A busy machine may take long for a write, and for a snapshot that Close has to wait for.
		ProposeTimeout: time.Hour, CloseTimeout: time.Hour,
	})
	must(err)
	ctx, cancel := context.WithCancel(d.T.Context())
	defer cancel()
	must(errors.Join(n.Run(ctx, func(context.Context) error {
		defer cancel()
		return edit(n.Store())
	}), n.Close()))
}

// encodedContainer is a task's runtime that is already encoded. The store neither copies nor
// encodes it again, and the daemon decodes it as a usual container.
type encodedContainer struct {
	*api.TaskSpec_Container // nil; makes this type a runtime
	data                    []byte
}

func (c encodedContainer) Size() int                        { return len(c.data) }
func (c encodedContainer) MarshalTo(to []byte) (int, error) { return copy(to, c.data), nil }

// Older versions accepted a service with 100,000 labels and 500 replicas, and were killed while they
// created its tasks.
func TestLimitsOldStore(t *testing.T) {
	harness.Alone(t)
	d := capped(t)
	d.Create("web", nil)
	web := d.AwaitTask(30*time.Second, "web", "runs", func(t harness.Task) bool { return !harness.NotRunning(t) })
	d.Create("huge", nil, onNoNode, harness.Replicas(0))
	id := d.Service("huge").ID
	editStore(d, func(s *store.MemoryStore) error {
		var tasks []*api.Task
		var grown encodedContainer
		err := s.Update(func(tx store.Tx) (err error) {
			huge := store.GetService(tx, id)
			for slot := range uint64(100) {
				tasks = append(tasks, orchestrator.NewTask(nil, huge, slot+1, ""))
				if err := store.CreateTask(tx, tasks[slot]); err != nil {
					return err
				}
			}
			huge.Spec.Task.GetContainer().Labels = manyLabels(100_000)
			huge.Spec.GetReplicated().Replicas = 500
			grown.data, err = (&api.TaskSpec{Runtime: huge.Spec.Task.Runtime}).Marshal()
			return errors.Join(err, store.UpdateService(tx, huge))
		})
		// The tasks grow afterwards, because the store refuses to create them so.
		for _, t := range tasks {
			t.Spec.Runtime = grown
			err = errors.Join(err, s.Update(func(tx store.Tx) error { return store.UpdateTask(tx, t) }))
		}
		return err
	})
	d.Start()
	harness.Eventually(t, 2*time.Minute, "the log names the limit", func() bool {
		log, err := os.ReadFile(d.Log.Name())
		return err == nil && strings.Contains(string(log), "service huge gets no further tasks")
	})
	awaitTasks(d, "the excess tasks are gone", "", func(all, _ int) bool { return all == 2 })
	if got := len(d.Service("huge").Spec.TaskTemplate.ContainerSpec.Labels); got != 100_000 {
		t.Errorf("the service has %d labels, want all", got)
	}
	d.Refused("the largest is service huge", "service", "scale", "-d", "huge=501")
	// A busy disk can take longer for these megabytes than a request waits, and the write may still happen.
	harness.Eventually(t, 4*time.Minute, "the service scales to 400, and from there to 1", func() bool {
		huge, scale := d.Service("huge"), "huge=400"
		switch replicas := *huge.Spec.Mode.Replicated.Replicas; {
		case replicas == 400:
			scale = "huge=1"
		case replicas == 1 && *huge.PreviousSpec.Mode.Replicated.Replicas == 400:
			return true
		}
		_, stderr, err := d.Try("service", "scale", "-d", scale)
		if err != nil && !slices.ContainsFunc([]string{unknownWords, ": try again", "out of sequence"}, func(s string) bool { return strings.Contains(stderr, s) }) {
			t.Fatalf("scale %s: %v: %s", scale, err, stderr)
		}
		return false
	})
	d.Refused(`the limit "workload"`, "service", "rollback", "-d", "huge")
	d.Docker("service", "rm", "huge")
	awaitTasks(d, "one task is left", "", func(all, _ int) bool { return all == 1 })
	if now := d.Running("web"); len(now) != 1 || now[0].Status.ContainerStatus != web.Status.ContainerStatus {
		t.Errorf("the running task was %+v, and is now %+v", web, now)
	}
	d.LogPeak("the removal")
}
