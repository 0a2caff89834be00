// SPDX-License-Identifier: BSD-2-Clause

package images

import (
	"context"

	"github.com/distribution/reference"
	"github.com/docker/docker/api/types/registry"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/cluster/access"
	"satld/cluster/objects"
	"satld/internal/model/credentials"
	"satld/internal/store/storepeek"
)

// Logins finds the registry credentials that are stored with services.
type Logins struct {
	Cluster objects.Store
	Gate    access.Gate
}

// For returns the login for an image's repository, from the service that has changed last. A node without the store has none.
func (l Logins) For(ctx context.Context, named reference.Named) (login credentials.Registry, ok bool) {
	isManager := l.Gate.Cluster.Active() && l.Gate.Cluster.Manager()
	if !isManager || l.Gate.Loaded(ctx) != nil {
		return login, false
	}
	var newest uint64
	l.Cluster.Store().View(func(tx store.ReadTx) {
		for s := range storepeek.EachService(tx) {
			found := loginOf(s.Spec.Task.GetContainer(), named.Name())
			if found != (credentials.Registry{}) && s.Meta.Version.Index >= newest {
				login, ok, newest = found, true, s.Meta.Version.Index
			}
		}
	})
	return login, ok
}

// loginOf returns the login that a spec has for a repository, or an empty one.
func loginOf(c *api.ContainerSpec, repository string) credentials.Registry {
	if c == nil || c.PullOptions == nil {
		return credentials.Registry{}
	}
	named, err := reference.ParseNormalizedNamed(c.Image)
	if err != nil || named.Name() != repository {
		return credentials.Registry{}
	}
	auth, err := registry.DecodeAuthConfig(c.PullOptions.RegistryAuth)
	if err != nil { // the service's tasks report it
		return credentials.Registry{}
	}
	return credentials.FromDocker(*auth)
}
