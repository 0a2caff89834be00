// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"strings"
	"testing"
)

// TestSpecWarnings covers the cases update-3, update-7, budget-1 and budget-8.
func TestSpecWarnings(t *testing.T) {
	const (
		probe  = `"ContainerSpec":{"Image":"bb:1","Healthcheck":{"Test":["CMD","x"],"Interval":15000000000,"Timeout":5000000000,"Retries":3}}`
		boots  = `"ContainerSpec":{"Image":"bb:1","Healthcheck":{"Test":["CMD","x"],"Interval":15000000000,"Retries":3,"StartPeriod":30000000000}}`
		none   = `"ContainerSpec":{"Image":"bb:1"}`
		volume = `"ContainerSpec":{"Image":"bb:1","Mounts":[{"Type":"volume","Source":"data","Target":"/data/db"}]}`
	)
	service := func(task, rest string) string { return `{"Name":"web","TaskTemplate":{` + task + `}` + rest + `}` }
	const healthcheck = `,"Healthcheck":{"Test":["CMD","x"]}`
	hostPort := func(mode, port string) string {
		return `,"EndpointSpec":{"Ports":[{"Protocol":"tcp","TargetPort":80,"PublishMode":"` + mode + `","PublishedPort":` + port + `}]}`
	}
	restart := func(policy string) string { return service(none+`,"RestartPolicy":{`+policy+`}`, "") }

	for _, c := range []struct {
		name, spec string
		want       []string // parts of the only warning; nil for none
	}{
		{"monitor too short", service(probe, `,"UpdateConfig":{"Monitor":5000000000}`), []string{"service web: update monitor 5s is shorter than the 45s", "--update-monitor 45s"}},
		{"monitor just short", service(probe, `,"UpdateConfig":{"Monitor":44999999999}`), []string{"45s"}},
		{"monitor long enough", service(probe, `,"UpdateConfig":{"Monitor":45000000000}`), nil},
		{"monitor by default", service(probe, `,"UpdateConfig":{"Parallelism":1}`), []string{"update monitor 5s"}},
		{"monitor and start period", service(boots, `,"UpdateConfig":{"Monitor":45000000000}`), []string{"1m15s", "start period 30s + 3 x interval 15s"}},
		{"the delay watches as long", service(probe, `,"UpdateConfig":{"Monitor":5000000000,"Delay":45000000000}`), nil},
		{"nothing said of updates", service(probe, ""), nil},
		{"monitor and a sum too large to say", service(strings.Replace(probe, `"Test"`, `"StartPeriod":9223372036854775807,"Test"`, 1), `,"UpdateConfig":{"Monitor":9000000000}`), []string{"start period"}},
		{"monitor of a rollback", service(probe, `,"RollbackConfig":{"Monitor":5000000000}`), []string{"rollback monitor 5s", "--rollback-monitor 45s"}},
		{"monitor without a probe", service(none, `,"UpdateConfig":{"Monitor":1000000000}`), nil},
		{"monitor and tightened defaults", `{"Name":"web","TaskTemplate":{"ContainerSpec":{"Image":"bb:1"` + healthcheck + `}},"UpdateConfig":{"Monitor":9000000000}` + hostPort("ingress", "8080") + `}`, []string{"than the 10s"}},

		{"monitor and two thresholds", service(`"ContainerSpec":{"Image":"bb:1","Labels":{"satl.health.tcp":"80","satl.health.profile":"automatic"}}`, `,"UpdateConfig":{"Monitor":60000000000}`), []string{"than the 5m0s", "30 x interval 10s"}},
		{"monitor and a probe that replaces no task", service(`"ContainerSpec":{"Image":"bb:1","Labels":{"satl.health.tcp":"80","satl.health.action":"unroute"}}`, `,"UpdateConfig":{"Monitor":1000000000}`), nil},

		{"generic resources", service(none+`,"Resources":{"Reservations":{"GenericResources":[{"DiscreteResourceSpec":{"Kind":"gpu","Value":1}}]}}`, ""), []string{"service web reserves generic resources"}},
		{"driver options", service(none+`,"Networks":[{"Target":"x","DriverOpts":{"foo":"bar"}}]`, ""), []string{"such as foo, have no effect"}},

		{"a header without a port", service(none, `,"Labels":{"satl.publish.proxy_protocol":"v2"}`), []string{"service web publishes no TCP port: label satl.publish.proxy_protocol has no effect"}},
		{"a header and a UDP port", service(none, `,"Labels":{"satl.publish.proxy_protocol":"v2"},"EndpointSpec":{"Ports":[{"Protocol":"udp","TargetPort":53}]}`), []string{"no TCP port"}},
		{"a header and its probe", service(`"ContainerSpec":{"Image":"bb:1","Labels":{"satl.health.http":"/"}}`, `,"Labels":{"satl.publish.proxy_protocol":"v2"}`+hostPort("ingress", "8080")), []string{"its probe connects to port 80 without the PROXY protocol header"}},
		{"a header and another port's probe", service(`"ContainerSpec":{"Image":"bb:1","Labels":{"satl.health.http":"/","satl.health.http.port":"81"}}`, `,"Labels":{"satl.publish.proxy_protocol":"v2"}`+hostPort("ingress", "8080")), nil},
		{"a header and a port", service(none, `,"Labels":{"satl.publish.proxy_protocol":"v2"}`+hostPort("ingress", "8080")), nil},

		{"window equal", restart(`"MaxAttempts":3,"Delay":10000000000,"Window":30000000000`), []string{"restart window 30s is not longer than max attempts x delay (3 x 10s)"}},
		{"window above", restart(`"MaxAttempts":3,"Delay":10000000000,"Window":30000000001`), nil},
		{"window zero", restart(`"MaxAttempts":3,"Delay":10000000000,"Window":0`), nil},
		{"window, delay unset", restart(`"MaxAttempts":3,"Window":15000000000`), []string{"3 x 5s"}},
		{"window, delay zero", restart(`"MaxAttempts":3,"Delay":0,"Window":1000000000`), nil},
		{"window, attempts unlimited", restart(`"Delay":10000000000,"Window":10000000000`), nil},
		{"window, a product too large to say", restart(`"MaxAttempts":18446744073709551615,"Delay":10000000000,"Window":9000000000000000000`), []string{"at most 1024 restart attempts", "18446744073709551615"}},
		{"window, as many as are counted", restart(`"MaxAttempts":1024,"Delay":1000000000,"Window":1025000000000`), nil},
		{"window, more than are counted", restart(`"MaxAttempts":1025,"Delay":0,"Window":1000000000`), []string{"at most 1024 restart attempts", "in 1s"}},

		{"start-first and a port of the host", service(none, `,"UpdateConfig":{"Order":"start-first"}`+hostPort("host", "8080")), []string{"start-first", "port 8080", "stopped first"}},
		{"rollback start-first and a port of the host", service(none, `,"RollbackConfig":{"Order":"start-first"}`+hostPort("host", "8080")), []string{"start-first"}},
		{"start-first and a port to be chosen", service(none, `,"UpdateConfig":{"Order":"start-first"}`+hostPort("host", "0")), nil},
		{"stop-first and a port of the host", service(none, `,"UpdateConfig":{"Order":"stop-first"}`+hostPort("host", "8080")), nil},

		{"start-first and a volume", service(volume, `,"UpdateConfig":{"Order":"start-first"}`), []string{"two tasks with volume data at the same time", "--update-order stop-first"}},
		{"stop-first and a volume", service(volume, `,"UpdateConfig":{"Order":"stop-first"}`), nil},
		{"start-first and a volume without a database", service(strings.Replace(volume, "/data/db", "/data", 1), `,"UpdateConfig":{"Order":"start-first"}`), nil},

		{"a long grace period", service(`"ContainerSpec":{"Image":"bb:1","StopGracePeriod":3600000000000`+healthcheck+`}`, ""), nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			a, err := Spec(specOf(t, c.spec), nil)
			if err != nil {
				t.Fatal(err)
			}
			var got []string
			for _, w := range a.Warnings.Lines() {
				if !strings.Contains(w, "has no healthcheck") {
					got = append(got, w)
				}
			}
			if c.want == nil {
				if len(got) > 0 {
					t.Errorf("warnings %q", got)
				}
				return
			}
			if len(got) != 1 {
				t.Fatalf("warnings %q", got)
			}
			for _, part := range c.want {
				if !strings.Contains(got[0], part) {
					t.Errorf("%q does not say %q", got[0], part)
				}
			}
		})
	}
}
