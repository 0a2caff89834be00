// SPDX-License-Identifier: BSD-2-Clause

package finding

import (
	"testing"

	"satld/healthcheck/probe"
)

func TestSymptomOf(t *testing.T) {
	exit := func(code int, output string) probe.Result {
		return probe.Result{ExitCode: code, Phase: probe.PhaseExit, Output: output}
	}
	outcome := func(word string) probe.Result { return probe.Result{ExitCode: 1, Outcome: word} }
	for want, results := range map[Symptom][]probe.Result{
		Passed:     {{}, {Outcome: "503"}},
		Broken:     {outcome("refused"), outcome("500"), exit(1, "503 rows are wrong"), exit(7, "curl: (7) Failed to connect")},
		TimedOut:   {outcome("timed_out"), {ExitCode: -1, Phase: probe.PhaseRun}},
		GaveUp:     {outcome(probe.StatusStale), exit(28, ""), exit(143, ""), exit(1, "Terminated\n"), exit(1, "wget: download timed out")},
		NotRun:     {{ExitCode: -1, Phase: probe.PhaseStart}, exit(137, ""), exit(2, "sh: can't fork: Resource temporarily unavailable")},
		TurnedAway: {outcome("429"), outcome("503"), exit(22, "The requested URL returned error: 503"), exit(1, "error: HTTP/1.1 429 Too Many Requests")},
	} {
		for _, r := range results {
			if got := Of(r).Symptom; got != want {
				t.Errorf("%+v: symptom %d, want %d", r, got, want)
			}
		}
	}
}

func TestReply(t *testing.T) {
	status := func(code int) probe.Result { return probe.Result{ExitCode: 1, Answer: &probe.Answer{Status: code}} }
	printed := func(output string) probe.Result {
		return probe.Result{ExitCode: 1, Phase: probe.PhaseExit, Output: output}
	}
	for want, results := range map[Reply][]probe.Result{
		NoReply:     {{}, {ExitCode: 1, Outcome: "refused"}, printed("404 rows are wrong")},
		Unexpected:  {status(200), status(302)},
		ClientError: {status(400), status(499), printed("ERROR 404: Not Found.")},
		ServerError: {status(500), status(505)},
		TryLater:    {status(408), status(425), status(502), status(504)},
		TooMany:     {status(429)},
		Unavailable: {status(503), printed("returned error: 503"), {ExitCode: 1, Outcome: probe.NotServing}},
	} {
		for _, r := range results {
			if got := Of(r).Reply; got != want {
				t.Errorf("%+v: reply %d, want %d", r, got, want)
			}
		}
	}
}
