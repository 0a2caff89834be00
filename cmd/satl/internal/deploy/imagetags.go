// SPDX-License-Identifier: BSD-2-Clause

package deploy

import (
	"context"
	"slices"
	"strings"

	"github.com/docker/cli/cli/compose/convert"
	"github.com/docker/docker/api/types/swarm"
)

// Tasks pull their images by digest, which sets no tag. But once a service is removed, only the tag on
// the daemon's node says which image it had. So Compose projects set that tag, as Docker Compose does.

// fetchTag pulls the tag to the daemon's node if that is wanted. A failure is only a warning, because tasks pull for themselves.
func (q *search) fetchTag(ctx context.Context) {
	wanted, err := q.pullsTag(ctx)
	if wanted {
		err = q.pullAs(ctx, q.name)
	}
	if err != nil && ctx.Err() == nil {
		q.daemon.warn("cannot pull image %s to this node: %v", q.name, err)
	}
}

func (q *search) pullsTag(ctx context.Context) (bool, error) {
	if q.registry == nil || digestOf(q.name) != "" {
		return false, nil
	}
	if q.node != nil && (q.node.own || q.node.ref == q.registry.ref) { // a build would lose its only name
		return false, nil
	}
	if q.keepsOne() { // the next deploy would take the tag for the user's pull
		return false, nil
	}
	if slices.ContainsFunc(q.uses, func(u *use) bool { return u.asks && u.policy.isSet() }) {
		return true, nil
	}
	// Without a policy, the tag only bridges an outage of the registry, which must not undo a rollback.
	for _, u := range q.uses {
		if u.deployed != nil && u.deployed.ref != q.registry.ref {
			movedBack := slices.Contains(u.deployed.earlier, q.registry.ref) // the node's tag would look newer
			return q.node != nil && movedBack, nil
		}
	}
	if q.node != nil { // a service with data in another project would take the moved tag for the user's pull
		return false, nil
	}
	// With several nodes, this one may have no use for the image.
	nodes, err := q.daemon.NodeList(ctx, swarm.NodeListOptions{})
	return len(nodes) == 1, err
}

// KeepImage points the node's tag to the image of a service that is about to be removed, unless the tag is newer.
// It adds a missing tag, which the image collector then spares, only with create or for a service with data. A failure is only a warning.
func (d Daemon) KeepImage(ctx context.Context, s swarm.Service, create bool) {
	name, _, pinned := strings.Cut(imageOf(&s), "@")
	if !pinned || name != FullName(s.Spec.Labels[convert.LabelImage]) { // the file names a digest, or another image
		return
	}
	q := &search{daemon: d, name: name, uses: []*use{{task: &s.Spec.TaskTemplate}}}
	hasData, err := d.hasData(ctx, &s)
	if err == nil && hasData {
		err = q.fetchDeployed(ctx, &s)
	}
	if err == nil {
		err = q.tagDeployed(ctx, &s, create || hasData)
	}
	if err != nil && ctx.Err() == nil {
		d.warn("cannot tag image %s, so the next deploy may get another version: %v", imageOf(&s), err)
	}
}

// fetchDeployed pulls the image of a service that has only run on other nodes.
func (q *search) fetchDeployed(ctx context.Context, s *swarm.Service) error {
	deployed, err := q.deployedIn(ctx, s)
	if err != nil || deployed.id != "" || deployed.own {
		return err
	}
	return q.pullAs(ctx, deployed.ref)
}

func (q *search) tagDeployed(ctx context.Context, s *swarm.Service, create bool) error {
	node, err := q.onNode(ctx)
	if err != nil || node == nil && !create {
		return err
	}
	deployed, err := q.deployedIn(ctx, s)
	if err != nil || deployed.id == "" {
		return err
	}
	if node != nil {
		newer := candidates{node: node, deployed: deployed}.nodeIsNewer()
		if newer || node.own || node.id == deployed.id {
			return nil
		}
	}
	if kept, err := q.isKeptByOther(ctx, s); kept || err != nil { // its next deploy would take the tag for the user's pull
		return err
	}
	return q.daemon.ImageTag(ctx, deployed.id, q.name)
}
