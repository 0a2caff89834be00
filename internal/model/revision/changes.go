// SPDX-License-Identifier: BSD-2-Clause

package revision

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"reflect"
	"slices"
	"strings"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/policy"
)

// maxNames is how many names a change lists, and maxName the length of each.
const maxNames, maxName = 6, 100

// Changes describes how a spec differs from the one before it. Of the environment, labels and the command it
// gives no values, because these may be secret.
func Changes(before, after *api.ServiceSpec) []string {
	var d differ
	a, b := before.Copy(), after.Copy()
	a.Annotations.Labels, b.Annotations.Labels = withoutNotes(a.Annotations.Labels), withoutNotes(b.Annotations.Labels)
	if Renewed(before, after) {
		d.add("other unnamed volumes")
	}
	x, y := cmp.Or(a.Task.GetContainer(), &api.ContainerSpec{}), cmp.Or(b.Task.GetContainer(), &api.ContainerSpec{})
	if x.Image != y.Image {
		d.add(imageChange(x.Image, y.Image))
		delete(a.Annotations.Labels, LabelStackImage)
		delete(b.Annotations.Labels, LabelStackImage)
		if p, q := a.Task.Placement, b.Task.Placement; p != nil && q != nil {
			p.Platforms = q.Platforms // clients take them from the image
		}
	}
	if from, to := a.GetReplicated(), b.GetReplicated(); from != nil && to != nil && from.Replicas != to.Replicas {
		d.add(fmt.Sprintf("replicas %d -> %d", from.Replicas, to.Replicas))
		from.Replicas = to.Replicas
	}
	x.Image, x.PullOptions = y.Image, y.PullOptions
	list(&d, "environment", &x.Env, &y.Env, nameBefore("="))
	list(&d, "secrets", &x.Secrets, &y.Secrets, func(s *api.SecretReference) string { return s.SecretName })
	list(&d, "configs", &x.Configs, &y.Configs, func(c *api.ConfigReference) string { return c.ConfigName })
	list(&d, "mounts", &x.Mounts, &y.Mounts, func(m api.Mount) string { return m.Target })
	field(&d, "entrypoint", &x.Command, &y.Command)
	field(&d, "command", &x.Args, &y.Args)
	field(&d, "healthcheck", &x.Healthcheck, &y.Healthcheck)
	field(&d, "networks", &a.Task.Networks, &b.Task.Networks)
	field(&d, "ports", &a.Endpoint, &b.Endpoint)
	field(&d, "resources", &a.Task.Resources, &b.Task.Resources)
	field(&d, "placement", &a.Task.Placement, &b.Task.Placement)
	field(&d, "restart policy", &a.Task.Restart, &b.Task.Restart)
	field(&d, "logging", &a.Task.LogDriver, &b.Task.LogDriver)
	field(&d, "update settings", &a.Update, &b.Update)
	field(&d, "rollback settings", &a.Rollback, &b.Rollback)
	field(&d, "forced update", &a.Task.ForceUpdate, &b.Task.ForceUpdate)
	if len(d) > 0 || !maps.Equal(x.Labels, y.Labels) { // satld's own label only follows those changes
		delete(a.Annotations.Labels, policy.LabelDerived)
		delete(b.Annotations.Labels, policy.LabelDerived)
	}
	named(&d, "labels", &a.Annotations.Labels, &b.Annotations.Labels)
	named(&d, "container labels", &x.Labels, &y.Labels)
	field(&d, "other settings", a, b)
	return d
}

// LabelStackImage has the image of a service as its stack file names it. Only deploys of the stack change it.
const LabelStackImage = "com.docker.stack.image"

// differ collects changes. It makes each part that it has compared equal, so that the rest can be compared at the end.
type differ []string

func (d *differ) add(change string) { *d = append(*d, change) }

func field[T any](d *differ, what string, before, after *T) {
	if !reflect.DeepEqual(before, after) {
		d.add(what)
	}
	*before = *after
}

// list compares entries by their names.
func list[T any](d *differ, what string, before, after *[]T, nameOf func(T) string) {
	byName := func(entries []T) *map[string][]T {
		m := map[string][]T{}
		for _, e := range entries {
			m[nameOf(e)] = append(m[nameOf(e)], e)
		}
		return &m
	}
	if !named(d, what, byName(*before), byName(*after)) {
		field(d, "order of "+what, before, after)
	}
	*before = *after
}

// named lists the names that were added (+), changed (~) or removed (-), and reports whether there are any.
func named[T any](d *differ, what string, before, after *map[string]T) bool {
	all := slices.AppendSeq(slices.Collect(maps.Keys(*before)), maps.Keys(*after))
	slices.Sort(all)
	var names []string
	for _, name := range slices.Compact(all) {
		old, had := (*before)[name]
		now, has := (*after)[name]
		sign := "~"
		switch {
		case !had:
			sign = "+"
		case !has:
			sign = "-"
		case reflect.DeepEqual(old, now):
			continue
		}
		names = append(names, fmt.Sprintf("%s%.*s", sign, maxName, name))
	}
	if *before = *after; len(names) > maxNames {
		names = append(names[:maxNames], fmt.Sprintf("and %d more", len(names)-maxNames))
	}
	if len(names) > 0 {
		d.add(what + " " + strings.Join(names, " "))
	}
	return len(names) > 0
}

// imageChange leaves out the registry and path if both images share them, and the digests if the tags differ.
func imageChange(before, after string) string {
	if path.Dir(before) == path.Dir(after) {
		before, after = path.Base(before), path.Base(after)
	}
	a, digestA, _ := strings.Cut(before, "@sha256:")
	b, digestB, _ := strings.Cut(after, "@sha256:")
	if a == b {
		a, b = strings.TrimSuffix(fmt.Sprintf("%s@%.12s", a, digestA), "@"), strings.TrimSuffix(fmt.Sprintf("%s@%.12s", b, digestB), "@")
	}
	return "image " + a + " -> " + b
}
