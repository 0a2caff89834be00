// SPDX-License-Identifier: BSD-2-Clause

// Package secrets serves /secrets and /configs.
package secrets

import (
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/docker/docker/api/types/swarm"
	"github.com/docker/docker/daemon/cluster/convert"
	"github.com/moby/swarmkit/v2/api"

	"satld/api/internal/httpx"
	"satld/cluster/access"
	"satld/cluster/objects"
	"satld/cluster/sitecerts"
	"satld/internal/util/fault"
)

// Handler serves secrets and configs.
type Handler struct {
	Cluster interface {
		objects.Reader
		access.Founder
	}
}

// Routes registers the routes.
func (h *Handler) Routes(r httpx.Router) {
	secrets(h.Cluster.Control, h.Cluster).routes(r)
	configs(h.Cluster.Control, h.Cluster).routes(r)
	r.ManagersOnly().Post("/satl/v1/secrets/match", httpx.WithBody(h.match))
	r.WhileLoading().ManagersOnly().Post("/satl/v1/secrets/find", httpx.WithBody(h.find)) // it changes nothing, so it needs no leader
}

// payload serves secrets or configs, whose APIs differ mostly in their types. Stored is
// SwarmKit's type; Shown and Spec are Docker's.
type payload[Stored, Shown, Spec any] struct {
	what    string   // "secret"
	filters []string // accepted by the list
	cluster access.Founder

	list   func(ctx context.Context, f payloadFilters) ([]*Stored, error)
	get    func(ctx context.Context, id string) (*Stored, error)
	create func(ctx context.Context, in Spec) (id string, err error)
	update func(ctx context.Context, id string, version uint64, in Spec) error
	remove func(ctx context.Context, id string) error

	admit   func(r *http.Request, in Spec) error
	id      func(*Stored) string
	render  func(*Stored) Shown
	created func(Shown) time.Time
}

// payloadFilters holds SwarmKit's filters for lists. Those of configs have the same fields.
type payloadFilters = api.ListSecretsRequest_Filters

func (p *payload[Stored, Shown, Spec]) routes(r httpx.Router) {
	managers := r.ManagersOnly()
	at := "/" + p.what + "s"
	managers.Get(at, r.Reading.Serve(p.serveList))
	managers.AlsoInactive().Post(at+"/create", httpx.WithBody(p.serveCreate))
	managers.Get(at+"/{id}", p.serveInspect)
	managers.Delete(at+"/{id}", p.serveRemove)
	managers.Post(at+"/{id}/update", httpx.WithBody(p.serveUpdate))
}

func (p *payload[Stored, Shown, Spec]) serveList(w http.ResponseWriter, r *http.Request) error {
	args, err := httpx.ParseFilters(r, p.filters...)
	if err != nil {
		return err
	}
	found, err := p.list(r.Context(), payloadFilters{
		Names: args.Get("names"), NamePrefixes: args.Get("name"), IDPrefixes: args.Get("id"),
		Labels: objects.LabelFilters(args.Get("label")),
	})
	if err != nil {
		return err
	}
	shown := make([]Shown, 0, len(found))
	for _, x := range found {
		shown = append(shown, p.render(x))
	}
	slices.SortFunc(shown, func(a, b Shown) int { return p.created(a).Compare(p.created(b)) })
	return httpx.WriteList(w, shown)
}

func (p *payload[Stored, Shown, Spec]) serveInspect(w http.ResponseWriter, r *http.Request) error {
	found, err := p.find(r.Context(), httpx.PathVar(r, "id"))
	if err != nil {
		return err
	}
	return httpx.WriteJSON(w, http.StatusOK, p.render(found))
}

func (p *payload[Stored, Shown, Spec]) serveCreate(w http.ResponseWriter, r *http.Request, in Spec) error {
	if err := p.admit(r, in); err != nil {
		return err
	}
	if err := access.EnsureCluster(r.Context(), p.cluster); err != nil {
		return err
	}
	id, err := p.create(r.Context(), in)
	if err != nil {
		return err
	}
	return httpx.WriteJSON(w, http.StatusCreated, struct{ ID string }{id})
}

// serveUpdate changes labels. Nothing else can change.
func (p *payload[Stored, Shown, Spec]) serveUpdate(_ http.ResponseWriter, r *http.Request, in Spec) error {
	version, err := httpx.QueryVersion(r, p.what)
	if err != nil {
		return err
	}
	found, err := p.find(r.Context(), httpx.PathVar(r, "id"))
	if err != nil {
		return err
	}
	return p.update(r.Context(), p.id(found), version, in)
}

func (p *payload[Stored, Shown, Spec]) serveRemove(w http.ResponseWriter, r *http.Request) error {
	found, err := p.find(r.Context(), httpx.PathVar(r, "id"))
	if err != nil {
		return err
	}
	return httpx.NoContent(w, p.remove(r.Context(), p.id(found)))
}

// find finds an object by ID, name or unique prefix of its ID.
func (p *payload[Stored, Shown, Spec]) find(ctx context.Context, input string) (*Stored, error) {
	return objects.Find(p.what, input,
		func() (*Stored, error) { return p.get(ctx, input) },
		func(names, idPrefixes []string) ([]*Stored, error) {
			return p.list(ctx, payloadFilters{Names: names, IDPrefixes: idPrefixes})
		})
}

// admitTemplating accepts golang, the only template driver.
func admitTemplating(r *http.Request, what string, t *swarm.Driver) error {
	switch {
	case t == nil:
		return nil
	case !httpx.SinceVersion(r, "1.37"):
		return fault.Invalid("%s templating is not supported on the specified API version: %s", what, httpx.Version(r))
	case t.Name != "golang":
		return fault.NotSupported("%s template driver %q is not supported: use golang", what, t.Name)
	case len(t.Options) > 0:
		return fault.NotSupported("%s template driver golang has no options", what)
	}
	return nil
}

// secrets serves /secrets. Responses never contain the secret data.
func secrets(control func() api.ControlClient, founder access.Founder) *payload[api.Secret, swarm.Secret, swarm.SecretSpec] {
	return &payload[api.Secret, swarm.Secret, swarm.SecretSpec]{
		what: "secret", cluster: founder, filters: []string{"id", "name", "names", "label"},
		list: func(ctx context.Context, f payloadFilters) ([]*api.Secret, error) {
			resp, err := control().ListSecrets(ctx, &api.ListSecretsRequest{Filters: &f}, objects.AnySize)
			if err != nil {
				return nil, err
			}
			return resp.Secrets, nil
		},
		get: func(ctx context.Context, id string) (*api.Secret, error) {
			resp, err := control().GetSecret(ctx, &api.GetSecretRequest{SecretID: id})
			if err != nil {
				return nil, err
			}
			return resp.Secret, nil
		},
		create: func(ctx context.Context, in swarm.SecretSpec) (string, error) {
			resp, err := control().CreateSecret(ctx, &api.CreateSecretRequest{Spec: new(convert.SecretSpecToGRPC(in))})
			if err != nil {
				return "", err
			}
			return resp.Secret.ID, nil
		},
		update: func(ctx context.Context, id string, version uint64, in swarm.SecretSpec) error {
			_, err := control().UpdateSecret(ctx, &api.UpdateSecretRequest{SecretID: id, SecretVersion: &api.Version{Index: version}, Spec: new(convert.SecretSpecToGRPC(in))})
			return err
		},
		remove: func(ctx context.Context, id string) error {
			_, err := control().RemoveSecret(ctx, &api.RemoveSecretRequest{SecretID: id})
			return err
		},
		admit: func(r *http.Request, in swarm.SecretSpec) error {
			if in.Driver != nil {
				return fault.NotSupported("secret drivers are not supported")
			}
			if err := sitecerts.CheckSecret(in.Labels, in.Data); err != nil {
				return fault.AsInvalid(err)
			}
			return admitTemplating(r, "secret", in.Templating)
		},
		id:      func(stored *api.Secret) string { return stored.ID },
		render:  renderSecret,
		created: func(shown swarm.Secret) time.Time { return shown.CreatedAt },
	}
}

func renderSecret(secret *api.Secret) swarm.Secret {
	out := convert.SecretFromGRPC(secret)
	out.Spec.Data = nil
	return out
}

// configs serves /configs. Lists include the contents, so they have no size limit.
func configs(control func() api.ControlClient, founder access.Founder) *payload[api.Config, swarm.Config, swarm.ConfigSpec] {
	return &payload[api.Config, swarm.Config, swarm.ConfigSpec]{
		what: "config", cluster: founder, filters: []string{"id", "name", "label"},
		list: func(ctx context.Context, f payloadFilters) ([]*api.Config, error) {
			resp, err := control().ListConfigs(ctx, &api.ListConfigsRequest{Filters: (*api.ListConfigsRequest_Filters)(&f)}, objects.AnySize)
			if err != nil {
				return nil, err
			}
			return resp.Configs, nil
		},
		get: func(ctx context.Context, id string) (*api.Config, error) {
			resp, err := control().GetConfig(ctx, &api.GetConfigRequest{ConfigID: id})
			if err != nil {
				return nil, err
			}
			return resp.Config, nil
		},
		create: func(ctx context.Context, in swarm.ConfigSpec) (string, error) {
			resp, err := control().CreateConfig(ctx, &api.CreateConfigRequest{Spec: new(convert.ConfigSpecToGRPC(in))})
			if err != nil {
				return "", err
			}
			return resp.Config.ID, nil
		},
		update: func(ctx context.Context, id string, version uint64, in swarm.ConfigSpec) error {
			_, err := control().UpdateConfig(ctx, &api.UpdateConfigRequest{ConfigID: id, ConfigVersion: &api.Version{Index: version}, Spec: new(convert.ConfigSpecToGRPC(in))})
			return err
		},
		remove: func(ctx context.Context, id string) error {
			_, err := control().RemoveConfig(ctx, &api.RemoveConfigRequest{ConfigID: id})
			return err
		},
		admit: func(r *http.Request, in swarm.ConfigSpec) error {
			return admitTemplating(r, "config", in.Templating)
		},
		id:      func(stored *api.Config) string { return stored.ID },
		render:  convert.ConfigFromGRPC,
		created: func(shown swarm.Config) time.Time { return shown.CreatedAt },
	}
}
