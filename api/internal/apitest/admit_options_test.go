// SPDX-License-Identifier: BSD-2-Clause

package apitest

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"satld/internal/host/platform"
)

// TestOptionsOfContainersAndServices gives both the same value. Either both accept it, and the
// service shows it back, or both refuse it for the same reason.
func TestOptionsOfContainersAndServices(t *testing.T) {
	if platform.OS != "linux" {
		t.Skip("SKIPPED: options of Linux")
	}
	mount := func(fields string) string {
		return `"Mounts":[{"Type":"bind","Source":"/x","Target":"/m",` + fields + `}]`
	}
	ulimit := func(name string, soft, hard int) string {
		return fmt.Sprintf(`"Ulimits":[{"Name":%q,"Hard":%d,"Soft":%d}]`, name, hard, soft)
	}
	f, _ := newCreateFixture(t)
	for i, c := range []struct {
		config, host string // of the container
		spec         string // of the service, if it is written differently
		refusal      string
	}{
		{config: `"User":"4321:staff"`},
		{config: `"Env":["A","B=","C=d=e"]`},
		{config: `"Env":["=x"]`, refusal: "invalid environment variable"},
		{config: `"Hostname":"Under_Score.example"`},
		{config: `"Hostname":"a\nb"`, refusal: "control character"},
		{config: `"WorkingDir":"/a/../b/"`, spec: `"Dir":"/a/../b/"`},
		{config: `"WorkingDir":"a"`, spec: `"Dir":"a"`, refusal: "needs to be an absolute path"},
		{config: `"StopSignal":"3"`},
		{config: `"StopSignal":"quit"`},
		{config: `"StopSignal":"SIGRTMIN+3"`},
		{config: `"StopSignal":"0"`, refusal: "invalid signal: 0"},
		{config: `"StopTimeout":-1`, spec: `"StopGracePeriod":-1000000000`},
		{config: `"Healthcheck":{"Test":["CMD","x"],"Interval":1000000,"Retries":1000}`},
		{host: `"GroupAdd":["staff","4321"]`, spec: `"Groups":["staff","4321"]`},
		{host: `"Init":false`},
		{host: `"ExtraHosts":["db:host-gateway"]`, spec: `"Hosts":["host-gateway db"]`},
		{host: `"ExtraHosts":["db:2001:db8::7","db:[::1]"]`, spec: `"Hosts":["2001:db8::7 db","[::1] db"]`},
		{host: `"ExtraHosts":["db:other"]`, spec: `"Hosts":["other db"]`, refusal: "invalid extra host"},
		{host: `"Dns":["fe80::1%eth0"],"DnsSearch":["."]`, spec: `"DNSConfig":{"Nameservers":["fe80::1%eth0"],"Search":["."]}`},
		{host: `"Dns":["ns.example"]`, spec: `"DNSConfig":{"Nameservers":["ns.example"]}`, refusal: "invalid name server"},
		{host: `"OomScoreAdj":-1000`},
		{host: `"OomScoreAdj":1001`, refusal: "range for oom score adj"},
		{host: ulimit("memlock", -1, -1)},
		{host: ulimit("core", 0, -1)},
		{host: ulimit("as", 1, 2)},
		{host: ulimit("NOFILE", 1, 2)},
		{host: ulimit("core", -1, 5), refusal: "the soft limit exceeds the hard limit"},
		{host: ulimit("core", 6, 5), refusal: "the soft limit exceeds the hard limit"},
		{host: ulimit("other", 1, 1), refusal: "invalid ulimit type"},
		{host: `"CapAdd":["net_admin","Cap_Kill"],"CapDrop":["all"]`, spec: `"CapabilityAdd":["net_admin","Cap_Kill"],"CapabilityDrop":["all"]`},
		{host: `"CapDrop":["other"]`, spec: `"CapabilityDrop":["other"]`, refusal: "unknown capability"},
		{host: `"Sysctls":{"kernel.sem":"1 2 3 4","net.core.somaxconn":"9"}`},
		{host: `"Sysctls":{"vm.swappiness":"1"}`, refusal: "not in a separate kernel namespace"},
		{host: `"SecurityOpt":["apparmor=unconfined"]`, spec: `"Privileges":{"CredentialSpec":null,"SELinuxContext":null,"AppArmor":{"Mode":"disabled"},"NoNewPrivileges":false}`},
		{host: mount(`"Consistency":"cached"`)},
		{host: mount(`"BindOptions":{"Propagation":"rslave","NonRecursive":true,"CreateMountpoint":true}`)},
		{host: mount(`"ReadOnly":true,"BindOptions":{"Propagation":"rprivate","ReadOnlyNonRecursive":true}`)},
		{host: mount(`"ReadOnly":true,"BindOptions":{"Propagation":"rprivate","ReadOnlyForceRecursive":true}`)},
		{host: `"Mounts":[{"Type":"volume","Source":"data","Target":"/m","VolumeOptions":{"NoCopy":true,"Labels":{"a":"b"},"Subpath":"c","DriverConfig":{"Name":"local"}}}]`},
		{host: `"Mounts":[{"Type":"tmpfs","Target":"/m","TmpfsOptions":{"SizeBytes":1,"Mode":1023,"Options":[["exec"]]}}]`},
	} {
		spec := cmp.Or(c.spec, c.config, c.host)
		name := fmt.Sprint("s", i)
		for path, body := range map[string]string{
			"/containers/create": `{"Image":"bb:1","HostConfig":{` + c.host + `}` + strings.TrimSuffix(","+c.config, ",") + `}`,
			"/services/create":   strings.Replace(inContainer(spec), "web", name, 1),
		} {
			if c.refusal != "" {
				f.refused(t, http.StatusBadRequest, c.refusal, "POST", path, body)
			} else {
				f.must(t, http.StatusCreated, "POST", path, body)
			}
		}
		if c.refusal != "" {
			continue
		}
		if shown, err := json.Marshal(f.service(t, name).Spec); err != nil || !strings.Contains(string(shown), spec) {
			t.Errorf("inspect shows %s (%v), want %s in it", shown, err, spec)
		}
	}
}

func TestOptionsOfTasks(t *testing.T) {
	const onHost = `{"Name":"web","EndpointSpec":{"Ports":[{"TargetPort":80,"PublishMode":"host"}]},"TaskTemplate":{"Networks":[{"Target":"host"}],"ContainerSpec":{"Image":"bb:1"%s}}}`
	for spec, warning := range map[string]string{
		inTask(`"Resources":{"Limits":{"Pids":-2}}`):                           "",
		inContainer(`"StopGracePeriod":-1,"Healthcheck":{"Test":["CMD","x"]}`): "",
		fmt.Sprintf(onHost, ""):                                                "published ports are discarded",
	} {
		_, warnings := newFixture(t).create(t, spec)
		if all := strings.Join(warnings, "\n"); !strings.Contains(all, warning) || (all == "") != (warning == "") {
			t.Errorf("%s: warnings %q, want %q", spec, all, warning)
		}
	}
	f, withSysctl := newFixture(t), fmt.Sprintf(onHost, `,"Sysctls":{"net.a":"1"}`)
	f.refused(t, http.StatusBadRequest, "not allowed in host network namespace", "POST", "/services/create", withSysctl)
	f.refused(t, http.StatusBadRequest, "not allowed in host network namespace", "POST", "/satl/v1/stacks/check", `{"Services":[`+withSysctl+`]}`)
}
