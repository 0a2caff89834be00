// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"context"
	"fmt"
	"slices"

	"github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/swarm"
	"github.com/moby/swarmkit/v2/api"

	"satld/api/satl"
	"satld/internal/util/fault"
)

// Purpose is why a client sends specs. All purposes take the steps of Change.admit, except those that cannot apply.
type Purpose int

const (
	// Write creates or updates services.
	Write Purpose = iota
	// DryRun is Write without any change.
	DryRun
	// Reuse restores an earlier spec, or runs a one-off command with a spec. Neither starts canaries.
	Reuse
	// Draft checks a stack before the versions of its images and secrets are known. So it leaves out what depends on these.
	Draft
	// Part previews one service of a deploy, without the other services and the networks that come with it.
	Part
	// trial is Part for a service that keeps its policy.
	trial
	// baseline finds the warnings about the spec that a service has already.
	baseline
)

func (p Purpose) writes() bool         { return p == Write || p == Reuse }
func (p Purpose) startsCanaries() bool { return p == Write || p == DryRun }
func (p Purpose) warns() bool          { return p != Draft && !p.isPart() }
func (p Purpose) takesDefaults() bool  { return p != Reuse && p != trial && p != baseline }
func (p Purpose) isPart() bool         { return p == Part || p == trial }

// mayOmitNetworks reports whether a deploy may create networks that the request does not declare. The dry run of satl 0.7.0 declares none.
func (p Purpose) mayOmitNetworks() bool { return p.isPart() || p == DryRun }

// Change is the admitted creation or update of a service.
type Change struct {
	Result
	Current *api.Service     // nil at creation
	Next    *api.ServiceSpec // for the store

	k       *Checker
	request *Request
	spec    *swarm.ServiceSpec // Next before its conversion
	onHost  bool               // its tasks are in the host network
}

// Service admits a spec for one service. current is the service to update, nil at creation.
func (k *Checker) Service(ctx context.Context, spec swarm.ServiceSpec, current *api.Service, purpose Purpose) (*Change, error) {
	r := &Request{k: k, purpose: purpose, stack: satl.Stack{Services: []swarm.ServiceSpec{spec}}}
	c := &Change{Current: current, k: k, request: r, spec: &r.stack.Services[0]}
	return c, c.admit(ctx)
}

// admit checks the spec, fills in its defaults, resolves its networks, and converts it for the store.
func (c *Change) admit(ctx context.Context) error {
	resolveNetworks := func() error { return inStack(c.spec, under("networks", c.resolveNetworks(ctx))) }
	complete := func() (err error) {
		earlier := c.Warnings
		c.Result, err = c.k.complete(ctx, c.spec, c.Current, c.request.purpose)
		c.warn(earlier)
		return err
	}
	for _, step := range []func() error{
		c.admitAddresses, c.checkLinuxNodes, complete, c.checkPortNodes, c.admitRoutes, c.admitRelations, resolveNetworks, c.convert, c.checkCanaries, c.checkRouteMove,
	} {
		if err := step(); err != nil {
			return err
		}
	}
	if !c.request.purpose.warns() {
		return nil
	}
	c.addWarnings()
	if c.request.purpose != baseline {
		c.dropRepeats(ctx)
	}
	return nil
}

func (c *Change) warn(warnings Warnings) { c.Warnings = append(c.Warnings, warnings...) }

func (c *Change) say(kind satl.WarningKind, texts ...string) {
	c.warn(Say(kind, c.spec.Name, texts...))
}

// Complete fills in the defaults of a spec, and checks it by itself. That part of admission works on any node.
func (k *Checker) Complete(ctx context.Context, spec *swarm.ServiceSpec, current *api.Service) (Result, error) {
	return k.complete(ctx, spec, current, DryRun)
}

func (k *Checker) complete(ctx context.Context, spec *swarm.ServiceSpec, current *api.Service, purpose Purpose) (Result, error) {
	if err := placeRouteLabels(spec, current); err != nil {
		return Result{}, err
	}
	t := k.derivationOf(spec, current)
	t.replaces = purpose.takesDefaults() && t.awaitsReplacement() && k.replacesTasks(ctx, *spec, current)
	ofDefaults := t.apply()
	result, err := Spec(spec, k.Images)
	result.Warnings = append(result.Warnings, advise(satl.WarningChange, spec.Name, ofDefaults)...)
	return result, err
}

// admitRelations checks the spec against the other services.
func (c *Change) admitRelations() error {
	if c.request.purpose.isPart() {
		return nil // its deploy may also change the others, as when two services exchange their order
	}
	if err := c.checkReplicaID(); err != nil {
		return err
	}
	if d := dependentOf(c.spec); len(d.required)+len(d.after) == 0 {
		return nil
	}
	warnings, err := c.k.dependents(c.request.stack.Services...).admit(c.spec)
	c.say(satl.WarningLasting, warnings...)
	return err
}

// resolveNetworks replaces the names of networks by IDs, except for those that do not exist yet. A service can refer only
// to networks in the store, so the first one that uses a predefined network adds an object for it. Admission writes nothing else.
func (c *Change) resolveNetworks(ctx context.Context) error {
	attachments, purpose := taskNetworks(c.spec), c.request.purpose
	for i, at := range attachments {
		n, err := c.k.Networks.Find(at.Target, "")
		isOmitted := errdefs.IsNotFound(err) && purpose.mayOmitNetworks()
		if isOmitted || c.request.networks[at.Target] != nil {
			continue
		}
		if err != nil {
			return err
		}
		if slices.ContainsFunc(attachments[:i], func(earlier swarm.NetworkAttachmentConfig) bool { return earlier.Target == n.ID }) {
			return fault.Invalid("network %s is listed twice", n.Name)
		}
		if err := admitAttachment(c.spec, n); err != nil {
			return err
		}
		attachments[i].Target, c.onHost = n.ID, c.onHost || n.IsHost()
		if n.Predefined && purpose.writes() {
			if err := c.k.Networks.EnsureStored(ctx, n); err != nil {
				return err
			}
		}
	}
	return nil
}

// convert sets Next, and checks it against the stored service.
func (c *Change) convert() (err error) {
	if c.Next, err = storedSpec(c.spec); err != nil {
		return inStack(c.spec, err)
	}
	c.releaseUnnamed()
	warnings, err := checkDatabase(c.Current, c.Next)
	c.say(satl.WarningChange, warnings...)
	return inStack(c.spec, err)
}

// addWarnings adds the warnings that no check finds on its way.
func (c *Change) addWarnings() {
	c.say(satl.WarningLasting, c.deviceWarnings()...)
	c.say(satl.WarningLasting, c.k.probeProgramWarnings(c.spec, c.Probe)...)
	if c.onHost && c.Published != "" {
		c.say(satl.WarningLasting, fmt.Sprintf("service %s: published ports are discarded when using host network mode", c.spec.Name))
	} else {
		c.say(satl.WarningChange, c.k.portWarnings(c.Next, c.Current)...)
		c.say(satl.WarningLasting, c.claimWarnings()...)
	}
	c.say(satl.WarningLasting, slices.Concat(c.addressWarnings(), canaryWarnings(c.spec, c.onHost), c.encryptionWarnings())...)
	c.say(satl.WarningRollout, c.overruledOrderWarning())
	c.say(satl.WarningChange, slices.Concat(hostAccessWarnings(c.Current, c.Next), majorityWarnings(c.Current, c.Next))...)
}

// Effects returns warnings about what the change means for the requests and the data of the service.
func (c *Change) Effects() Warnings {
	name := c.spec.Name
	if c.Current != nil {
		ofFiles := slices.Concat(c.unnamedWarnings(), c.hiddenFileWarnings())
		return append(advise(satl.WarningLoss, name, c.gapWarning()), Say(satl.WarningLoss, name, ofFiles...)...)
	}
	if c.request.isDeploy {
		return nil // the description says what the service keeps
	}
	return advise(satl.WarningChange, name, c.keptWarning())
}
