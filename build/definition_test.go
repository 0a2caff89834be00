// SPDX-License-Identifier: BSD-2-Clause

package build

import (
	"testing"

	"github.com/moby/buildkit/client/llb"
	gatewayapi "github.com/moby/buildkit/frontend/gateway/pb"
	"github.com/moby/buildkit/solver/pb"
)

func TestNamesInRequests(t *testing.T) {
	for name, valid := range map[string]bool{"file": true, "..": false, "a/../../b": false} {
		download, err := llb.HTTP("http://"+uploadHost, llb.Filename(name)).Marshal(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		remove := &pb.FileAction{Input: -1, SecondaryInput: -1, Action: &pb.FileAction_Rm{Rm: &pb.FileActionRm{Path: name}}}
		for what, err := range map[string]error{
			"download":  checkDefinitions(&gatewayapi.SolveRequest{Definition: download.ToPB()}),
			"container": checkDefinitions(&gatewayapi.NewContainerRequest{ContainerID: name}),
			"removal":   checkActions([]*pb.FileAction{remove}, 0),
		} {
			if (err == nil) != valid {
				t.Errorf("%s of %q: %v", what, name, err)
			}
		}
	}
}
