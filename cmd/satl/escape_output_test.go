// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"strings"
	"testing"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/image"
	"github.com/docker/docker/api/types/swarm"

	"satld/api/satl"
	"satld/cmd/satl/internal/connection"
	"satld/cmd/satl/internal/daemontest"
	"satld/internal/model/volumeapi"
)

func TestDockerCommandsEscapeText(t *testing.T) {
	t.Parallel()
	const raw, text, cell = "a\x1b[2J\nb", `a\x1b[2J` + "\nb", `a\x1b[2J b`
	meta := swarm.Annotations{Name: "x", Labels: map[string]string{"k": raw, raw: ""}}
	task := swarm.TaskSpec{ContainerSpec: &swarm.ContainerSpec{Env: []string{raw}, Args: []string{raw}}}
	d, _ := daemontest.Answering(t, map[string]any{
		"GET /services/x":           swarm.Service{Spec: swarm.ServiceSpec{Annotations: meta, TaskTemplate: task, EndpointSpec: &swarm.EndpointSpec{}}},
		"GET /satl/v1/services/x":   satl.Service{},
		"GET /nodes/x":              swarm.Node{Spec: swarm.NodeSpec{Annotations: meta}},
		"GET /secrets/x":            swarm.Secret{Spec: swarm.SecretSpec{Annotations: meta}},
		"GET /configs/x":            swarm.Config{Spec: swarm.ConfigSpec{Annotations: meta}},
		"GET /configs/data":         swarm.Config{Spec: swarm.ConfigSpec{Data: []byte(raw)}},
		"GET /images/x/history":     []image.HistoryResponseItem{{CreatedBy: raw, Comment: raw}},
		"GET /containers/x/top":     container.TopResponse{Titles: []string{"CMD"}, Processes: [][]string{{raw}}},
		"GET /containers/x/changes": []container.FilesystemChange{{Path: raw}},
		"GET /satl/v1/volumes":      []volumeapi.Volume{{Labels: meta.Labels}},
	})
	for line, want := range map[string]string{
		"service inspect --pretty x": text, "node inspect --pretty x": text, "secret inspect -f pretty x": text, "config inspect --pretty x": text,
		"history --no-trunc x": cell, "image history --format table x": cell,
		"top x": cell, "container top x": cell, "diff x": cell, "container diff x": cell,

		"config inspect --pretty data": raw, "history --format {{.Comment}} x": raw,
		"node inspect -f {{.Spec.Labels.k}} x": raw, "volume ls --format {{.Labels}}": raw,
	} {
		out, stderr, code := runSatl(t, []string{connection.EnvHost + "=" + d.Socket}, strings.Fields(line)...)
		if code != 0 || !strings.Contains(out, want) || want != raw && strings.Contains(out, "\x1b") {
			t.Errorf("satl %s: exit %d, %q, want %q\n%s", line, code, out, want, stderr)
		}
	}
}
