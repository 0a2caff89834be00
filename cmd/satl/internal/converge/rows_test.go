// SPDX-License-Identifier: BSD-2-Clause

package converge

import (
	"reflect"
	"testing"

	"satld/api/satl"
	"satld/internal/host/display"
	"satld/internal/model/remedy"
)

func TestStepOfAJobHasItsName(t *testing.T) {
	step := &satl.Step{Kind: satl.StepRun, Task: "shop_migrate.0", Tasks: 1}
	if got := stepText(step, &satl.Diagnosis{Stack: "shop", Job: true}); got != "migrate running" {
		t.Errorf("got %q", got)
	}
}

func TestStartingTaskGetsItsAdvice(t *testing.T) {
	got := detailsOf(&satl.Problem{Kind: satl.ProbeFails, Tentative: true, Cause: "HTTP 502", LastWords: "refused", Advice: "Correct the port."})
	want := []display.Detail{{Label: "seen", Text: "HTTP 502"}, {Label: "log", Text: "refused"}, {Label: "try", Advice: remedy.Say("Correct the port.")}}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v", got)
	}
}
