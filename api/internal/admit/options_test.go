// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"fmt"
	"strings"
	"testing"

	"github.com/docker/docker/api/types/swarm"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/host/platform"
	"satld/internal/model/dockerlabel"
	"satld/internal/model/taskopts"
)

func TestOptions(t *testing.T) {
	system, modules := platform.OS, enforcedModules
	t.Cleanup(func() { platform.OS, enforcedModules = system, modules })
	const ordinary = `{"security_opt":["label:disable","apparmor:unconfined","no-new-privileges"]}`
	both := securityModules{appArmor: true, seLinux: true}
	for _, c := range []struct {
		system, options, kept, ignored, refused string
		enforced                                securityModules
	}{
		{system: "linux", enforced: both, options: ordinary, kept: ordinary},
		{system: "linux", enforced: both, options: `{"security_opt":["label=type:spc_t"]}`, ignored: "security_opt"},
		{system: "linux", enforced: both, options: `{"security_opt":["systempaths=unconfined"]}`, ignored: "security_opt"},
		{system: "linux", enforced: securityModules{appArmor: true}, options: `{"security_opt":["apparmor=mine"]}`, refused: "enforces AppArmor"},
		{system: "linux", enforced: securityModules{appArmor: true}, options: `{"security_opt":["label=level:s0:c1"]}`, ignored: "security_opt"},
		{system: "linux", enforced: securityModules{seLinux: true}, options: `{"security_opt":["label=level:s0:c1"]}`, refused: "enforces SELinux"},
		{system: "linux", options: `{"security_opt":["no-new-privileges:True"]}`, refused: "write no-new-privileges:true"},
		{system: "linux", options: `{"network_mode":"service:vpn"}`, refused: `services.web.network_mode: "service:vpn" is not supported`},
		{system: "freebsd", options: `{"network_mode":"container:vpn"}`, refused: "would not pass through"},
		{system: "linux", options: `{"network_mode":"sealed"}`, refused: "external: true"},
		{system: "linux", options: `{"shm_size": 1, "privileged": true}`, kept: `{"privileged":true,"shm_size":1}`},
		{system: "freebsd", options: `{"shm_size":1,"privileged":true,"cpu_shares":9}`, kept: `{"shm_size":1}`, ignored: "cpu_shares,privileged"},
		{system: "linux", options: `{"security_opt":["apparmor=mine","no-new-privileges"]}`, kept: `{"security_opt":["no-new-privileges"]}`, ignored: "security_opt"},
		{system: "freebsd", options: `{"security_opt":["no-new-privileges:true"]}`, ignored: "security_opt"},
		{system: "linux", options: `{"pid":"container:db","ipc":"container:db"}`, ignored: "ipc,pid"},
		{system: "linux", options: `{"shm_size":-1}`, refused: "services.web.shm_size: SHM size"},
		{system: "linux", options: `{"ipc":"all"}`, refused: "services.web.ipc: Invalid IPC mode"},
		{system: "linux", options: `{"memswap_limit":99999999}`, ignored: "memswap_limit"},
		{system: "linux", options: `{"cpu_shares":1,"mem_swappiness":200}`, ignored: "cpu_shares,mem_swappiness"},
		{system: "linux", options: `{"userns_mode":"keep-id","pid":"private","uts":"private"}`, ignored: "pid,userns_mode,uts"},
		{system: "linux", options: `{"userns_mode":"keep-id:uid=999"}`, ignored: "userns_mode"},
		{system: "linux", options: `{"userns_mode":"auto"}`, refused: "invalid user namespace mode"},
		{system: "linux", options: `{"security_opt":["unmask=ALL","no-new-privileges"]}`, kept: `{"security_opt":["no-new-privileges"]}`, ignored: "security_opt"},
		{system: "linux", options: `{"security_opt":["mask=/proc/cpuinfo"]}`, refused: "invalid security option"},
		{system: "linux", options: `{"security_opt":["secomp=unconfined"]}`, refused: "invalid security option"},
		{system: "linux", options: `{"devices":[{"PathOnHost":"/dev/x","CgroupPermissions":"all"}]}`, refused: "bad mode"},
		{system: "linux", options: `{"uts":"host","domainname":"a"}`, refused: "conflicting options"},
		{system: "linux", options: `{"shm":1}`, refused: `unknown field "shm"`},
		{system: "linux", options: `{} {}`, refused: "text after"},
	} {
		platform.OS, enforcedModules = c.system, func() securityModules { return c.enforced }
		spec := specOf(t, inContainer(fmt.Sprintf(`"Labels":{"satl.options":%q}`, c.options)))
		spec.Labels = map[string]string{dockerlabel.Stack: "shop"}
		result, err := Spec(spec, nil)
		if err != nil || c.refused != "" {
			if c.refused == "" || !strings.Contains(fmt.Sprint(err), c.refused) {
				t.Errorf("%+v: error %v", c, err)
			}
			continue
		}
		kept, ignored := spec.TaskTemplate.ContainerSpec.Labels[taskopts.Label], spec.Labels[taskopts.LabelIgnored]
		if kept != c.kept || ignored != c.ignored || len(result.Warnings) != len(taskopts.Ignored(spec.Labels)) {
			t.Errorf("%+v: kept %s, ignored %q, warnings %q", c, kept, ignored, result.Warnings)
		}
	}
}

func TestConfinementOnTheLinuxNodesOfAFreeBSDManager(t *testing.T) {
	defer func(system string) { platform.OS = system }(platform.OS)
	for name, c := range map[string]struct {
		manager, worker, option string
		placement               *swarm.Placement
		refused                 bool
	}{
		"privileges":      {"freebsd", "linux", "no-new-privileges:true", nil, true},
		"profile":         {"freebsd", "linux", "seccomp={}", &swarm.Placement{Platforms: []swarm.Platform{{OS: "freebsd"}, {OS: "linux"}}}, true},
		"no confinement":  {"freebsd", "linux", "seccomp=unconfined", nil, false},
		"only FreeBSD":    {"freebsd", "freebsd", "no-new-privileges", nil, false},
		"a Linux manager": {"linux", "linux", "no-new-privileges", nil, false},
		"a constraint":    {"freebsd", "linux", "no-new-privileges", &swarm.Placement{Constraints: []string{"node.platform.os==freebsd"}}, false},
		"a FreeBSD image": {"freebsd", "linux", "no-new-privileges", &swarm.Placement{Platforms: []swarm.Platform{{OS: "freebsd"}}}, false},
	} {
		s := store.NewMemoryStore(nil)
		worker := &api.Node{ID: "w1", Description: &api.NodeDescription{Hostname: "w1", Platform: &api.Platform{OS: c.worker}}}
		if err := s.Update(func(tx store.Tx) error { return store.CreateNode(tx, worker) }); err != nil {
			t.Fatal(err)
		}
		spec := specOf(t, inContainer(fmt.Sprintf(`"Labels":{"satl.options":%q}`, fmt.Sprintf(`{"security_opt":[%q]}`, c.option))))
		platform.OS, spec.TaskTemplate.Placement = c.manager, c.placement
		_, err := (&Checker{Cluster: storedServices{s}}).Service(t.Context(), *spec, nil, Part)
		if (err != nil) != c.refused || c.refused && !strings.Contains(err.Error(), "on node w1, which runs Linux") {
			t.Errorf("%s: %v", name, err)
		}
		s.Close()
	}
}

func TestSysctlsOfTheHostsNamespacesAreDropped(t *testing.T) {
	spec := specOf(t, inContainer(`"Labels":{"satl.options":"{\"ipc\":\"host\"}"},"Sysctls":{"kernel.shmmax":"1","net.a":"1"}`))
	result, err := Spec(spec, nil)
	if kept := fmt.Sprint(spec.TaskTemplate.ContainerSpec.Sysctls); err != nil || kept != "map[net.a:1]" || !strings.Contains(fmt.Sprint(result.Warnings), "kernel.shmmax") {
		t.Errorf("kept %s, warnings %q, error %v", kept, result.Warnings, err)
	}
}

func TestHostAccessWarnings(t *testing.T) {
	with := func(options string) *api.ServiceSpec {
		spec, err := storedSpec(specOf(t, inContainer(fmt.Sprintf(`"Labels":{"satl.options":%q}`, options))))
		if err != nil {
			t.Fatal(err)
		}
		return spec
	}
	current := &api.Service{Spec: *with(`{"pid":"host"}`)}
	for options, want := range map[string]string{
		`{"pid":"host","shm_size":1,"security_opt":["no-new-privileges"]}`:       "[]",
		`{"pid":"host","privileged":true,"security_opt":["seccomp:unconfined"]}`: "[service web gets more access to its host than before: privileged, security_opt seccomp unconfined]",
	} {
		if got := fmt.Sprint(hostAccessWarnings(current, with(options))); got != want {
			t.Errorf("%s: %s, want %s", options, got, want)
		}
	}
}
