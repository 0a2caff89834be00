// SPDX-License-Identifier: BSD-2-Clause

package condition

import (
	"slices"
	"strings"
	"testing"
)

func TestTasksGiveWay(t *testing.T) {
	const in = Picked
	for tasks, want := range map[string][]Reason{
		"old, successor":                    {ReasonSucceeded, in},
		"old, successor, ":                  {ReasonSucceeded, in, in},
		"old, ":                             {in, in},
		"successor":                         {in},
		"old, successor starting":           {in, ReasonStarting},
		"old, successor unhealthy":          {in, ReasonUnhealthy},
		"old, successor failing":            {in, ReasonEjected},
		"old failing, successor failing":    {in, in},
		"old, successor busy":               {in, in},
		"old, successor announced":          {in, in},
		"old, successor ended":              {in, ReasonNotRunning},
		"old, successor silent":             {in, ReasonNodeSilent},
		"old, successor no-address":         {in, ReasonNoAddress},
		"old, successor app":                {in, ReasonAppUnhealthy},
		"old app, successor":                {ReasonSucceeded, in},
		"old, successor deaf":               {in, ReasonPortClosed},
		"old deaf, successor deaf":          {in, in},
		"old closed, successor deaf":        {in, ReasonPortClosed},
		"old no-server, successor deaf":     {in, ReasonPortClosed},
		"no-server, ":                       {ReasonPortClosed, in},
		"no-server, no-server":              {in, in},
		"no-server, unhealthy":              {in, ReasonUnhealthy},
		"deaf, starting":                    {in, ReasonStarting},
		"deaf, deaf, failing":               {ReasonPortClosed, ReasonPortClosed, in},
		"old, successor, failing, failing":  {ReasonSucceeded, in, ReasonEjected, ReasonEjected},
		"old unhealthy, successor":          {ReasonUnhealthy, in},
		"old unhealthy open, successor app": {ReasonUnhealthy, in},
	} {
		var got []Reason
		for _, choice := range Pick(candidates(strings.Split(tasks, ","))) {
			got = append(got, choice.Reason)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", tasks, got, want)
		}
	}
}

func TestTaskGivesWayOnlyWhereAnotherServes(t *testing.T) {
	name, http := Pool{NetworkID: "all"}, Pool{Proto: "tcp"}
	for tasks, want := range map[string][]Pool{
		"old two-ports, successor":                    {https},
		"old own-network, successor":                  {{NetworkID: "other"}},
		"old two-ports, successor two-ports no-https": {https},
		"closed, ":                               {name},
		"two-ports no-https, two-ports":          {name, http},
		"two-ports no-https, two-ports no-https": {name, http, https},
		"two-ports deaf, ":                       {https},
	} {
		all := candidates(strings.Split(tasks, ","))
		choice := Pick(all)[0]
		got := slices.DeleteFunc(all[0].Member.Pools(), func(p Pool) bool { return !choice.In(p) })
		if !slices.Equal(got, want) {
			t.Errorf("%s: the first is in %v, want %v", tasks, got, want)
		}
	}
}
