// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/api/types/swarm"

	"satld/api/satl"
	"satld/cmd/satl/internal/connection"
	"satld/cmd/satl/internal/daemontest"
)

// crashingShop returns the answers of a daemon on which the new service shop_web crashes.
func crashingShop() map[string]any {
	one := uint64(1)
	web := swarm.Service{ID: "id", Meta: swarm.Meta{Version: swarm.Version{Index: 1}}, Spec: swarm.ServiceSpec{
		Annotations: swarm.Annotations{Name: "shop_web"}, TaskTemplate: swarm.TaskSpec{ContainerSpec: &swarm.ContainerSpec{Image: "app:latest"}},
		Mode: swarm.ServiceMode{Replicated: &swarm.ReplicatedService{Replicas: &one}},
	}}
	problem := &satl.Problem{Kind: satl.Exits, Cause: "crashes with exit code 3", Console: []string{"no DATABASE_URL"}}
	return map[string]any{
		"GET /services": []swarm.Service{web}, "GET /networks": []string{}, "GET /secrets": []string{}, "GET /configs": []string{}, "GET /tasks": []string{},
		"POST /satl/v1/stacks/check": nil, "POST /networks/create": struct{}{},
		"POST /satl/v1/stacks/shop/deploys": shopDeploy(satl.DeployDone, satl.DeployVerdict{}),
		"POST /satl/v1/stacks/shop/deploy":  satl.StackDeployed{Deploy: "a", Release: 2},
		"POST /satl/v1/services/id/preview": satl.Preview{}, "GET /images/app:latest/json": struct{}{},
		"GET /satl/v1/status": daemontest.StatusOf(0, satl.Diagnosis{ID: "id", Name: "shop_web", State: satl.Down, Problem: problem}),
	}
}

// shopDeploy returns the status of a deploy that has written shop_web.
func shopDeploy(state satl.DeployState, verdict satl.DeployVerdict) satl.DeployStatus {
	return satl.DeployStatus{ID: "a", State: state, Release: 2, Services: []satl.DeployItem{{Name: "shop_web", ID: "id", Written: true, DeployVerdict: verdict}}}
}

func TestDaemonThatIsTooOld(t *testing.T) {
	t.Parallel()
	d := daemontest.Start(t, func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, `{"message":"page not found"}`, http.StatusNotFound)
	})
	expect(t, d, 1, nil, []string{"it is an older satld", "needs satld 0.7.0 or later"}, "stack", "rollback", "shop")
}

func TestDeployEndsAtItsTimeout(t *testing.T) {
	inShop(t)
	d, _ := daemontest.Answering(t, crashingShop())
	const want = "Creating network shop_default\nUpdating service shop_web (id: id)\n  no changes\nshop_web: 0/1 tasks running\n\n" +
		"shop_web  timed out  0/1 tasks running: crashes with exit code 3\n  log:  no DATABASE_URL\n"
	for _, line := range []string{"stack deploy --wait-timeout 1s shop", "compose up -d --wait-timeout 1"} {
		out, stderr, code := runSatl(t, []string{connection.EnvHost + "=" + d.Socket}, strings.Fields(line)...)
		if code != 1 || out != want || !strings.Contains(stderr, "has not succeeded within 1s") {
			t.Errorf("%s: exit %d\n%s%s", line, code, out, stderr)
		}
	}
	expect(t, d, 1, nil, []string{"cannot be combined"}, "stack", "deploy", "-d", "--wait-timeout", "1s", "shop")
	expect(t, d, 125, nil, []string{"negative"}, "compose", "up", "--wait-timeout", "-1")
}

func TestTimeoutNamesAPull(t *testing.T) {
	inShop(t)
	answers, pull := crashingShop(), &satl.Problem{Kind: satl.Pulling, Cause: "still getting image app:latest", Advice: "Check its registry."}
	answers["GET /satl/v1/status"] = daemontest.StatusOf(0, satl.Diagnosis{ID: "id", Name: "shop_web", State: satl.Updating, Problem: pull})
	d, _ := daemontest.Answering(t, answers)
	expect(t, d, 1, []string{"timed out  0/1 tasks running: still getting image app:latest\n  try:  Check its registry.\n"}, []string{"has not succeeded"},
		"stack", "deploy", "--wait-timeout", "1s", "shop")
}

func TestAtomicDeployRollsBackAfterItsTimeout(t *testing.T) {
	inShop(t)
	for outcome, want := range map[satl.Outcome]string{
		satl.OutcomeCompleted:  "the stack was rolled back",
		satl.OutcomeFailed:     "the stack is not rolled back: the rollback has not succeeded",
		satl.OutcomeRollingOut: "the stack is not rolled back: the rollback has not completed within 1ms",
	} {
		answers := crashingShop()
		failed := shopDeploy(satl.DeployFailed, satl.DeployVerdict{Result: satl.ResultTimedOut})
		failed.Undo = "b"
		answers["POST /satl/v1/stacks/shop/deploys"] = shopDeploy(satl.DeployRunning, satl.DeployVerdict{})
		answers["GET /satl/v1/stacks/shop/deploys/a"] = failed
		answers["GET /satl/v1/stacks/shop/deploys/b"] = satl.DeployStatus{ID: "b", State: satl.DeployDone, Release: 3, Returns: 1}
		answers["GET /satl/v1/stacks/shop/releases"] = []satl.Release{{Number: 3, Outcome: outcome}}
		d, body := daemontest.Answering(t, answers)
		expect(t, d, 1, nil, []string{want}, "stack", "deploy", "--atomic", "--wait-timeout", "1ms", "shop")
		if sent := body("POST /satl/v1/stacks/shop/deploys"); !strings.Contains(sent, `"Atomic":true,"Timeout":1000000`) {
			t.Errorf("the leader would not undo the deploy: %s", sent)
		}
	}
}

func TestDeployThatAnotherUpdateReplacesFails(t *testing.T) {
	inShop(t)
	answers := crashingShop()
	answers["POST /satl/v1/services/id/preview"] = satl.Preview{Changes: []string{"image"}, Restarts: true}
	d, _ := daemontest.Answering(t, answers)
	expect(t, d, 1, []string{"shop_web  failed     another update has replaced this one\n"}, []string{"the deploy has failed"}, "compose", "up")
}

func TestDryRunAndDeployPrintAWarningOnce(t *testing.T) {
	inShop(t)
	const warning = "the ingress network is not encrypted"
	answers, ofTwo := crashingShop(), satl.StackWarnings{Warnings: []string{warning, "another one", warning}}
	answers["POST /satl/v1/stacks/warnings"] = ofTwo
	answers["POST /satl/v1/stacks/shop/deploys"] = satl.DeployStarted{DeployStatus: shopDeploy(satl.DeployDone, satl.DeployVerdict{}), StackWarnings: ofTwo}
	d, body := daemontest.Answering(t, answers)
	for _, line := range []string{"compose up --dry-run", "compose up -d", "stack deploy --dry-run shop", "stack deploy -d shop"} {
		out, stderr, code := runSatl(t, []string{connection.EnvHost + "=" + d.Socket}, strings.Fields(line)...)
		if code != 0 || strings.Count(out+stderr, warning) != 1 || strings.Count(out+stderr, "another one") != 1 {
			t.Errorf("%s: exit %d\n%s%s", line, code, out, stderr)
		}
	}
	if sent := body("POST /satl/v1/stacks/warnings"); !strings.Contains(sent, `"Name":"shop_default"`) {
		t.Errorf("the dry run does not declare its new network: %s", sent)
	}
}

func TestOnlyAChosenUpdateOrderIsSent(t *testing.T) {
	t.Parallel()
	d, body := daemontest.Answering(t, map[string]any{"POST /services/create": swarm.ServiceCreateResponse{ID: "id"}})
	for flag, want := range map[string]string{"--update-failure-action=rollback": `"Order":""`, "--update-order=stop-first": `"Order":"stop-first"`} {
		expect(t, d, 0, nil, nil, "service", "create", "-d", "--no-resolve-image", flag, "app")
		if got := body("POST /services/create"); !strings.Contains(got, want) {
			t.Errorf("%s: %s", flag, got)
		}
	}
}

func TestDeployEndsWhenItsServiceStaysDown(t *testing.T) {
	inShop(t)
	answers := crashingShop()
	answers["GET /tasks"] = []swarm.Task{{Meta: swarm.Meta{CreatedAt: daemontest.Now.Add(time.Minute)}, Slot: 1, Status: swarm.TaskStatus{State: "failed"}}}
	status := answers["GET /satl/v1/status"].(satl.Status)
	status.Services[0].Verdict = &satl.Verdict{Outcome: satl.OutcomeFailed, BrokenAt: daemontest.Now.Add(time.Hour)}
	d, _ := daemontest.Answering(t, answers)
	expect(t, d, 1, []string{"shop_web  failed     it is down: crashes with exit code 3\n"}, []string{"the deploy has failed"}, "compose", "up")
	expect(t, d, 1, []string{"shop_web  timed out"}, []string{"has not succeeded within 1s"}, "compose", "up", "--wait-timeout", "1s")
}
