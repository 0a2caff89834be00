// SPDX-License-Identifier: BSD-2-Clause

package limits

import (
	"errors"
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"
)

func labels(n int) map[string]string {
	m := map[string]string{}
	for i := range n {
		m[fmt.Sprint("com.example.label", i)] = "a value of the label"
	}
	return m
}

func spec(name string, labelCount int, replicas uint64) *api.ServiceSpec {
	return &api.ServiceSpec{
		Annotations: api.Annotations{Name: name},
		Task:        api.TaskSpec{Runtime: &api.TaskSpec_Container{Container: &api.ContainerSpec{Image: "app", Labels: labels(labelCount)}}},
		Mode:        &api.ServiceSpec_Replicated{Replicated: &api.ReplicatedService{Replicas: replicas}},
	}
}

func TestSizeIsNearWhatACopyAllocates(t *testing.T) {
	for _, c := range []*api.ContainerSpec{{Labels: labels(7200)}, {Env: make([]string, 50_000)}, {Mounts: make([]api.Mount, 10_000)}} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		copied := c.Copy()
		runtime.ReadMemStats(&after)
		if got, want := Size(copied), int64(after.TotalAlloc-before.TotalAlloc); got < want*2/3 || got > 2*want {
			t.Errorf("Size = %d, but a copy allocates %d", got, want)
		}
	}
}

func TestWorkload(t *testing.T) {
	services := func(specs ...*api.ServiceSpec) func(store.ReadTx) error {
		return func(tx store.ReadTx) error { return CheckServices(tx, specs...) }
	}
	job, global, attached := spec("a", 1000, 0), spec("a", 9000, 0), spec("a", 0, 1000)
	job.Mode = &api.ServiceSpec_ReplicatedJob{ReplicatedJob: &api.ReplicatedJob{MaxConcurrent: 1, TotalCompletions: 1000}}
	global.Mode = &api.ServiceSpec_Global{Global: &api.GlobalService{}}
	attached.Task.Networks = []*api.NetworkAttachmentConfig{{Target: "net"}}
	var usual []*api.ServiceSpec // the example of docs/reference/limits.md
	for i := range 500 {
		s := spec(fmt.Sprint("s", i), 10, 12)
		for range 20 {
			s.Task.GetContainer().Env = append(s.Task.GetContainer().Env, strings.Repeat("x", 40))
		}
		usual = append(usual, s)
	}
	templated := spec("a", 0, 100)
	templated.Task.GetContainer().Env = []string{"A={{range 100000}}0123456789{{end}}"}
	huge := &api.Service{Spec: *spec("a", 20_000, 50_000)}
	for _, c := range []struct {
		name   string
		stored *api.Service
		check  func(store.ReadTx) error
		limit  string // "" if accepted
	}{
		{"usual services", nil, services(usual...), ""},
		{"most replicas", nil, services(spec("a", 0, ServiceTasks)), ""},
		{"too many replicas", nil, services(spec("a", 0, ServiceTasks+1)), "tasks of a service"},
		{"completions", nil, services(job), "workload"},
		{"templates of each task", nil, services(templated), "workload"},
		{"global", nil, services(global), "workload"},
		{"copies of a network", nil, services(attached), "workload"},
		{"sum", &api.Service{Spec: *spec("a", 1000, 300)}, services(spec("b", 1000, 300)), "workload"},
		{"update", &api.Service{Spec: *spec("a", 1000, 300)}, services(spec("a", 1000, 301)), ""},
		{"rollout may be rolled back", &api.Service{Spec: *spec("a", 0, 300), PreviousSpec: spec("a", 1000, 300), UpdateStatus: &api.UpdateStatus{State: api.UpdateStatus_PAUSED}},
			services(spec("b", 1000, 300)), "workload"},
		{"old service shrinks", huge, services(spec("a", 20_001, 40_000)), ""},
		{"old service grows", huge, services(spec("a", 20_001, 50_000)), "service spec"},
		{"default log driver", &api.Service{Spec: *spec("a", 0, 1000)}, func(tx store.ReadTx) error {
			return CheckCluster(tx, &api.ClusterSpec{TaskDefaults: api.TaskDefaults{LogDriver: &api.Driver{Options: labels(1000)}}})
		}, "workload"},
		{"network on each node", &api.Service{Spec: *spec("a", 1000, 380)}, func(tx store.ReadTx) error {
			return CheckNetwork(tx, &api.Network{ID: "new", Spec: api.NetworkSpec{Annotations: api.Annotations{Labels: labels(2000)}}})
		}, "workload"},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := store.NewMemoryStore(nil)
			defer s.Close()
			err := s.Update(func(tx store.Tx) error {
				err := store.CreateNetwork(tx, &api.Network{ID: "net", Spec: api.NetworkSpec{Annotations: api.Annotations{Name: "net", Labels: labels(500)}}})
				for i := range 60 {
					err = errors.Join(err, store.CreateNode(tx, &api.Node{ID: fmt.Sprint(i)}))
				}
				if c.stored != nil {
					c.stored.ID = "stored"
					err = errors.Join(err, store.CreateService(tx, c.stored))
				}
				return errors.Join(err, c.check(tx))
			})
			if (err == nil) != (c.limit == "") || err != nil && !strings.Contains(err.Error(), `the limit "`+c.limit) {
				t.Errorf("got %v, want the limit %q", err, c.limit)
			}
		})
	}
}

func TestWorkloadSetting(t *testing.T) {
	s := store.NewMemoryStore(nil)
	defer s.Close()
	var specs []*api.ServiceSpec // the example of docs/reference/limits.md
	for i := range 100 {
		specs = append(specs, spec(fmt.Sprint("s", i), 0, 1000))
	}
	check := func() (err error) {
		s.View(func(tx store.ReadTx) { err = CheckServices(tx, specs...) })
		return err
	}
	if err := check(); err == nil || !strings.Contains(err.Error(), "--workload-limit") {
		t.Errorf("by default: %v, want a refusal that names the setting", err)
	}
	SetWorkload(512 << 20)
	defer SetWorkload(DefaultWorkload)
	if err := check(); err != nil || Tasks().Bytes <= Workload().Bytes {
		t.Errorf("with %v: %v, and %v", Workload(), err, Tasks())
	}
}

func TestCheckDoesNotGrowWithTheServices(t *testing.T) {
	cost := func(services int) float64 {
		s := store.NewMemoryStore(nil)
		defer s.Close()
		for i := range services {
			id := fmt.Sprint(i)
			if err := s.Update(func(tx store.Tx) error { return store.CreateService(tx, &api.Service{ID: id, Spec: *spec(id, 5, 1)}) }); err != nil {
				t.Fatal(err)
			}
		}
		return testing.AllocsPerRun(3, func() {
			s.View(func(tx store.ReadTx) {
				if err := CheckServices(tx, spec("new", 5, 1)); err != nil {
					t.Error(err)
				}
			})
		})
	}
	if few, many := cost(30), cost(300); many > 1.5*few {
		t.Errorf("%v allocations beside 300 services, %v beside 30", many, few)
	}
}

func TestTemplateSize(t *testing.T) {
	for text, fits := range map[string]bool{
		`data-{{.Task.Slot}}`:                                                   true,
		`{{printf "%s:8080/%03s" .Service.Name .Task.Slot}}`:                    true,
		`{{range $k, $v := .Service.Labels}}{{$k}}={{$v | urlquery}}{{end}}`:    true,
		`{{define "n"}}{{join "-" .ID .Hostname}}{{end}}{{template "n" .Node}}`: true,
		`{{if eq .Task.Slot "1"}}{{secret "a"}}{{else}}{{env "B"}}{{end}}`:      true,
		`{{if eq .Task.Slot "2"}}{{range 9999999999}}x{{end}}{{end}}`:           false,
		`{{range 9999}}{{range 9999}}{{end}}{{end}}`:                            false,
		`{{$n := 9999999999}}{{range $n}}x{{end}}`:                              false,
		`{{$x := "x"}}{{range 40}}{{$x = print $x $x}}{{end}}`:                  false,
		`{{printf "%999999v" .Service.Labels}}`:                                 false,
		`{{printf "%*v" 999999 .Service.Labels}}`:                               false,
		`{{"%999999v" | printf}}`:                                               false,
		`x{{template "expansion"}}`:                                             false,
		`{{"\\"` + strings.Repeat("| js", 40) + `}}`:                            false,
	} {
		if size := templateSize(text, labels(30)); size <= 0 || (size <= Templates.Bytes) != fits {
			t.Errorf("%s: size %d, want fits=%v", text, size, fits)
		}
	}
}
