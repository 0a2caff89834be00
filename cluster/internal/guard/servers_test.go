// SPDX-License-Identifier: BSD-2-Clause

package guard

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/ca"
	"github.com/moby/swarmkit/v2/manager/state/store"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"satld/cluster/internal/keys"
)

// output is a stream with one message of task output.
type output struct {
	api.LogBroker_PublishLogsServer
	task string
}

func (p output) Recv() (*api.PublishLogsMessage, error) {
	return &api.PublishLogsMessage{Messages: []api.LogMessage{{Context: api.LogContext{TaskID: p.task}}}}, nil
}

// TestOwnLogs checks that a node can publish the output of its own tasks only.
func TestOwnLogs(t *testing.T) {
	s := store.NewMemoryStore(nil)
	defer s.Close()
	if err := s.Update(func(tx store.Tx) error {
		return errors.Join(store.CreateTask(tx, &api.Task{ID: "own", NodeID: "a"}), store.CreateTask(tx, &api.Task{ID: "other", NodeID: "b"}))
	}); err != nil {
		t.Fatal(err)
	}
	for task, want := range map[string]codes.Code{"own": codes.OK, "gone": codes.OK, "other": codes.PermissionDenied} {
		if _, err := (nodeLogStream{output{task: task}, s, "a"}).Recv(); status.Code(err) != want {
			t.Errorf("%s: %v", task, err)
		}
	}
}

// The leader issues certificates again once its clock has reached the root's validity.
func TestSignerAfterClockSetBack(t *testing.T) {
	const back = 10 * 365 * 24 * time.Hour
	dir := t.TempDir()
	var cluster *api.Cluster
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(back)
		id, err := keys.OpenIdentity(t.Context(), dir, true, 0, nil)
		if err != nil {
			t.Fatal(err)
		}
		defer id.Close()
		root := id.Sec.RootCA()
		cluster = &api.Cluster{
			ID: id.ClusterID(), Spec: api.ClusterSpec{Annotations: api.Annotations{Name: store.DefaultClusterName}, CAConfig: ca.DefaultCAConfig()},
			RootCA: api.RootCA{CAKey: id.RootKey(), CACert: root.Certs, CACertHash: root.Digest.String()},
		}
		if err := id.ForgetRootKey(); err != nil {
			t.Fatal(err)
		}
	})
	synctest.Test(t, func(t *testing.T) { // every bubble begins at the same time
		id, err := keys.OpenIdentity(t.Context(), dir, false, 0, nil)
		if err != nil {
			t.Fatal(err)
		}
		defer id.Close()
		s := store.NewMemoryStore(nil)
		defer s.Close()
		if err := s.Update(func(tx store.Tx) error { return store.CreateCluster(tx, cluster) }); err != nil {
			t.Fatal(err)
		}
		server := &CAServer{Server: ca.NewServer(s, id.Sec), store: s}
		if err := server.loadSigner(t.Context()); err == nil || !strings.Contains(err.Error(), "check its clock") {
			t.Errorf("before the root is valid: %v", err)
		}
		time.Sleep(back)
		if err := server.loadSigner(t.Context()); err != nil {
			t.Fatal(err)
		}
		if _, err := server.RootCA().Signer(); err != nil {
			t.Error(err)
		}
	})
}
