// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"strings"

	"github.com/moby/swarmkit/v2/api"

	"satld/api/internal/diagnosis/internal/problem"
	"satld/internal/model/condition"
	"satld/swarmspec"
)

// Reword returns why a task does not serve, without calling it withdrawn if it still answers on a LAN. Nodes cannot
// send that text, because earlier releases read theirs.
func Reword(t *api.Task, why string) string {
	rest, withdrawn := strings.CutPrefix(why, condition.TextWithdrawn)
	if !withdrawn || !swarmspec.OnLAN(t) || condition.Of(t).Holds&(condition.Paused|condition.Stopped) != 0 {
		return why
	}
	return rest + "; " + problem.StillOnLAN
}
