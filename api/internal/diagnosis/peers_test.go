// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"slices"
	"strings"
	"testing"

	"github.com/moby/swarmkit/v2/api"

	"satld/healthcheck"
)

func TestSuggestsNotReadyToPeers(t *testing.T) {
	for title, c := range map[string]struct {
		arg, other, otherArg       string
		replicas, labelled, serves bool
		want                       bool
	}{
		"alone":                        {arg: "--listen=web:80"},
		"numbered services":            {other: "web-2", want: true},
		"they name each other":         {arg: "--join=b:7000", other: "b", otherArg: "a=http://web:7000,", want: true},
		"a worker with the same image": {other: "worker", otherArg: "http://web:80"},
		"replicas that join":           {replicas: true, arg: "--join tasks.web", want: true},
		"replicas with host names":     {replicas: true, arg: "--routes web://web1:6222"},
		"ordinary replicas":            {replicas: true, arg: "/bin/web"},
		"one replica serves":           {serves: true, arg: "--join tasks.web"},
		"it has the label":             {other: "web-2", labelled: true},
	} {
		w := newWorld()
		other := w.Service.Copy()
		other.ID, other.Spec.Annotations.Name = "other", c.other
		other.Spec.Task.GetContainer().Args = []string{c.otherArg}
		w.Service.Spec.Task.GetContainer().Args = []string{c.arg}
		if c.replicas {
			w.Service.Spec.GetReplicated().Replicas = 3
		}
		if c.labelled {
			w.Service.Spec.Annotations.Labels = map[string]string{healthcheck.LabelNotReady: "true"}
		}
		if c.serves {
			w.second()
		}
		task := w.task(api.TaskStateStarting, 7, 6)
		w.hidden = hiddenFromPeers(&w.Input, slices.Values([]*api.Service{w.Service, other}))
		advice := probeFailure(&w.Input, task, refused()).Words().Advice
		if strings.Contains(advice, "--label-add satl.dns.not-ready=true web") != c.want {
			t.Errorf("%s: %s", title, advice)
		}
	}
}
