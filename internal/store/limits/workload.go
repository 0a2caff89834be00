// SPDX-License-Identifier: BSD-2-Clause

package limits

import (
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"satld/internal/store/storepeek"
)

// taskState is about what a task gains while it runs: status, addresses and labels.
const taskState = 512

// workload is the part of the store that decides how many tasks there are, and how large.
type workload struct {
	services []*api.Service
	networks map[string]int64 // sizes by ID
	ingress  string           // ID of that network
	nodes    int64
	cluster  *api.Cluster // may be nil
}

func readWorkload(tx store.ReadTx) workload {
	w := workload{services: slices.Collect(storepeek.EachService(tx)), networks: map[string]int64{}, cluster: storepeek.Cluster(tx)}
	for range storepeek.EachNode(tx) {
		w.nodes++
	}
	for n := range storepeek.EachNetwork(tx) {
		w.networks[n.ID] = Size(n)
		if n.Spec.Ingress {
			w.ingress = n.ID
		}
	}
	return w
}

// tasksOf returns how many tasks a spec asks for. A job keeps those that have completed.
func (w workload) tasksOf(spec *api.ServiceSpec) uint64 {
	if r := spec.GetReplicated(); r != nil {
		return r.Replicas
	}
	if job := spec.GetReplicatedJob(); job != nil {
		return job.TotalCompletions
	}
	return uint64(w.nodes)
}

// tasksSize returns the size of the tasks of a spec. Each has size, and a copy of its networks and log driver.
func (w workload) tasksSize(spec *api.ServiceSpec, size int64) int64 {
	for _, list := range [][]*api.NetworkAttachmentConfig{spec.Task.Networks, spec.Networks} {
		for _, n := range list {
			size += w.networks[n.Target]
		}
	}
	if publishes(spec) {
		size += w.networks[w.ingress]
	}
	if spec.Task.LogDriver == nil && w.cluster != nil {
		size += Size(w.cluster.Spec.TaskDefaults.LogDriver)
	}
	return size * int64(min(w.tasksOf(spec), math.MaxInt32)) // older versions took any number of completions
}

// serviceSize returns the size of a service with its tasks.
func (w workload) serviceSize(s *api.Service, f footprint) int64 {
	tasks := w.tasksSize(&s.Spec, f.task)
	if u := s.UpdateStatus; u != nil && s.PreviousSpec != nil &&
		u.State != api.UpdateStatus_COMPLETED && u.State != api.UpdateStatus_ROLLBACK_COMPLETED {
		tasks = max(tasks, w.tasksSize(s.PreviousSpec, f.previousTask)) // these still exist, or may return
	}
	return f.stored + tasks
}

func (w workload) networksSize() (size int64) {
	for _, n := range w.networks {
		size += n
	}
	return size
}

// size returns the size of the workload, and describes it with its largest service.
func (w workload) size() (total int64, what string) {
	const all = "all services, tasks and networks"
	total, what = w.networksSize()*(1+w.nodes), all
	var largest int64
	known := footprints(w.services)
	for _, s := range w.services {
		size := w.serviceSize(s, known[s])
		total += size
		if size > largest {
			largest = size
			what = fmt.Sprintf("%s (the largest is service %s: %s with %d tasks)", all, s.Spec.Annotations.Name, format(size), w.tasksOf(&s.Spec))
		}
	}
	return total, what
}

// checkWorkload checks the workload that results from a change.
func checkWorkload(tx store.ReadTx, change func(*workload) error) error {
	w := readWorkload(tx)
	old := w
	w.services, w.networks = slices.Clone(w.services), maps.Clone(w.networks)
	if err := change(&w); err != nil {
		return err
	}
	after, what := w.size()
	if after <= Workload().Bytes {
		return nil
	}
	before, _ := old.size()
	return Workload().CheckChange(what, before, after)
}

// CheckServices returns an error if the specs exceed a limit. Each replaces that of the service
// with its name, or is that of a new one.
func CheckServices(tx store.ReadTx, specs ...*api.ServiceSpec) error {
	return checkWorkload(tx, func(w *workload) error {
		for _, spec := range specs {
			if err := w.put(tx, spec); err != nil {
				return err
			}
		}
		return nil
	})
}

// put adds or replaces a service, unless it exceeds a limit by itself.
func (w *workload) put(tx store.ReadTx, spec *api.ServiceSpec) error {
	name := spec.Annotations.Name
	if err := checkServiceTemplates(spec); err != nil {
		return err
	}
	next := &api.Service{Spec: *spec}
	var tasks uint64
	if i := slices.IndexFunc(w.services, func(s *api.Service) bool { return s.Spec.Annotations.Name == name }); i >= 0 {
		next.PreviousSpec, w.services[i] = &w.services[i].Spec, next
		tasks = w.tasksOf(next.PreviousSpec)
	} else {
		w.services = append(w.services, next)
	}
	if err := checkFiles(tx, next.PreviousSpec, spec); err != nil {
		return err
	}
	wanted, size, old := w.tasksOf(spec), Size(spec), Size(next.PreviousSpec)
	if wanted > max(ServiceTasks, tasks) {
		return status.Errorf(codes.InvalidArgument, "service %s would have %d tasks, more than the limit \"tasks of a service\" of %d", name, wanted, ServiceTasks)
	}
	if wanted < tasks && old > ServiceSpec.Bytes {
		return nil // clients add defaults to the spec that they scale down
	}
	return ServiceSpec.CheckChange("the spec of service "+name, old, size)
}

// CheckNetwork returns an error if a new network exceeds a limit.
func CheckNetwork(tx store.ReadTx, n *api.Network) error {
	if err := ObjectSpec.Check("the spec of the network", Size(&n.Spec)); err != nil {
		return err
	}
	return checkWorkload(tx, func(w *workload) error {
		w.networks[n.ID] = Size(n)
		if n.Spec.Ingress {
			w.ingress = n.ID
		}
		return Networks.Check("all networks", w.networksSize())
	})
}

// CheckCluster returns an error if a new spec of the cluster exceeds a limit. Tasks get a copy
// of its log driver.
func CheckCluster(tx store.ReadTx, spec *api.ClusterSpec) error {
	return checkWorkload(tx, func(w *workload) error {
		var before int64
		if w.cluster != nil {
			before = Size(&w.cluster.Spec)
		}
		w.cluster = &api.Cluster{Spec: *spec}
		return ObjectSpec.CheckChange("the spec of the cluster", before, Size(spec))
	})
}
