// SPDX-License-Identifier: BSD-2-Clause

package service

import (
	"context"
	"net/http"

	"github.com/docker/cli/cli/command"
	"github.com/docker/docker/api/types/swarm"
	"github.com/docker/docker/client"
	"github.com/spf13/cobra"

	"satld/api/satl"
	"satld/cmd/satl/internal/apiclient"
	"satld/cmd/satl/internal/cmdtree"
)

// addRollbackTarget adds --to to `service rollback`. It must follow converge.AddWaitTimeout, whose client wraps this one.
func addRollbackTarget(root *cobra.Command, docker *command.DockerCli) {
	c := cmdtree.Find(root, "service rollback")
	to := c.Flags().Uint64("to", 0, "Return to this revision (see 'satl service versions'), and keep the number of replicas")
	cmdtree.RunBefore(c, func(cmd *cobra.Command, _ []string) error {
		if !cmd.Flags().Changed("to") {
			return nil
		}
		return docker.Apply(command.WithAPIClient(restoringClient{docker.Client(), docker, *to}))
	})
}

// restoringClient turns the update that docker's rollback sends into a return to a revision.
type restoringClient struct {
	client.APIClient
	docker   command.Cli
	revision uint64
}

// ServiceUpdate implements client.ServiceAPIClient.
func (c restoringClient) ServiceUpdate(ctx context.Context, id string, _ swarm.Version, _ swarm.ServiceSpec, _ swarm.ServiceUpdateOptions) (out swarm.ServiceUpdateResponse, err error) {
	err = apiclient.Call(ctx, c.docker, http.MethodPost, apiclient.ObjectPath("services", id, "/rollback"), satl.RollbackService{Revision: c.revision}, &out)
	return out, err
}
