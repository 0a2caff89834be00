// SPDX-License-Identifier: BSD-2-Clause

package deploy

import (
	"context"
	"fmt"
	"net/http"
	"slices"

	"github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/swarm"

	"satld/api/satl"
	"satld/internal/model/traits"
	"satld/internal/model/volumeapi"
)

// A new image may convert the files of a database, and no rollback undoes that. So a service with data does not follow
// its tag in the registry until the user asks for that.

// hasData reports whether a deployed service writes to a volume or a directory. Only the daemon knows its unnamed volumes.
func (d Daemon) hasData(ctx context.Context, s *swarm.Service) (bool, error) {
	var details satl.Service
	err := d.Call(ctx, http.MethodGet, "/services/"+s.ID, nil, &details)
	if err != nil && !errdefs.IsNotFound(err) {
		return false, fmt.Errorf("find out whether service %s has data: %w", s.Spec.Name, err)
	}
	if details.HasData == nil { // the daemon is of release 0.7.0, or the service is gone
		return traits.OfRequest(&s.Spec).Stores(), nil
	}
	return *details.HasData, nil
}

// decideKeeping sets use.keeps. A job goes with the lasting services of its image, because it may migrate their schema.
func (q *search) decideKeeping(ctx context.Context) (err error) {
	hasLasting, oneFollows := false, false
	for _, u := range q.uses {
		if u.keeps, err = q.keepsForData(ctx, u); err != nil {
			return err
		}
		if !u.runsOnce {
			hasLasting, oneFollows = true, oneFollows || !u.keeps
		}
	}
	for _, u := range q.uses {
		if u.runsOnce && hasLasting {
			u.keeps = u.mayKeep && !oneFollows
		}
	}
	return nil
}

func (q *search) keepsForData(ctx context.Context, u *use) (bool, error) {
	if !u.mayKeep {
		return false, nil
	}
	if u.before == nil {
		return q.returnsToData(ctx, u)
	}
	if _, moved := q.candidatesOf(u).behindRegistry(); !moved {
		return false, nil
	}
	return q.daemon.hasData(ctx, u.before)
}

// returnsToData reports whether a new service may find data that the node's image has written, as after `compose down`.
// It then does not take the image of the other services.
func (q *search) returnsToData(ctx context.Context, u *use) (bool, error) {
	_, moved := candidates{registry: q.registry, node: q.node}.behindRegistry()
	if !moved || !u.declared.Stores() {
		return false, nil
	}
	var volumes []volumeapi.Volume
	if err := q.daemon.Call(ctx, http.MethodGet, "/volumes", nil, &volumes); err != nil {
		return false, fmt.Errorf("list volumes: %w", err)
	}
	mayExist := func(data traits.Data) bool {
		matches := func(v volumeapi.Volume) bool { return volumeapi.SourceMatches(data.Mount.Source, v.Name) }
		return data.Writable() && (data.Kind != traits.Volume || slices.ContainsFunc(volumes, matches))
	}
	if !slices.ContainsFunc(u.declared.Data, mayExist) {
		return false, nil
	}
	u.deployed = nil
	return true, nil
}

// isKeptByOther reports whether a service with data, in any stack, has another image for the tag than s has.
func (q *search) isKeptByOther(ctx context.Context, s *swarm.Service) (bool, error) {
	all, err := q.daemon.ServiceList(ctx, swarm.ServiceListOptions{})
	for _, other := range all {
		if !usesImage(&other, q.name) || imageOf(&other) == imageOf(s) {
			continue
		}
		if has, err := q.daemon.hasData(ctx, &other); has || err != nil {
			return has, err
		}
	}
	return false, err
}

// keepsOne reports whether a service stays behind the registry.
func (q *search) keepsOne() bool {
	return slices.ContainsFunc(q.uses, func(u *use) bool { return u.keeps })
}

// behindRegistry returns the image that the user has last deployed or pulled, if the registry has another one.
func (c candidates) behindRegistry() (last pin, ok bool) {
	if c.registry == nil {
		return pin{}, false
	}
	n, d := c.node, c.deployed
	pulled := n != nil && !n.own
	// The node knows the deployed image by another digest if that was a build which has been pushed, or had no digest.
	renames := pulled && d != nil && n.id == d.id && (d.own || digestOf(d.ref) == "")
	switch {
	case pulled && (c.nodeIsNewer() || renames):
		last = pin{n.ref, c.registry.platforms}
	case d != nil && digestOf(d.ref) != "":
		last = d.pin
	default:
		return pin{}, false
	}
	return last, last.ref != c.registry.ref
}

// keptWarning says that a service stays behind the registry, and how it gets the registry's image.
func (q *search) keptWarning(u *use) string {
	step := fmt.Sprintf("deploy with --resolve-image always, or run `satl pull %s` first", q.name)
	if q.compose {
		step = fmt.Sprintf("run `satl compose pull %s`, and deploy again", u.key)
	}
	why := "it has data"
	if u.runsOnce {
		why = "of the data that it works on"
	}
	return fmt.Sprintf("the registry has a newer image %s, but service %s keeps its image, because %s. To update it, %s", q.name, u.key, why, step)
}
