// SPDX-License-Identifier: BSD-2-Clause

package apitest

import (
	"context"
	"encoding/json"
	"strings"
	"testing"

	"github.com/docker/docker/api/types/container"

	"satld/executor"
)

func TestLabelWarningsReachClients(t *testing.T) {
	f := newFixture(t)
	withImages(f)
	_, got := f.create(t, `{"Name":"web","Labels":{"satl.trafic.drain":"1s"},"TaskTemplate":{"ContainerSpec":{"Image":"bb:1","Labels":{" satl.health.http":"/"}}}}`)
	want := `service web: label "satl.trafic.drain" has no effect: did you mean the service label satl.traffic.drain?
service web: label " satl.health.http" has no effect: did you mean the container label satl.health.http?`
	if strings.Join(got, "\n") != want {
		t.Errorf("service: %q", got)
	}

	f.containers.create = func(context.Context, executor.CreateRequest) (string, []string, error) { return "id", nil, nil }
	body, err := json.Marshal(container.Config{Image: "bb:1", Labels: map[string]string{"satl.heath.tcp": "80", "satl.traffic.drain": "1s", "satl.health.tcp": "80"}})
	if err != nil {
		t.Fatal(err)
	}
	got = into[container.CreateResponse](t, f.must(t, 201, "POST", "/containers/create", string(body))).Warnings
	want = `label "satl.heath.tcp" has no effect: did you mean the container label satl.health.tcp?
label "satl.traffic.drain" has no effect: it is only for services`
	if strings.Join(got, "\n") != want {
		t.Errorf("container: %q", got)
	}
}
