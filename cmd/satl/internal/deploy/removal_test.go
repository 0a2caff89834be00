// SPDX-License-Identifier: BSD-2-Clause

package deploy

import (
	"context"
	"io"
	"slices"
	"testing"

	"github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/swarm"
	"github.com/docker/docker/client"

	"satld/api/satl"
)

// removalCounter counts the requests that remove a single service.
type removalCounter struct {
	client.APIClient
	singles int
}

func (c *removalCounter) ServiceRemove(context.Context, string) error {
	c.singles++
	return nil
}

func TestRemovalTakesOneRequestForEachGroup(t *testing.T) {
	for _, c := range []struct {
		refusal error
		deploys []string // of the steps
		singles int
	}{
		{nil, []string{"", "first"}, 0},
		{errdefs.ErrConflict, []string{"", ""}, 500},
	} {
		var deploys []string
		call := func(_ context.Context, _, _ string, in, out any) error {
			deploys = append(deploys, in.(*satl.DeployStack).Deploy)
			if c.refusal == nil {
				out.(*satl.StackDeployed).Deploy = "first"
			}
			return c.refusal
		}
		counter := new(removalCounter)
		r := Removal{Daemon: Daemon{APIClient: counter, Call: call, Out: io.Discard}, Stack: "shop"}
		for range 2 {
			if err := r.Remove(t.Context(), make([]swarm.Service, 250)); err != nil {
				t.Fatal(err)
			}
		}
		if !slices.Equal(deploys, c.deploys) || counter.singles != c.singles {
			t.Errorf("steps of the deploys %q and %d single removals, want %+v", deploys, counter.singles, c)
		}
	}
}
