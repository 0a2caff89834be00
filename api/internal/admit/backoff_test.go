// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"cmp"
	"encoding/json"
	"strings"
	"testing"

	"github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/swarm"
)

func TestBackoff(t *testing.T) {
	const limit = `"satl.restart.max-delay":"1m"`
	for _, c := range []struct{ labels, policy, mode, refusal, warning string }{
		{labels: limit},
		{labels: limit + `,"satl.restart.reset-after":"30s"`, policy: `"Delay":60000000000`},
		{labels: `"satl.restart.max-delay":"60"`, refusal: `satl.restart.max-delay must be a duration such as 5m`},
		{labels: `"satl.restart.max-delay":"25h"`, refusal: `at most 24h`},
		{labels: limit + `,"satl.restart.reset-after":"0s"`, refusal: `satl.restart.reset-after must be`},
		{labels: `"satl.restart.reset-after":"1m"`, refusal: "satl.restart.reset-after needs satl.restart.max-delay"},
		{labels: `"satl.restart.max-delay":"4s"`, refusal: "satl.restart.max-delay=4s contradicts RestartPolicy.Delay 5s"},
		{labels: limit, policy: `"Delay":0`, refusal: "satl.restart.max-delay contradicts RestartPolicy.Delay 0s"},
		{labels: limit, policy: `"Condition":"none"`, refusal: "satl.restart.max-delay contradicts RestartPolicy.Condition none"},
		{labels: limit, mode: `"ReplicatedJob":{}`, refusal: "satl.restart.max-delay requires mode replicated or global"},
		{labels: limit, policy: `"MaxAttempts":5,"Window":135000000000`, warning: "not longer than the 2m15s that 5 attempts take"},
		{labels: limit, policy: `"MaxAttempts":5,"Window":136000000000`},
	} {
		var spec swarm.ServiceSpec
		text := `{"Labels":{` + c.labels + `},"TaskTemplate":{"ContainerSpec":{},"RestartPolicy":{` + c.policy + `}},"Mode":{` + c.mode + `}}`
		if err := json.Unmarshal([]byte(text), &spec); err != nil {
			t.Fatal(err)
		}
		err := cmp.Or(admitServiceLabels(&spec), admitBackoff(&spec))
		if (err != nil) != (c.refusal != "") || err != nil && (!errdefs.IsInvalidArgument(err) || !strings.Contains(err.Error(), c.refusal)) {
			t.Errorf("%s: got %v, want %q", text, err, c.refusal)
		}
		if got := windowWarning(&spec).String(); (got != "") != (c.warning != "") || !strings.Contains(got, c.warning) {
			t.Errorf("%s: warns %q, want %q", text, got, c.warning)
		}
	}
}
