// SPDX-License-Identifier: BSD-2-Clause

// Package operator performs the commands of a schedule through a manager's API, simulated or real.
package operator

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/docker/docker/api/types/swarm"

	"satld/api/satl"
	"satld/internal/model/replica"
	"satld/internal/model/volumeapi"
	"satld/test/internal/schedule"
)

// Operator sends commands to one manager. The nodes must have the names of schedule.Node.
type Operator struct {
	API   http.RoundTripper
	Image func(schedule.Service) string
	Disks string // has a directory for each node, by its name, for schedule.Directory
}

// Refusal is an error that the API has returned.
type Refusal struct {
	Status int
	Body   string
}

func (r *Refusal) Error() string { return fmt.Sprintf("status %d: %s", r.Status, r.Body) }

func notFound(err error) bool {
	r, ok := errors.AsType[*Refusal](err)
	return ok && r.Status == http.StatusNotFound
}

// Do performs a command. The caller has resolved its Node to a number.
func (o *Operator) Do(ctx context.Context, s schedule.Step) error {
	post := func(path string, in any) error { return o.call(ctx, http.MethodPost, path, in, nil) }
	switch s.Op {
	case schedule.Create:
		if _, err := o.named(ctx, s.Service); err == nil { // the deploy of a stack would update it
			return &Refusal{http.StatusConflict, "the service exists"}
		}
		return o.deploy(ctx, "/services/create", s.Service, schedule.Default.With(s.Settings...))
	case schedule.Update, schedule.Scale, schedule.Rollback, schedule.Rename:
		return o.updateService(ctx, s)
	case schedule.DeployJob:
		return o.deployJob(ctx, s.Settings)
	case schedule.RollBackJob:
		return o.restore(ctx, JobName, 1)
	case schedule.ComposeStop, schedule.ComposeStart:
		return o.stopOrStart(ctx, s)
	case schedule.Promote:
		return post("/satl/v1/services/"+s.Service+"/promote", nil)
	case schedule.Remove:
		return o.call(ctx, http.MethodDelete, "/services/"+s.Service, nil, nil)
	case schedule.Withdraw:
		return post(fmt.Sprintf("/satl/v1/tasks/%s.%d/unready", s.Service, s.Task), nil)
	case schedule.Readmit:
		return post(fmt.Sprintf("/satl/v1/tasks/%s.%d/ready", s.Service, s.Task), nil)
	case schedule.DropHistory:
		return errors.Join(o.dropHistory(ctx), o.prune(ctx))
	case schedule.RollBackVolume:
		volume, name := "/satl/v1/volumes/"+s.Service+"-1", fmt.Sprint("s", time.Now().UnixNano())
		if err := post(volume+"/snapshots", satl.SnapshotVolume{Name: name}); err != nil {
			return err
		}
		return post(volume+"/rollback", volumeapi.RollbackVolume{Snapshot: name})
	case schedule.MoveVolume:
		return post("/satl/v1/volumes/"+s.Service+"-1/move", satl.MoveVolume{Node: s.Node.String()})
	case schedule.Drain:
		var drain satl.DrainNode
		if s.For != schedule.DefaultDeadline {
			drain.Deadline = &s.For
		}
		return post(fmt.Sprintf("/satl/v1/nodes/%v/drain", s.Node), drain)
	case schedule.Ready, schedule.Unready:
		return post(fmt.Sprintf("/satl/v1/nodes/%v/%v", s.Node, s.Op), nil)
	default:
		return o.updateNode(ctx, s)
	}
}

// Status returns the diagnoses of all services.
func (o *Operator) Status(ctx context.Context) (s satl.Status, err error) {
	err = o.call(ctx, http.MethodGet, "/satl/v1/status", nil, &s)
	return s, err
}

// JoinTokens returns the cluster's tokens.
func (o *Operator) JoinTokens(ctx context.Context) (swarm.JoinTokens, error) {
	var s swarm.Swarm
	err := o.call(ctx, http.MethodGet, "/swarm", nil, &s)
	return s.JoinTokens, err
}

// Join makes the node join another cluster.
func (o *Operator) Join(ctx context.Context, manager, token string) error {
	return o.call(ctx, http.MethodPost, "/swarm/join", swarm.JoinRequest{RemoteAddrs: []string{manager}, JoinToken: token}, nil)
}

// Leave makes a worker leave its cluster.
func (o *Operator) Leave(ctx context.Context) error {
	return o.call(ctx, http.MethodPost, "/swarm/leave", nil, nil)
}

// RemoveNode demotes and removes a node, if it exists. It fails until a demotion has taken effect.
func (o *Operator) RemoveNode(ctx context.Context, name schedule.Node) error {
	err := o.updateNode(ctx, schedule.Step{Op: schedule.MakeWorker, Node: name})
	if err == nil {
		err = o.call(ctx, http.MethodDelete, "/nodes/"+name.String()+"?force=1", nil, nil)
	}
	if notFound(err) {
		return nil
	}
	return err
}

func (o *Operator) dropHistory(ctx context.Context) error {
	var s swarm.Swarm
	if err := o.call(ctx, http.MethodGet, "/swarm", nil, &s); err != nil {
		return err
	}
	s.Spec.Orchestration.TaskHistoryRetentionLimit = new(int64)
	return o.call(ctx, http.MethodPost, fmt.Sprint("/swarm/update?version=", s.Version.Index), s.Spec, nil)
}

func (o *Operator) deploy(ctx context.Context, path, name string, s schedule.Service) error {
	if s.Has(schedule.Stacked) {
		return o.deployStack(ctx, name, s)
	}
	spec := o.spec(name, s)
	if err := o.identify(ctx, &spec, s); err != nil {
		return err
	}
	if s.Has(schedule.Migration) {
		job, err := o.migrate(ctx, name, s)
		if err != nil {
			return err
		}
		spec.Labels[labelAfter] = strings.TrimPrefix(spec.Labels[labelAfter]+","+job, ",")
	}
	if err := o.attach(ctx, &spec.TaskTemplate, s); err != nil {
		return err
	}
	return o.call(ctx, http.MethodPost, path, spec, nil)
}

// identify gives a spec with an unnamed volume its replica ID, as cmd/satl/internal/deploy/replicas.go does.
func (o *Operator) identify(ctx context.Context, spec *swarm.ServiceSpec, s schedule.Service) error {
	if !s.Has(schedule.Unnamed) || s.Has(schedule.Derived) {
		return nil
	}
	stored, err := o.named(ctx, spec.Name)
	if notFound(err) {
		spec.Labels = replica.NewID().Put(spec.Labels)
		return nil
	}
	spec.Labels = replica.In(stored.Spec.Labels).Put(spec.Labels)
	return err
}

// named returns the service with a name. The API also takes "db" for the start of another service's ID.
func (o *Operator) named(ctx context.Context, name string) (stored swarm.Service, err error) {
	if err := o.call(ctx, http.MethodGet, "/services/"+name, nil, &stored); err != nil {
		return stored, err
	}
	if stored.Spec.Name != name {
		return stored, &Refusal{http.StatusNotFound, "no service has that name"}
	}
	return stored, nil
}

func (o *Operator) updateService(ctx context.Context, s schedule.Step) error {
	stored, err := o.named(ctx, s.Service)
	if err != nil {
		return err
	}
	replicas := new(uint64)
	if mode := stored.Spec.Mode.Replicated; mode != nil {
		replicas = mode.Replicas
	}
	settings, err := Settings(stored.Spec.Labels, *replicas)
	if err != nil {
		return err
	}
	settings = settings.With(s.Settings...)
	path := fmt.Sprintf("/services/%s/update?version=%d", stored.ID, stored.Version.Index)
	switch s.Op {
	case schedule.Scale:
		*replicas = uint64(settings[schedule.Replicas])
	case schedule.Rename:
		return o.deployStack(ctx, schedule.OtherName(s.Service), settings, s.Service)
	case schedule.Rollback:
		if settings.Has(schedule.Stacked) {
			return o.rollBackStack(ctx, schedule.Original(s.Service), s.Task, settings[schedule.Stacked] >= schedule.Led)
		}
		if s.Task > 0 {
			return o.restore(ctx, stored.ID, s.Task)
		}
		path += "&rollback=previous"
	default:
		return o.deploy(ctx, path, s.Service, settings)
	}
	return o.call(ctx, http.MethodPost, path, stored.Spec, nil)
}

// restore returns a service to the revision that lies some steps back, or to its oldest.
func (o *Operator) restore(ctx context.Context, id string, steps int) error {
	path := "/satl/v1/services/" + id
	var revisions []satl.Revision
	if err := o.call(ctx, http.MethodGet, path+"/revisions", nil, &revisions); err != nil {
		return err
	}
	return o.call(ctx, http.MethodPost, path+"/rollback", satl.RollbackService{Revision: revisions[max(len(revisions)-1-steps, 0)].Number}, nil)
}

func (o *Operator) updateNode(ctx context.Context, s schedule.Step) error {
	var n swarm.Node
	if err := o.call(ctx, http.MethodGet, "/nodes/"+s.Node.String(), nil, &n); err != nil {
		return err
	}
	switch s.Op {
	case schedule.Pause:
		n.Spec.Availability = swarm.NodeAvailabilityPause
	case schedule.Activate:
		n.Spec.Availability = swarm.NodeAvailabilityActive
	case schedule.Label:
		if n.Spec.Labels == nil {
			n.Spec.Labels = map[string]string{}
		}
		n.Spec.Labels[NodeLabel] = "true"
	case schedule.Unlabel:
		delete(n.Spec.Labels, NodeLabel)
	case schedule.MakeManager:
		n.Spec.Role = swarm.NodeRoleManager
	case schedule.MakeWorker:
		n.Spec.Role = swarm.NodeRoleWorker
	default:
		return fmt.Errorf("%v is not a command", s.Op)
	}
	return o.call(ctx, http.MethodPost, fmt.Sprintf("/nodes/%s/update?version=%d", n.ID, n.Version.Index), n.Spec, nil)
}

// call sends in and decodes out as JSON. Either may be nil.
func (o *Operator) call(ctx context.Context, method, path string, in, out any) error {
	var body bytes.Buffer
	if in != nil {
		if err := json.NewEncoder(&body).Encode(in); err != nil {
			return err
		}
	}
	req, err := http.NewRequestWithContext(ctx, method, "http://satld"+path, &body)
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/json")
	resp, err := o.API.RoundTrip(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	switch answer, err := io.ReadAll(resp.Body); {
	case err != nil:
		return err
	case resp.StatusCode >= http.StatusBadRequest:
		return &Refusal{resp.StatusCode, string(bytes.TrimSpace(answer))}
	case out != nil:
		return json.Unmarshal(answer, out)
	}
	return nil
}
