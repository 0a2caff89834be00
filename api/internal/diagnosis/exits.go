// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"fmt"
	"slices"

	"github.com/moby/swarmkit/v2/api"

	"satld/api/satl"
	"satld/internal/model/facts"
	"satld/internal/model/remedy"
	"satld/internal/model/traits"
)

// adviseOnServer says why a server is restarted after exit code 0, although it has no policy for that. p may be nil.
func (in Input) adviseOnServer(p *satl.Problem) {
	ended := func(t *api.Task) bool {
		return t.ID == p.TaskID && t.Status.State == api.TaskStateCompleted && failed(t) && facts.Lasted(t)
	}
	if p != nil && p.Kind == satl.Exits && slices.ContainsFunc(in.Tasks, ended) {
		p.Advice = "It has run for over a minute before, so it is restarted: check what it depends on. If it is meant to end, say so" + in.how(remedy.NoRestart.On())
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
