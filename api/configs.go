// SPDX-License-Identifier: BSD-2-Clause

package api

import (
	"context"
	"net/http"
	"time"

	"github.com/docker/docker/api/types/swarm"
	"github.com/docker/docker/daemon/cluster/convert"
	"github.com/moby/swarmkit/v2/api"
)

// configs serves /configs. Lists include the contents, so they have no size limit.
func configs(control func() api.ControlClient, founder clusterFounder) *payload[api.Config, swarm.Config, swarm.ConfigSpec] {
	return &payload[api.Config, swarm.Config, swarm.ConfigSpec]{
		what: "config", cluster: founder, filters: []string{"id", "name", "label"},
		list: func(ctx context.Context, f payloadFilters) ([]*api.Config, error) {
			resp, err := control().ListConfigs(ctx, &api.ListConfigsRequest{Filters: &api.ListConfigsRequest_Filters{
				Names: f.Names, NamePrefixes: f.NamePrefixes, IDPrefixes: f.IDPrefixes, Labels: f.Labels,
			}}, anySize)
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
			spec := convert.ConfigSpecToGRPC(in)
			resp, err := control().CreateConfig(ctx, &api.CreateConfigRequest{Spec: &spec})
			if err != nil {
				return "", err
			}
			return resp.Config.ID, nil
		},
		update: func(ctx context.Context, id string, version uint64, in swarm.ConfigSpec) error {
			spec := convert.ConfigSpecToGRPC(in)
			_, err := control().UpdateConfig(ctx, &api.UpdateConfigRequest{ConfigID: id, ConfigVersion: &api.Version{Index: version}, Spec: &spec})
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
