// SPDX-License-Identifier: BSD-2-Clause

package dashboard

import (
	"encoding/json"
	"errors"
	"net/http"
	"strings"
	"testing"

	"github.com/docker/docker/api/types/swarm"

	"satld/api/satl"
	"satld/internal/model/remedy"
	"satld/internal/util/redact"
)

const findPath = "/satl/v1/secrets/find"

// secretContent answers findPath for the secret with the ID "s".
type secretContent string

func (s secretContent) find(r *http.Request) (found []satl.SecretQuotes) {
	var in satl.SecretSearch
	var values redact.Values
	if json.NewDecoder(r.Body).Decode(&in) == nil && r.Method == http.MethodPost && in.IDs[0] == "s" {
		values.Add(string(s))
	}
	for _, text := range in.Texts {
		var quotes satl.SecretQuotes
		for _, span := range values.Find(string(text)) {
			quotes.Spans = append(quotes.Spans, satl.Span(span))
		}
		found = append(found, quotes)
	}
	return found
}

func (d *daemon) withSpec(c swarm.ContainerSpec) *daemon {
	d.answers["/tasks"] = []swarm.Task{{Spec: swarm.TaskSpec{ContainerSpec: &c}}}
	return d
}

func TestPagesMaskSecrets(t *testing.T) {
	d := quoting("bad key SECRET-file!", "bad key SECRET-file!").withSpec(swarm.ContainerSpec{Secrets: []*swarm.SecretReference{{SecretID: "s"}}})
	for _, c := range []struct {
		answer any
		want   string
	}{
		{secretContent("SECRET-file\n"), "bad key [masked]!"},
		{errors.New("busy"), "withheld, because it cannot be masked: busy"},
		{"only for GET", "this release of satld cannot mask secrets"},
	} {
		d.answers[findPath] = c.answer
		for _, path := range pages {
			before := d.asked[findPath]
			if page := d.page(t, path, "pw", http.StatusOK); strings.Contains(page, "SECRET") || !strings.Contains(page, c.want) {
				t.Errorf("%s has the secret, or lacks %q:\n%s", path, c.want, page)
			}
			if n := d.asked[findPath] - before; n != 1 {
				t.Errorf("%s has cost %d searches, want 1", path, n)
			}
		}
	}
}

func TestPagesMaskPasswordsOfConnectionStrings(t *testing.T) {
	for _, c := range []struct {
		spec    swarm.ContainerSpec
		printed string
	}{
		{swarm.ContainerSpec{Env: []string{"DB=jdbc:postgresql://db/shop?password=XYZZY1&ssl=true"}}, "XYZZY1"},
		{swarm.ContainerSpec{Env: []string{"DB=host=db password='XYZZY 1' user=app"}}, "XYZZY 1"},
		{swarm.ContainerSpec{Env: []string{"DB=app:XYZZY1@tcp(db:3306)/shop"}}, "XYZZY1"},
		{swarm.ContainerSpec{Env: []string{"DB=postgres://app:XYZZY%21@db/shop"}}, "XYZZY%21 XYZZY!"},
		{swarm.ContainerSpec{Args: []string{"serve", "--db=postgres://app:XYZZY1@db/shop"}}, "XYZZY1"},
		{swarm.ContainerSpec{}, "postgres://app:XYZZY@db/shop"}, // from a file of the task
	} {
		d := quoting("refused: "+c.printed, "refused: "+c.printed).withSpec(c.spec)
		for _, path := range pages {
			if page := d.page(t, path, "pw", http.StatusOK); strings.Contains(page, "XYZZY") || !strings.Contains(page, "refused: ") {
				t.Errorf("%+v: %s has the password, or lacks the error", c, path)
			}
		}
	}
}

func TestOpenPagesHaveNoTextOfTasks(t *testing.T) {
	const printed = "XYZZY"
	daemons := map[string]*daemon{"every field": quoting(printed, printed)}
	for _, kind := range []satl.ProblemKind{satl.StartFails, satl.ProbeCommand, satl.Withdrawn, satl.RolloutPaused, "new"} {
		d := newDaemon(broken(satl.Problem{Kind: kind, Cause: "needs " + printed, Advice: printed}))
		d.answers["/satl/v1/incidents"] = satl.Incidents{Incidents: []satl.Incident{{Causes: []satl.Cause{{Problem: kind, Text: printed}}}}}
		daemons["cause of "+string(kind)] = d
	}
	for _, kind := range advisedKinds {
		daemons["advice of "+string(kind)] = newDaemon(broken(satl.Problem{Kind: kind, Cause: "fails", Advice: "Its log asks for " + printed}))
		typed := satl.Problem{Kind: kind, Cause: "fails", Steps: remedy.Advice{{Text: "Set it", Edit: &remedy.Edit{Service: "web", Flags: []string{"--env-add", printed}}}}}
		daemons["steps of "+string(kind)] = newDaemon(broken(typed))
		daemons["steps of a last "+string(kind)] = newDaemon(satl.Diagnosis{ID: "id", State: satl.Healthy, LastFailure: &typed})
		daemons["steps of another "+string(kind)] = newDaemon(satl.Diagnosis{ID: "id", State: satl.Healthy, Also: &typed, Notes: []satl.Note{{Kind: satl.OtherCause, Steps: typed.Steps}}})
	}
	daemons["evidence"] = newDaemon(broken(satl.Problem{Kind: satl.RequiredDown, Cause: "requires db", Evidence: []string{printed}}))
	daemons["summary of a job"] = newDaemon(satl.Diagnosis{
		ID: "id", Job: true, State: satl.Updating, Summary: printed, Rollout: &satl.Rollout{State: swarm.UpdateStateRollbackStarted, Message: printed},
	})
	failure := &satl.Problem{Kind: satl.StartFails, Cause: "needs " + printed}
	daemons["summary after a rollback"] = newDaemon(satl.Diagnosis{
		ID: "id", State: satl.Healthy, Summary: "undone: " + failure.Cause, LastFailure: failure, Rollout: &satl.Rollout{State: swarm.UpdateStateRollbackCompleted, Completed: now, Failure: failure},
	})
	for name, d := range daemons {
		for _, path := range pages {
			if page := d.page(t, path, "", http.StatusOK); strings.Contains(page, printed) {
				t.Errorf("%s: %s quotes a task:\n%s", name, path, page)
			}
		}
		if page := d.page(t, pages[1], "pw", http.StatusOK); !strings.Contains(page, printed) {
			t.Errorf("%s: a viewer with the password lacks the text", name)
		}
	}
}

func TestOpenPagesHaveTheWordsOfSatld(t *testing.T) {
	for want, p := range map[string]satl.Problem{
		"crashes with exit code 3 The errors and the output of tasks need": {Kind: satl.Exits, Cause: "crashes with exit code 3"},
		"no node meets the constraint Try Change it.":                      {Kind: satl.Constraint, Cause: "no node meets the constraint", Advice: "Change it."},
	} {
		for _, path := range pages {
			reads(t, newDaemon(broken(p)).page(t, path, "", http.StatusOK), want)
		}
	}
}

func TestToken(t *testing.T) {
	h := New(Config{API: InProcess(quoting("from the probe", "from the log")), Token: "TOKEN"})
	for path, want := range map[string]int{
		"/TOKEN/": 200, "/TOKEN/service?name=web": 200, "/TOKEN/assets/style.css": 200, "/TOKEN": 302,
		"/": 403, "/service?name=web": 403, "/assets/style.css": 403, "/TOKE/": 403, "/TOKEN2/": 403, "//TOKEN/": 403, "/x/../TOKEN/": 403,
	} {
		w := get(h, path, "")
		if w.Code != want || want == http.StatusForbidden && strings.Contains(w.Body.String()+w.Header().Get("Location"), "TOKEN") {
			t.Errorf("%s: status %d, want %d: %s", path, w.Code, want, w.Body)
		}
	}
	reads(t, get(h, "/TOKEN/service?name=web", "").Body.String(), "from the probe", "from the log")
}
