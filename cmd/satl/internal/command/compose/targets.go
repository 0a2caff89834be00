// SPDX-License-Identifier: BSD-2-Clause

package compose

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/docker/cli/cli/command"
	"github.com/docker/docker/api/types/swarm"

	"satld/cmd/satl/internal/deploy"
	"satld/cmd/satl/internal/deployment"
	"satld/cmd/satl/internal/lifecycle"
)

// target is a service or one of its replicas, by a name that `compose ps` prints: web, web.2 or shop_web.2.
type target struct {
	key     string // the service's name in the file
	replica string // as of lifecycle.Task; "" means all
}

func (t target) String() string { return strings.TrimSuffix(t.key+"."+t.replica, ".") }

func (t target) has(task lifecycle.Task) bool {
	return task.Key() == t.key && (t.replica == "" || t.replica == task.Replica())
}

// replicaName ends with a slot, or with the ID of a node.
var replicaName = regexp.MustCompile(`^(.+)\.([1-9]\d*|[a-z0-9]{25})$`)

// findTarget prefers a service that has the whole name. A name that fits nothing becomes the key.
func findTarget(name string, deployed []swarm.Service) (_ target, found bool) {
	readings := []target{{key: name}}
	if m := replicaName.FindStringSubmatch(name); m != nil {
		readings = append(readings, target{m[1], m[2]})
	}
	for _, t := range readings {
		if slices.ContainsFunc(deployed, func(s swarm.Service) bool { return deploy.Key(s.Spec) == t.key }) {
			return t, true
		}
		if i := slices.IndexFunc(deployed, func(s swarm.Service) bool { return s.Spec.Name == t.key }); i >= 0 {
			return target{deploy.Key(deployed[i].Spec), t.replica}, true
		}
	}
	return readings[0], false
}

// targets are the arguments of a command. None means all.
type targets []target

func readTargets(ctx context.Context, docker command.Cli, stack string, names []string) (named targets, _ error) {
	if len(names) == 0 {
		return nil, nil
	}
	deployed, err := deployment.StackServices(ctx, docker, stack)
	for _, name := range names {
		t, _ := findTarget(name, deployed) // the file may have it
		named = append(named, t)
	}
	return named, err
}

// readTarget reads one name together with the flag --index, which is 0 if it is not set.
func readTarget(ctx context.Context, docker command.Cli, stack, name string, index uint) (target, error) {
	named, err := readTargets(ctx, docker, stack, []string{name})
	t, slot := named[0], strconv.FormatUint(uint64(index), 10)
	switch {
	case err != nil, index == 0:
		return t, err
	case t.replica != "" && t.replica != slot:
		return t, fmt.Errorf("%s and --index %s contradict each other", name, slot)
	}
	return target{t.key, slot}, nil
}

func (named targets) keys() (keys []string) {
	for _, t := range named {
		keys = append(keys, t.key)
	}
	return keys
}

func (named targets) has(task lifecycle.Task) bool {
	return len(named) == 0 || slices.ContainsFunc(named, func(t target) bool { return t.has(task) })
}

func (named targets) hasWhole(key string) bool {
	return len(named) == 0 || slices.Contains(named, target{key: key})
}

// singleReplicas returns, for each replica that is named without its whole service, the tasks with a container, newest first.
func (named targets) singleReplicas(ctx context.Context, p lifecycle.Project) (replicas [][]lifecycle.Task, _ error) {
	if !slices.ContainsFunc(named, func(t target) bool { return !named.hasWhole(t.key) }) {
		return nil, nil
	}
	all, err := p.Tasks(ctx)
	if err != nil {
		return nil, err
	}
	for i, t := range named {
		if named.hasWhole(t.key) || slices.Contains(named[:i], t) {
			continue
		}
		tasks := slices.DeleteFunc(slices.Clone(all), func(task lifecycle.Task) bool { return !t.has(task) || task.ContainerID() == "" })
		if len(tasks) == 0 {
			return nil, fmt.Errorf("project %s has no container of %s: see 'satl compose ps'", p.Name, t)
		}
		replicas = append(replicas, tasks)
	}
	return replicas, nil
}

// notDeployed returns the error for a name that is not the key of a deployed service.
func notDeployed(stack, name string, deployed []swarm.Service) error {
	var keys []string
	for _, s := range deployed {
		keys = append(keys, deploy.Key(s.Spec))
	}
	slices.Sort(keys)
	step := "its services are " + strings.Join(keys, ", ")
	switch meant, found := findTarget(name, deployed); {
	case meant.replica != "":
		step = "this command acts on all replicas of a service, so name " + meant.key
	case found:
		step = "name it " + meant.key + ", as its file does"
	case len(keys) == 0:
		step = "deploy it with 'satl compose up', or see 'satl compose ls' for the other projects"
	}
	return fmt.Errorf("project %s has no deployed service %s: %s", stack, name, step)
}
