// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"fmt"
	"strings"
	"testing"

	"github.com/docker/docker/api/types/swarm"

	"satld/internal/model/dockerlabel"
)

func TestRefusedProbeLabels(t *testing.T) {
	for label, end := range map[string]string{
		"satl.health.http=/":                    "`services: {web: {labels: {satl.health.http.port: \"8000\"}}}`",
		"satl.health.https=/":                   "`services: {web: {labels: {satl.health.http.port: \"8000\"}}}`",
		"satl.ready.http=/":                     "`services: {web: {labels: {satl.ready.http.port: \"8000\"}}}`",
		"satl.health.http.port=80":              "`services: {web: {labels: {satl.health.http: \"/\"}}}`",
		"satl.health.action=none":               "{satl.health.http: \"/\", satl.health.http.port: \"8000\"}}}`",
		"satl.health.http=health":               "{satl.health.http: \"/health\"}}}`",
		"satl.health.http=http://localhost/a?b": "{satl.health.http: \"/a?b\"}}}`",
		"satl.health.http=localhost:81/a":       "{satl.health.http: \"/a\", satl.health.http.port: \"81\"}}}`",
		"satl.health.http=https://web:8443":     "{satl.health.https: \"/\", satl.health.http.port: \"8443\"}}}`",
		"satl.ready.http=81":                    "{satl.ready.http: \"/\", satl.ready.http.port: \"81\"}}}`",
		"satl.health.tcp=eighty":                `"eighty"`,
	} {
		name, value, _ := strings.Cut(label, "=")
		spec := &swarm.ServiceSpec{Annotations: swarm.Annotations{Name: "shop_web", Labels: map[string]string{dockerlabel.Stack: "shop"}}}
		spec.TaskTemplate.ContainerSpec = &swarm.ContainerSpec{Image: "app", Labels: map[string]string{name: value}}
		_, err := Spec(spec, nil)
		if got := fmt.Sprint(err); !strings.HasPrefix(got, "services.web.labels: label "+name[:len("satl.ready")]) || !strings.Contains(got, name) || !strings.HasSuffix(got, end) {
			t.Errorf("%s: %s", label, got)
		}
	}
}
