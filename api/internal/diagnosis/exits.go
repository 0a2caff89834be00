// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"fmt"

	"github.com/moby/swarmkit/v2/api"

	"satld/api/satl"
	"satld/internal/model/facts"
	"satld/internal/model/remedy"
	"satld/internal/model/traits"
)

// mayBeLostWorker reports whether a completed task has lasted like a worker, and its file does not say whether it is one.
func (in Input) mayBeLostWorker(t *api.Task) bool {
	return facts.MayComplete(&in.Service.Spec) && facts.Lasted(t)
}

func (in Input) lostWorker(*api.Task) *satl.Problem {
	return &satl.Problem{
		Kind: satl.Exits, Cause: "has exited with code 0 and is not restarted, although the service has run for over a minute",
		Advice: "If it is meant to keep running, say so" + in.how(remedy.AlwaysRestart.On()) + " If it is meant to run once in each deploy, say so" + in.how(remedy.NoRestart.On()),
	}
}

// endedServer returns the trouble of a service that publishes a port, and all of whose tasks have completed.
func (in Input) endedServer(t *api.Task) trouble {
	e := in.Service.Endpoint
	if e == nil || len(e.Ports) == 0 || traits.LifetimeOf(&in.Service.Spec).IsJob() {
		return trouble{}
	}
	return troubleWith(in.about(t, &satl.Problem{
		Kind: satl.Exits, Cause: fmt.Sprintf("has exited with code 0 and is not restarted, so nothing serves port %d", e.Ports[0].PublishedPort),
		Advice: "Keep the application in the foreground. If it is meant to end, publish no port.",
	}))
}
