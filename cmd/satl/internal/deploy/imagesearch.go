// SPDX-License-Identifier: BSD-2-Clause

package deploy

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/filters"
	"github.com/docker/docker/api/types/image"
	"github.com/docker/docker/api/types/registry"
	"github.com/docker/docker/api/types/swarm"
	"github.com/docker/docker/pkg/jsonmessage"

	"satld/cmd/satl/internal/typo"
	"satld/internal/host/platform"
	"satld/internal/model/credentials"
	"satld/internal/model/traits"
)

// search finds the candidates for the name of an image, and gives each service that uses the name one of them.
type search struct {
	daemon  Daemon
	name    string
	uses    []*use
	resolve Resolve
	auth    string
	login   func(image string) (string, error) // may be nil
	strict  bool                               // see candidates
	compose bool                               // see Stack

	node     *nodeImage
	registry *pin
	failure  error
	warning  string
	meant    string // asks whether a name that was not found means one of the node's images
	pullAuth string // the user's login, if the registry needs it and the nodes do not get it
}

// use is a service that names the image.
type use struct {
	task     *swarm.TaskSpec
	before   *swarm.Service // may be nil
	policy   PullPolicy
	deployed *deployedImage
	asks     bool // it wants the registry's answer

	// These are about staying behind the registry: see keptimage.go.
	key      string
	mayKeep  bool // the user has neither changed its image line nor asked for the registry's image
	declared traits.Description
	runsOnce bool
	keeps    bool
}

// gather finds the candidates. It prints nothing, so searches can run concurrently.
func (q *search) gather(ctx context.Context) (err error) {
	if q.node, err = q.onNode(ctx); err != nil {
		return fmt.Errorf("inspect image %s: %w", q.name, err)
	}
	var shared *deployedImage
	for _, u := range q.uses {
		sameName := usesImage(u.before, q.name)
		u.asks = q.resolve == ResolveAlways || q.resolve == ResolveChanged && !sameName
		if !sameName {
			continue
		}
		if u.deployed, err = q.deployedIn(ctx, u.before); err != nil {
			return fmt.Errorf("find the deployed image of service %s: %w", u.before.Spec.Name, err)
		}
		shared = u.deployed
	}
	for _, u := range q.uses {
		u.deployed = cmp.Or(u.deployed, shared) // a new service joins the others
		u.asks = u.asks && !u.policy.skipsRegistry(q.node, u.deployed, time.Now())
	}
	if slices.ContainsFunc(q.uses, func(u *use) bool { return u.asks }) {
		q.askRegistry(ctx)
	}
	if q.failure != nil && q.node == nil && shared == nil && digestOf(q.name) == "" {
		q.meant = typo.OfImage(ctx, q.daemon, q.name)
	}
	return q.decideKeeping(ctx)
}

// onNode returns the image that has the tag on the daemon's node, or nil.
func (q *search) onNode(ctx context.Context) (*nodeImage, error) {
	if digestOf(q.name) != "" {
		return nil, nil
	}
	img, err := q.inspect(ctx, q.name)
	if img.ID == "" {
		return nil, err
	}
	return asNodeImage(q.name, img), nil
}

func asNodeImage(name string, img image.InspectResponse) *nodeImage {
	n := &nodeImage{pin: pin{ref: name + "@" + img.ID}, id: img.ID, own: true, tagged: img.Metadata.LastTagTime}
	n.platform = placeable(img.Os, img.Architecture)
	n.created, _ = time.Parse(time.RFC3339Nano, img.Created) // images need not have a date
	repository := name[:strings.LastIndex(name, ":")]
	for _, ref := range img.RepoDigests {
		// A copy from another node has its ID as a digest.
		if digest, ok := strings.CutPrefix(ref, repository+"@"); ok && digest != img.ID {
			n.ref, n.own = name+"@"+digest, false
		}
	}
	return n
}

// inspect returns an image of the daemon's node. A missing one has no ID.
func (q *search) inspect(ctx context.Context, ref string) (image.InspectResponse, error) {
	img, err := q.daemon.ImageInspect(ctx, ref)
	if errdefs.IsNotFound(err) {
		return img, nil
	}
	return img, err
}

func (q *search) deployedIn(ctx context.Context, s *swarm.Service) (d *deployedImage, err error) {
	placement := cmp.Or(s.Spec.TaskTemplate.Placement, &swarm.Placement{})
	d = &deployedImage{pin: pin{imageOf(s), placement.Platforms}, since: s.UpdatedAt}
	if d.id, err = q.deployedID(ctx, s); err != nil {
		return nil, err
	}
	d.own = d.id != "" && d.id == digestOf(d.ref)
	revisions, err := q.daemon.Revisions(ctx, s.ID)
	if err != nil && !errdefs.IsNotFound(err) { // the service may be gone
		return nil, err
	}
	for _, r := range revisions {
		if r.Image == d.ref {
			d.since, d.own = cmp.Or(r.CreatedAt, d.since), d.own || r.LocalImage
			break
		}
		d.earlier = append(d.earlier, r.Image)
	}
	return d, nil
}

// deployedID returns the ID of a service's image, or "" if the daemon's node does not know it.
func (q *search) deployedID(ctx context.Context, s *swarm.Service) (string, error) {
	if digestOf(imageOf(s)) != "" {
		img, err := q.inspect(ctx, imageOf(s))
		return img.ID, err
	}
	if q.node == nil {
		return "", nil
	}
	ofService := filters.NewArgs(filters.Arg("label", "com.docker.swarm.service.id="+s.ID))
	running, err := q.daemon.ContainerList(ctx, container.ListOptions{Filters: ofService, All: s.JobStatus != nil})
	if len(running) == 0 {
		return "", err
	}
	return running[len(running)-1].ImageID, nil // the oldest: a task that has restarted since has the tag's new image
}

// askRegistry looks the name up as the nodes could, and if that is refused, with the user's login.
func (q *search) askRegistry(ctx context.Context) {
	q.registry, q.failure = q.lookUp(ctx, q.auth)
	onlyOwn := q.registry == nil && q.failure == nil
	if !onlyOwn && !refused(q.failure) {
		return
	}
	auth, err := q.otherLogin()
	if err != nil {
		q.warning = fmt.Sprintf("cannot get your login for image %s: %v", q.name, err)
	}
	if auth == "" {
		return
	}
	found, err := q.lookUp(ctx, auth)
	switch {
	case !onlyOwn:
		q.registry, q.failure, q.pullAuth = found, err, auth
	case found != nil: // nothing tells which is newer, and logging in must not replace a build
		q.warning = fmt.Sprintf("image %s is the one that was built or loaded on this node: for the one in its registry, pull it first", q.name)
	}
}

// otherLogin returns the user's login, or "" if there is none or the first look-up has used it.
func (q *search) otherLogin() (string, error) {
	if q.auth != "" || q.login == nil {
		return "", nil
	}
	auth, err := q.login(q.name)
	if err != nil {
		return "", err
	}
	login, err := registry.DecodeAuthConfig(auth)
	if err != nil || credentials.FromDocker(*login) == (credentials.Registry{}) {
		return "", err
	}
	return auth, nil
}

// lookUp returns the registry's image, or nil if the node's own image takes its place.
func (q *search) lookUp(ctx context.Context, auth string) (*pin, error) {
	answer, err := q.daemon.DistributionInspect(ctx, q.name, auth)
	if err != nil {
		return nil, err
	}
	found := &pin{ref: q.name}
	if digestOf(q.name) == "" {
		found.ref += "@" + answer.Descriptor.Digest.String()
	}
	for _, p := range answer.Platforms {
		found.platforms = append(found.platforms, placeable(p.OS, p.Architecture))
	}
	if q.node == nil || digestOf(found.ref) != q.node.id {
		return found, nil
	}
	// The daemon answers with the node's own image, whatever has kept the registry from answering.
	q.node.platforms = found.platforms
	if slices.ContainsFunc(q.uses, q.needsRegistry) {
		return nil, errdefs.ErrNotFound.WithMessage("its registry did not send it, and this node's build is from before the deployed image")
	}
	return nil, nil
}

// placeable returns the platform of an image as the scheduler needs it.
func placeable(system, architecture string) swarm.Platform {
	if strings.EqualFold(architecture, "arm") { // nodes report names such as armv7l, which would not match
		architecture = ""
	}
	return swarm.Platform{Architecture: architecture, OS: system}
}

// needsRegistry reports whether a service has moved on from the node's own image to that of a registry.
func (q *search) needsRegistry(u *use) bool {
	if u.deployed == nil || u.deployed.own {
		return false
	}
	return u.deployed.id != q.node.id && !q.candidatesOf(u).nodeIsNewer()
}

func (q *search) candidatesOf(u *use) candidates {
	c := candidates{name: q.name, node: q.node, deployed: u.deployed, strict: q.strict, hasPolicy: u.policy.limits()}
	if u.asks {
		c.registry, c.failure = q.registry, q.failure
	}
	return c
}

func (q *search) choose(u *use) (_ pin, warning string, _ error) {
	c := q.candidatesOf(u)
	if last, moved := c.behindRegistry(); moved && u.keeps {
		return last, q.keptWarning(u), nil
	}
	return c.choose()
}

// apply writes the chosen images into the specs, and prints each warning once.
func (q *search) apply() error {
	if q.warning != "" {
		q.daemon.warn("%s", q.warning)
	}
	warned := map[string]bool{}
	for _, u := range q.uses {
		chosen, warning, err := q.choose(u)
		if err != nil {
			return err
		}
		if warning != "" && !warned[warning] {
			warned[warning] = true
			if q.meant != "" {
				warning = strings.TrimSuffix(warning, ".") + ". " + q.meant
			}
			q.daemon.warn("%s", warning)
		}
		u.task.ContainerSpec.Image = chosen.ref
		if len(chosen.platforms) > 0 {
			u.task.Placement = cmp.Or(u.task.Placement, &swarm.Placement{})
			u.task.Placement.Platforms = chosen.platforms
		}
	}
	return nil
}

// fetch pulls an image that only the user's login can get. The other nodes copy it from the daemon's node. A failure is
// only a warning, because the nodes that run the tasks may have the image.
func (q *search) fetch(ctx context.Context) {
	if q.pullAuth == "" || q.registry == nil {
		return
	}
	if err := q.pull(ctx); err != nil && ctx.Err() == nil {
		q.daemon.warn("cannot pull image %s for the nodes, which need --with-registry-auth to pull it themselves: %v", q.name, err)
	}
}

func (q *search) pull(ctx context.Context) error {
	if img, err := q.inspect(ctx, q.registry.ref); err != nil || img.ID != "" {
		return err
	}
	return q.pullAs(ctx, q.registry.ref)
}

// pullAs pulls the image by its tag or its digest.
func (q *search) pullAs(ctx context.Context, ref string) error {
	message := "Pulling image " + q.name
	if q.pullAuth != "" {
		message += " with your login"
	}
	if !q.uses[0].policy.Quiet {
		fmt.Fprintln(q.daemon.Err, message)
	}
	options := image.PullOptions{RegistryAuth: cmp.Or(q.pullAuth, q.auth), Platform: q.uses[0].task.ContainerSpec.Labels[platform.ImageLabel]}
	progress, err := q.daemon.ImagePull(ctx, ref, options)
	if err != nil {
		return err
	}
	defer progress.Close()
	return jsonmessage.DisplayJSONMessagesStream(progress, io.Discard, 0, false, nil)
}
