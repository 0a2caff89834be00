// SPDX-License-Identifier: BSD-2-Clause

package deploy

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"satld/internal/model/depends"
)

func TestServiceNames(t *testing.T) {
	label := regexp.MustCompile(`^[a-z][\w-]{0,61}[a-z0-9]$`)
	long, seen := strings.Repeat("x", 58), map[string]bool{}
	for _, stack := range []string{"shop", long + "-a", long + "-b", long + long} {
		for _, key := range []string{"web", "a.b", "a-b", long + "1", long + "2"} {
			name := serviceName(stack, key)
			if !label.MatchString(name) || seen[name] {
				t.Errorf("%s of %s is named %s", key, stack, name)
			}
			seen[name] = true
		}
	}
	for key, want := range map[string]string{long: "shop_" + long, "a.b": "shop_a-b-5bbf04d9"} {
		if got := serviceName("shop", key); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestDeployWithLongNames(t *testing.T) {
	long := strings.Repeat("x", 60)
	text := strings.ReplaceAll(`
services: {LONG: {image: app, secrets: [LONG], networks: [LONG]}}
networks: {LONG: }
secrets: {LONG: {file: `+os.DevNull+`}}`, "LONG", long)
	c, name := newCluster(), substitute("shop", long)
	for range 2 {
		if out, err := c.deploy(t, text, "a", ResolveAlways); err != nil {
			t.Fatal(err, out)
		}
	}
	spec := c.service(name).Spec
	if n := spec.TaskTemplate.Networks[0]; n.Target != name || n.Aliases[0] != long || c.networks[0].Name != name {
		t.Errorf("network %+v of %+v", n, c.networks)
	}
	if s := spec.TaskTemplate.ContainerSpec.Secrets[0]; s.File.Name != long || string(c.secrets[s.SecretID].Data) != "a" {
		t.Errorf("secret %+v", s)
	}
	if Key(spec) != long || c.versions[name] != 1 {
		t.Errorf("key %s, version %d", Key(spec), c.versions[name])
	}
}

func TestDependenciesGetSubstitutes(t *testing.T) {
	stack := Stack{Name: "shop", Defines: func(key string) bool { return key == "a.b" || key == "db" }}
	labels := map[string]string{depends.LabelCompose: ".:service_completed_successfully:false,a.b:service_healthy:true,db:service_started:false"}
	stack.renameListed(labels, depends.LabelCompose)
	if got := labels[depends.LabelCompose]; got != ".:service_completed_successfully:false,shop_a-b-5bbf04d9:service_healthy:true,db:service_started:false" {
		t.Error(got)
	}
}
