// SPDX-License-Identifier: BSD-2-Clause

package failures

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state"
	"github.com/moby/swarmkit/v2/manager/state/store"
	"pgregory.net/rapid"

	"satld/internal/store/limits"
)

// counter is a proposer that commits at once, so that objects get versions and
// creation times.
type counter struct{ index atomic.Uint64 }

func (c *counter) ProposeValue(_ context.Context, _ []api.StoreAction, commit func()) error {
	c.index.Add(1)
	if commit != nil {
		commit()
	}
	return nil
}

func (c *counter) GetVersion() *api.Version { return &api.Version{Index: c.index.Load()} }

func (c *counter) ChangesBetween(api.Version, api.Version) ([]state.Change, error) {
	return nil, errors.New("no history")
}

// reportStore returns a store with one service, and a task of each version.
func reportStore(t testing.TB, versions ...uint64) *store.MemoryStore {
	t.Helper()
	s := store.NewMemoryStore(&counter{})
	t.Cleanup(func() { s.Close() })
	err := s.Update(func(tx store.Tx) error {
		if err := store.CreateService(tx, &api.Service{ID: "svc", Spec: api.ServiceSpec{Annotations: api.Annotations{Name: "svc"}}}); err != nil {
			return err
		}
		for i, v := range versions {
			task := &api.Task{ID: fmt.Sprintf("task%03d", i), ServiceID: "svc", Slot: 1, SpecVersion: &api.Version{Index: v}}
			if err := store.CreateTask(tx, task); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func keptReports(t testing.TB, s *store.MemoryStore, service string) (out []Report) {
	t.Helper()
	var err error
	s.View(func(tx store.ReadTx) { out, err = Of(tx, service) })
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// TestReportsAreBounded checks that at most ten versions with ten reports each
// are kept, in whatever order tasks fail: the newest versions that have
// reports, and the first reports of each.
func TestReportsAreBounded(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		versions := rapid.SliceOfN(rapid.Uint64Range(0, 14), 1, 180).Draw(rt, "versions")
		s := reportStore(t, versions...)
		defer s.Close()
		arrived := map[uint64][]string{} // what a version was asked to keep, in order, since it was dropped last
		for i, v := range versions {
			id := fmt.Sprintf("task%03d", i)
			if err := Keep(s, id, json.RawMessage(`{}`)); err != nil {
				rt.Fatal(err)
			}
			arrived[v] = append(arrived[v], id)
			got := map[uint64][]string{}
			for _, r := range keptReports(t, s, "svc") {
				got[r.Version] = append(got[r.Version], r.TaskID)
			}
			if len(got) > maxReportVersions {
				rt.Fatalf("%d versions", len(got))
			}
			for kept, ids := range got {
				if len(ids) > maxReportsPerVersion {
					rt.Fatalf("version %d has %d reports", kept, len(ids))
				}
				slices.Sort(ids)
				if want := arrived[kept][:len(ids)]; !slices.Equal(ids, want) || len(ids) < min(len(arrived[kept]), maxReportsPerVersion) {
					rt.Fatalf("version %d has %q of %q", kept, ids, arrived[kept])
				}
			}
			for old := range arrived {
				if _, ok := got[old]; ok {
					continue
				}
				newer := 0
				for v := range arrived {
					if v > old {
						newer++
					}
				}
				if newer < maxReportVersions {
					rt.Fatalf("version %d was dropped, and only %d newer ones had reports", old, newer)
				}
			}
		}
	})
}

// TestOrphanedReportsAreSwept checks that the next report removes those of a
// service whose removal was interrupted.
func TestOrphanedReportsAreSwept(t *testing.T) {
	s := reportStore(t, 0, 1)
	err := s.Update(func(tx store.Tx) error {
		gone := &api.Service{ID: "gone", Spec: api.ServiceSpec{Annotations: api.Annotations{Name: "gone"}}}
		if err := store.CreateService(tx, gone); err != nil {
			return err
		}
		return store.CreateTask(tx, &api.Task{ID: "orphan", ServiceID: "gone"})
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := Keep(s, "orphan", []byte(`{}`)); err != nil {
		t.Fatal(err)
	}
	if err := s.Update(func(tx store.Tx) error { return store.DeleteService(tx, "gone") }); err != nil {
		t.Fatal(err)
	}
	if err := Keep(s, "task000", []byte(`{}`)); err != nil {
		t.Fatal(err)
	}
	if got := keptReports(t, s, "gone"); len(got) != 0 {
		t.Errorf("left: %+v", got)
	}
	if got := keptReports(t, s, "svc"); len(got) != 1 {
		t.Errorf("%+v", got)
	}
}

// TestReportsAreBoundedInSum checks that the oldest reports make room for those of other services.
func TestReportsAreBoundedInSum(t *testing.T) {
	s := reportStore(t)
	report := []byte(`"` + strings.Repeat("x", maxReport-2) + `"`)
	services := int(limits.Reports.Bytes/maxReport) + 5
	for i := range services {
		id := fmt.Sprint("s", i)
		err := s.Update(func(tx store.Tx) error {
			return errors.Join(store.CreateService(tx, &api.Service{ID: id, Spec: api.ServiceSpec{Annotations: api.Annotations{Name: id}}}), store.CreateTask(tx, &api.Task{ID: id, ServiceID: id}))
		})
		if err := errors.Join(err, Keep(s, id, report)); err != nil {
			t.Fatal(err)
		}
	}
	for i, want := range map[int]int{0: 0, 5: 0, services / 10: 1, services - 1: 1} {
		if got := len(keptReports(t, s, fmt.Sprint("s", i))); got != want {
			t.Errorf("service %d of %d has %d reports, want %d", i, services, got, want)
		}
	}
}
