// SPDX-License-Identifier: BSD-2-Clause

package compose

import (
	"fmt"
	"strings"
	"testing"

	"github.com/docker/cli/cli/compose/convert"
	"github.com/docker/docker/api/types/mount"
)

func TestBridgeOptionsThatProtect(t *testing.T) {
	for option, step := range map[string]string{
		"enable_icc: 'false'": "separate networks", "enable_ip_masquerade: 'false'": "internal: true", "gateway_mode_ipv4: isolated": "internal: true",
		"host_binding_ipv4: 127.0.0.1": "127.0.0.1:8080:80", "enable_icc: 'true'": "", "host_binding_ipv4: 0.0.0.0": "", "name: br0": "",
	} {
		p, _, err := load(t, Options{}, files{"compose.yaml": `services: {web: {image: app, networks: [n]}, other: {image: app}}
networks:
  n:
    driver_opts:
      com.docker.network.bridge.` + option})
		if err != nil {
			t.Fatal(err)
		}
		err = p.Locate(p.CheckNetworks())
		if text := fmt.Sprint(err); (err == nil) != (step == "") || err != nil && (!strings.Contains(text, step) || !strings.HasPrefix(text, "compose.yaml:5: ")) {
			t.Errorf("%s: %v", option, err)
		}
		if err := p.Only(func(name string) bool { return name == "other" }).CheckNetworks(); err != nil {
			t.Errorf("%s: a service outside the network: %v", option, err)
		}
	}
}

func TestRecursionOfBindMounts(t *testing.T) {
	for value, want := range map[string]mount.BindOptions{
		"enabled": {}, "disabled": {NonRecursive: true}, "readonly": {ReadOnlyForceRecursive: true}, "writable": {ReadOnlyNonRecursive: true},
	} {
		p, warnings, err := load(t, Options{}, files{
			"compose.yaml": "services: {web: {image: app, volumes: [{type: bind, source: /, target: /host, read_only: true, bind: {recursive: " + value + "}}]}}",
		})
		if err != nil || warnings != "" {
			t.Fatal(err, warnings)
		}
		spec, err := convert.Service("1.51", convert.NewNamespace(p.Name), p.Stack.Services[0], p.Stack.Networks, nil, nil, nil)
		if err != nil {
			t.Fatal(err)
		}
		p.Completer(nil).Complete(&spec)
		var got mount.BindOptions
		if o := spec.TaskTemplate.ContainerSpec.Mounts[0].BindOptions; o != nil {
			got = *o
		}
		if got != want {
			t.Errorf("%s: %+v", value, got)
		}
	}
}

func TestStackFilesHaveTheirNumbersChecked(t *testing.T) {
	t.Chdir(t.TempDir())
	const text = "services: {web: {image: app, deploy: {resources: {limits: {memory: '0.5'}}}}}"
	if _, err := (StackOptions{Name: "shop", Files: []string{"-"}}).Load(t.Context(), strings.NewReader(text)); !strings.HasPrefix(fmt.Sprint(err), "stdin:1: ") {
		t.Errorf("error: %v", err)
	}
}
