// SPDX-License-Identifier: BSD-2-Clause

package api

import (
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/docker/docker/api/types/swarm"
)

// payload serves secrets or configs, whose APIs differ mostly in their types. Stored is
// SwarmKit's type; Shown and Spec are Docker's.
type payload[Stored, Shown, Spec any] struct {
	what    string   // "secret"
	filters []string // accepted by the list
	cluster clusterFounder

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

// payloadFilters holds SwarmKit's filters for lists.
type payloadFilters struct {
	Names, NamePrefixes, IDPrefixes []string
	Labels                          map[string]string
}

func (p *payload[Stored, Shown, Spec]) routes(r routes) {
	managers := r.managersOnly()
	at := "/" + p.what + "s"
	managers.get(at, r.reading.serve(p.serveList))
	managers.alsoInactive().post(at+"/create", p.serveCreate)
	managers.get(at+"/{id}", p.serveInspect)
	managers.del(at+"/{id}", p.serveRemove)
	managers.post(at+"/{id}/update", p.serveUpdate)
}

func (p *payload[Stored, Shown, Spec]) serveList(w http.ResponseWriter, r *http.Request) error {
	args, err := parseFilters(r, p.filters...)
	if err != nil {
		return err
	}
	found, err := p.list(r.Context(), payloadFilters{
		Names: args.Get("names"), NamePrefixes: args.Get("name"), IDPrefixes: args.Get("id"),
		Labels: convertLabelFilters(args.Get("label")),
	})
	if err != nil {
		return err
	}
	shown := make([]Shown, 0, len(found))
	for _, x := range found {
		shown = append(shown, p.render(x))
	}
	slices.SortFunc(shown, func(a, b Shown) int { return p.created(a).Compare(p.created(b)) })
	return writeList(w, shown)
}

func (p *payload[Stored, Shown, Spec]) serveInspect(w http.ResponseWriter, r *http.Request) error {
	found, err := p.find(r.Context(), pathVar(r, "id"))
	if err != nil {
		return err
	}
	return writeJSON(w, http.StatusOK, p.render(found))
}

func (p *payload[Stored, Shown, Spec]) serveCreate(w http.ResponseWriter, r *http.Request) error {
	var in Spec
	if err := decodeJSON(w, r, &in); err != nil {
		return err
	}
	if err := p.admit(r, in); err != nil {
		return err
	}
	if err := ensureCluster(r.Context(), p.cluster); err != nil {
		return err
	}
	id, err := p.create(r.Context(), in)
	if err != nil {
		return err
	}
	return writeJSON(w, http.StatusCreated, struct{ ID string }{id})
}

// serveUpdate changes labels. Nothing else can change.
func (p *payload[Stored, Shown, Spec]) serveUpdate(w http.ResponseWriter, r *http.Request) error {
	var in Spec
	if err := decodeJSON(w, r, &in); err != nil {
		return err
	}
	version, err := queryVersion(r, p.what)
	if err != nil {
		return err
	}
	found, err := p.find(r.Context(), pathVar(r, "id"))
	if err != nil {
		return err
	}
	return p.update(r.Context(), p.id(found), version, in)
}

func (p *payload[Stored, Shown, Spec]) serveRemove(w http.ResponseWriter, r *http.Request) error {
	found, err := p.find(r.Context(), pathVar(r, "id"))
	if err != nil {
		return err
	}
	if err := p.remove(r.Context(), p.id(found)); err != nil {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}

// find finds an object by ID, name or unique prefix of its ID.
func (p *payload[Stored, Shown, Spec]) find(ctx context.Context, input string) (*Stored, error) {
	return findUnique(p.what, input,
		func(id string) (*Stored, error) { return p.get(ctx, id) },
		func(name string) ([]*Stored, error) { return p.list(ctx, payloadFilters{Names: []string{name}}) },
		func(prefix string) ([]*Stored, error) {
			return p.list(ctx, payloadFilters{IDPrefixes: []string{prefix}})
		})
}

// admitTemplating accepts golang, the only template driver.
func admitTemplating(r *http.Request, what string, t *swarm.Driver) error {
	switch {
	case t == nil:
		return nil
	case !sinceVersion(r, "1.37"):
		return errInvalid("%s templating is not supported on the specified API version: %s", what, apiVersion(r))
	case t.Name != "golang":
		return errNotSupported("%s template driver %q is not supported: use golang", what, t.Name)
	case len(t.Options) > 0:
		return errNotSupported("%s template driver golang has no options", what)
	}
	return nil
}
