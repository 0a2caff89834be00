// SPDX-License-Identifier: BSD-2-Clause

package apitest

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/executor"
	"satld/image"
	"satld/internal/host/platform"
	"satld/network"
)

// newCreateFixture has one image, bb:1 for linux/amd64, and one user network. It
// accepts every container and stores the last request in the returned value.
func newCreateFixture(t testing.TB) (*fixture, *executor.CreateRequest) {
	t.Helper()
	f := newFixture(t)
	withContainers(f)
	f.images.get = func(ref string) (image.Image, error) {
		if ref != "bb:1" {
			return image.Image{}, noImage(ref)
		}
		return image.Image{ID: bbID, Config: v1.ConfigFile{OS: "linux", Architecture: "amd64",
			Config: v1.Config{ExposedPorts: map[string]struct{}{"80": {}, "53/udp": {}}}}}, nil
	}
	f.cluster.update(t, func(tx store.Tx) error {
		for id, name := range map[string]string{"backnet0000000000000000001": "back", "backnet0000000000000000002": "front"} {
			n := &api.Network{ID: id, Spec: api.NetworkSpec{Annotations: api.Annotations{Name: name}, DriverConfig: &api.Driver{Name: "bridge"}, Internal: name == "back"},
				IPAM: &api.IPAMOptions{Configs: []*api.IPAMConfig{{Subnet: "10.99.0.0/24"}}}}
			if name == "back" { // the user chose its subnet
				n.Spec.IPAM = n.IPAM
			}
			if err := store.CreateNetwork(tx, n); err != nil {
				return err
			}
		}
		return nil
	})
	req := &executor.CreateRequest{}
	f.containers.create = func(_ context.Context, r executor.CreateRequest) (string, []string, error) {
		*req = r
		return runID, nil, nil
	}
	return f, req
}

// The request of docker CLI 28.2.2 for `docker run bb:1 echo hi`.
const cliCreate = `{"Hostname":"","Domainname":"","User":"","AttachStdin":false,"AttachStdout":true,"AttachStderr":true,"Tty":false,"OpenStdin":false,
"StdinOnce":false,"Env":null,"Cmd":["echo","hi"],"Image":"bb:1","Volumes":{},"WorkingDir":"","Entrypoint":null,"OnBuild":null,"Labels":{},
"HostConfig":{"Binds":null,"ContainerIDFile":"","LogConfig":{"Type":"","Config":{}},"NetworkMode":"default","PortBindings":{},
"RestartPolicy":{"Name":"no","MaximumRetryCount":0},"AutoRemove":false,"VolumeDriver":"","VolumesFrom":null,"ConsoleSize":[24,80],"CapAdd":null,
"CapDrop":null,"CgroupnsMode":"","Dns":[],"DnsOptions":[],"DnsSearch":[],"ExtraHosts":null,"GroupAdd":null,"IpcMode":"","Cgroup":"","Links":null,
"OomScoreAdj":0,"PidMode":"","Privileged":false,"PublishAllPorts":false,"ReadonlyRootfs":false,"SecurityOpt":null,"UTSMode":"","UsernsMode":"",
"ShmSize":0,"Isolation":"","CpuShares":0,"Memory":0,"NanoCpus":0,"CgroupParent":"","BlkioWeight":0,"BlkioWeightDevice":[],"BlkioDeviceReadBps":[],
"BlkioDeviceWriteBps":[],"BlkioDeviceReadIOps":[],"BlkioDeviceWriteIOps":[],"CpuPeriod":0,"CpuQuota":0,"CpuRealtimePeriod":0,"CpuRealtimeRuntime":0,
"CpusetCpus":"","CpusetMems":"","Devices":[],"DeviceCgroupRules":null,"DeviceRequests":null,"MemoryReservation":0,"MemorySwap":0,
"MemorySwappiness":-1,"OomKillDisable":false,"PidsLimit":0,"Ulimits":[],"CpuCount":0,"CpuPercent":0,"IOMaximumIOps":0,"IOMaximumBandwidth":0,
"MaskedPaths":null,"ReadonlyPaths":null},
"NetworkingConfig":{"EndpointsConfig":{"default":{"IPAMConfig":null,"Links":null,"Aliases":null,"MacAddress":"","DriverOpts":null,"GwPriority":0,
"NetworkID":"","EndpointID":"","Gateway":"","IPAddress":"","IPPrefixLen":0,"IPv6Gateway":"","GlobalIPv6Address":"","GlobalIPv6PrefixLen":0,"DNSNames":null}}}}`

func TestCreateFromCLI(t *testing.T) {
	f, req := newCreateFixture(t)
	code, _, body := f.do(t, "POST", "/v1.51/containers/create?name=hi", cliCreate)
	if code != 201 || body != `{"Id":"`+runID+`","Warnings":[]}`+"\n" {
		t.Fatalf("status %d: %s", code, body)
	}
	if req.Name != "hi" || req.Config.Image != "bb:1" || fmt.Sprint(req.Config.Cmd) != "[echo hi]" ||
		len(req.Endpoints) != 1 || req.Endpoints[0].NetworkID != network.DefaultID || req.HostConfig.PidsLimit != nil {
		t.Errorf("unexpected req: %+v", req)
	}
}

// The executor gets the healthcheck of `docker run`, and `docker run -p` gets no warning
// about a missing one (case clients-10).
func TestCreateKeepsHealthcheck(t *testing.T) {
	f, req := newCreateFixture(t)
	code, _, body := f.do(t, "POST", "/containers/create", `{"Image":"bb:1","Healthcheck":{"Test":["CMD","x"],"Interval":1000000000},
		"ExposedPorts":{"80/tcp":{}},"HostConfig":{"PortBindings":{"80/tcp":[{"HostPort":"8080"}]}}}`)
	if code != 201 || !strings.Contains(body, `"Warnings":[]`) {
		t.Fatalf("status %d: %s", code, body)
	}
	if h := req.Config.Healthcheck; h == nil || h.Interval != time.Second || len(req.HostConfig.PortBindings) != 1 || req.Name != "" {
		t.Errorf("unexpected req: %+v", req)
	}
}

func TestCreateNetworks(t *testing.T) {
	f, req := newCreateFixture(t)
	f.containers.list = func() []executor.Snapshot { return []executor.Snapshot{{ID: "c1c1", Name: "db"}} }
	back, front := "backnet0000000000000000001", "backnet0000000000000000002"
	for _, c := range []struct {
		mode, endpoints string
		want            string // the endpoints, or a part of the error
		code            int
	}{
		{"default", `{}`, network.DefaultID, 201},
		{"", `{}`, network.DefaultID, 201},
		{"bridge", `{"bridge":{}}`, network.DefaultID, 201},
		{"satl0", `{}`, network.DefaultID, 201},
		{"host", `{"host":{}}`, "", 201},
		{"host", `{"back":{}}`, "cannot be connected to any other network", 400},
		{"bridge", `{"bridge":{},"host":{}}`, "connected to host network", 400},
		{"none", `{}`, network.NoneID, 201},
		{"none", `{"back":{}}`, "private (none) mode", 400},
		{"container:db", `{}`, "", 201},
		{"container:later", `{}`, "", 201},
		{"container:db", `{"container:db":{}}`, "", 201},
		{"container:db", `{"container:db":{"MacAddress":"02:00:00:00:00:01"}}`, "mac-address and the network mode", 400},
		{"back", `{"back":{"Aliases":["db"]}}`, back + "[db]", 201},
		{"back", `{}`, back, 201},
		{"front", `{"back":{},"front":{}}`, front + " " + back, 201},
		{back, `{}`, back, 201},
		{back, `{"back":{"Aliases":["db"]}}`, back + "[db]", 201},
		{"backnet", `{}`, "ambiguous", 400},
		{"nowhere", `{}`, "not found", 400}, // on a 404 the CLI would pull the image
		{"back", `{"back":{"IPAMConfig":{"IPv4Address":"10.99.0.9"}}}`, back + "=10.99.0.9", 201},
		{"back", `{"back":{"IPAMConfig":{"IPv4Address":"10.98.0.9"}}}`, "does not belong to any", 400},
		{"front", `{"front":{"IPAMConfig":{"IPv4Address":"10.99.0.9"}}}`, "user configured subnets", 400},
		{"bridge", `{"bridge":{"IPAMConfig":{"IPv4Address":"10.88.0.9"}}}`, "user defined networks only", 400},
		{"back", `{"back":{"IPAMConfig":{"IPv6Address":"fd00::1"}}}`, "does not belong to any of this network's subnets", 400},
		{"back", `{"back":{"IPAMConfig":{"LinkLocalIPs":["10.0.0.1"]}}}`, "invalid link-local", 400},
		{"back", `{"back":{"MacAddress":"02:00:00:00:00:0A"}}`, back + "=02:00:00:00:00:0a", 201},
		{"back", `{"back":{"MacAddress":"01:00:00:00:00:0A"}}`, "invalid MAC", 400},
		{"back", `{"back":{"Links":["a:b"],"GwPriority":3}}`, back + "[a:b 3]", 201},
		{"back", `{"back":{"DriverOpts":{"a":"b"}}}`, back + "[a]", 201},
		{"back", `{"back":{"DriverOpts":{"com.docker.network.endpoint.sysctls":"b"}}}`, "sysctls", 501},
	} {
		if platform.OS == "freebsd" && (strings.HasPrefix(c.mode, "container:") || strings.Contains(c.endpoints, "LinkLocalIPs")) {
			c.want, c.code = "FreeBSD", 501
		}
		*req = executor.CreateRequest{}
		code, _, body := f.do(t, "POST", "/containers/create", `{"Image":"bb:1","HostConfig":{"NetworkMode":"`+c.mode+`"},"NetworkingConfig":{"EndpointsConfig":`+c.endpoints+`}}`)
		var got []string
		for _, e := range req.Endpoints {
			text := e.NetworkID
			if e.Wanted.IsValid() || e.MAC != "" {
				text += "=" + e.MAC
				if e.Wanted.IsValid() {
					text += e.Wanted.String()
				}
			}
			extra := slices.Concat(e.Aliases, e.Links, slices.Collect(maps.Keys(e.DriverOpts)))
			if e.Priority != 0 {
				extra = append(extra, fmt.Sprint(e.Priority))
			}
			if len(extra) > 0 {
				text += fmt.Sprint(extra)
			}
			got = append(got, text)
		}
		if code != c.code || code == 201 && strings.Join(got, " ") != c.want || code != 201 && !strings.Contains(body, c.want) {
			t.Errorf("%s %s: status %d: %s %v", c.mode, c.endpoints, code, body, got)
		}
		if c.mode == "container:db" && code == 201 && req.HostConfig.NetworkMode != "container:c1c1" {
			t.Errorf("%s became %s", c.mode, req.HostConfig.NetworkMode)
		}
	}
	// The bridges exist before the container.
	if n, ok := f.networks.Get(back); !ok || n.Subnet.String() != "10.99.0.0/24" || !n.Internal || n.Name != "back" {
		t.Errorf("network back: got %+v", n)
	}
}

// Options that contradict the network mode are refused in Docker's words.
func TestNetworkModeConflicts(t *testing.T) {
	f, _ := newCreateFixture(t)
	for body, want := range map[string]string{
		`"Hostname":"a","HostConfig":{"NetworkMode":"container:x"}`:                       "hostname and the network mode",
		`"HostConfig":{"NetworkMode":"container:x","Dns":["1.1.1.1"]}`:                    "dns and the network mode",
		`"HostConfig":{"NetworkMode":"container:x","ExtraHosts":["a:1.1.1.1"]}`:           "custom host-to-IP mapping",
		`"HostConfig":{"NetworkMode":"container:x","PublishAllPorts":true}`:               "port publishing and the container type",
		`"ExposedPorts":{"80/tcp":{}},"HostConfig":{"NetworkMode":"container:x"}`:         "port exposing and the container type",
		`"HostConfig":{"NetworkMode":"container:x","Links":["a"]}`:                        "container type network can't be used with links",
		`"HostConfig":{"NetworkMode":"host","Links":["a"]}`:                               "host type networking can't be used with links",
		`"MacAddress":"02:00:00:00:00:01","HostConfig":{"NetworkMode":"host"}`:            "mac-address and the network mode",
		`"HostConfig":{"NetworkMode":"container:"}`:                                       "invalid container format",
		`"HostConfig":{"Links":["nope:a"]}`:                                               "could not get container for nope",
		`"HostConfig":{"PortBindings":{"80/tcp":[{"HostPort":"9-8"}]}}`:                   "invalid port specification",
		`"HostConfig":{"PortBindings":{"80/tcp":[{"HostIp":"nonsense","HostPort":"8"}]}}`: "invalid IP address",
	} {
		f.refused(t, 400, want, "POST", "/containers/create", `{"Image":"bb:1",`+body+`}`)
	}
}

func TestCreateHostNetworkDiscardsPorts(t *testing.T) {
	f, req := newCreateFixture(t)
	_, _, body := f.do(t, "POST", "/containers/create", `{"Image":"bb:1","HostConfig":{"NetworkMode":"host","PortBindings":{"80/tcp":[{"HostPort":"80"}]}}}`)
	if !strings.Contains(body, "Published ports are discarded when using host network mode") || req.HostConfig.PortBindings != nil {
		t.Errorf("response %s, host config %+v", body, req.HostConfig)
	}
}

func TestCreatePublishAll(t *testing.T) {
	f, req := newCreateFixture(t)
	if code, _, body := f.do(t, "POST", "/containers/create", `{"Image":"bb:1","ExposedPorts":{"9000/tcp":{}},"HostConfig":{"PublishAllPorts":true}}`); code != 201 {
		t.Fatalf("status %d: %s", code, body)
	}
	if len(req.Config.ExposedPorts) != 3 {
		t.Errorf("exposed ports: got %v", req.Config.ExposedPorts)
	}
	for _, p := range []string{"80/tcp", "53/udp", "9000/tcp"} {
		if !strings.Contains(fmt.Sprint(req.Config.ExposedPorts), p) {
			t.Errorf("no %s: %v", p, req.Config.ExposedPorts)
		}
	}
}

// An image for another machine gets Docker's warning, unless the client asks for its platform.
func TestCreateForeignImage(t *testing.T) {
	f, _ := newCreateFixture(t)
	f.images.get = func(string) (image.Image, error) {
		return image.Image{ID: bbID, Config: v1.ConfigFile{OS: "linux", Architecture: "s390x"}}, nil
	}
	for query, warned := range map[string]bool{"": true, "?platform=linux/s390x": false} {
		code, _, body := f.do(t, "POST", "/containers/create"+query, `{"Image":"bb:1"}`)
		if code != 201 || strings.Contains(body, "requested image's platform (linux/s390x) does not match the detected host platform") != warned {
			t.Errorf("%q: status %d: %s", query, code, body)
		}
	}
}

func TestCreateRefused(t *testing.T) {
	f, req := newCreateFixture(t)
	host := func(fields string) string { return `{"Image":"bb:1","HostConfig":{` + fields + `}}` }
	for _, c := range []struct {
		query, body, want string
		code              int
	}{
		{"", ``, "EOF", 400},
		{"", `{`, "invalid JSON", 400},
		{"", `{"Image":7}`, "invalid JSON", 400},
		{"", `{"Image":"bb:1","Healthcheck":{"Interval":"10s"}}`, "invalid JSON", 400},
		{"", `{"HostConfig":{}}`, "config cannot be empty", 400},
		{"", host(`"ExtraHosts":["a:192.0.2.1\n192.0.2.2 b"]`), "control character", 400},
		{"", `{"Cmd":["x"]}`, "no image", 400},
		{"", `{"Image":"nosuch"}`, "No such image: nosuch:latest", 404},
		{"?platform=linux/arm64", `{"Image":"bb:1"}`, "does not match the specified platform (linux/arm64)", 404},
		{"?platform=a/b/c/d", `{"Image":"bb:1"}`, "invalid platform", 400},
		{"?name=a", `{"Image":"bb:1"}`, "Invalid container name (a), only [a-zA-Z0-9][a-zA-Z0-9_.-] are allowed", 400},
		{"?name=-x", `{"Image":"bb:1"}`, "Invalid container name", 400},
		{"", `{"Image":"bb:1","Env":["=x"]}`, "invalid environment variable", 400},
		{"", `{"Image":"bb:1","StopSignal":"SIGNOTHING"}`, "SIGNOTHING", 400},
		{"", `{"Image":"bb:1","WorkingDir":"srv"}`, "absolute path", 400},
		{"", `{"Image":"bb:1","ExposedPorts":{"x/tcp":{}}}`, "port", 400},
		{"", `{"Image":"bb:1","ExposedPorts":{"80/icmp":{}}}`, "port", 400},
		{"", host(`"PortBindings":{"80/tcp":[{"HostPort":"http"}]}`), "invalid port specification", 400},
		{"", host(`"PortBindings":{"80/tcp":[{"HostIp":"x","HostPort":"80"}]}`), "invalid IP address", 400},
		{"", host(`"PortBindings":{"80/tcp":[{"HostIp":"fe80::1%eth0","HostPort":"80"}]}`), "link-local", 501},
		{"", host(`"RestartPolicy":{"Name":"sometimes"}`), "sometimes", 400},
		{"", host(`"RestartPolicy":{"Name":"always"},"AutoRemove":true`), "can't create 'AutoRemove'", 400},
		{"", host(`"DeviceRequests":[{"Count":-1}]`), "devices", 501},
		{"", host(`"StorageOpt":{"size":"1G"}`), "storage options", 501},
		{"", host(`"SecurityOpt":["seccomp=/etc/profile.json"]`), "decoding seccomp profile failed", 400},
		{"", host(`"SecurityOpt":["seccomp="]`), "decoding seccomp profile failed", 400},
		{"", host(`"SecurityOpt":["seccomp={\"defaultAction\":\"SCMP_ACT_MAYBE\"}"]`), `invalid seccomp profile: unknown action "SCMP_ACT_MAYBE"`, 400},
		{"", host(`"SecurityOpt":["apparmor=x"]`), "security option apparmor=x", 501},
		{"", host(`"SecurityOpt":["no-new-privileges=maybe"]`), "security option", 501},
		{"", host(`"Runtime":"kata"`), "unknown or invalid runtime name: kata", 400},
		{"", host(`"Isolation":"hyperv"`), "invalid isolation", 400},
		{"", host(`"ConsoleSize":[70000,1]`), "invalid console size", 400},
		{"", host(`"DeviceRequests":[{"Count":-1}],"StorageOpt":{"a":"b"}`), "; storage options", 501},
		{"", host(`"OomScoreAdj":1001`), "oom score", 400},
		{"", host(`"Ulimits":[{"Name":"nofile","Soft":20,"Hard":10}]`), "ulimit", 400},
	} {
		*req = executor.CreateRequest{}
		code, _, body := f.do(t, "POST", "/v1.51/containers/create"+c.query, c.body)
		var msg struct{ Message string }
		_ = json.Unmarshal([]byte(body), &msg)
		if code != c.code || !strings.Contains(msg.Message, c.want) {
			t.Errorf("%s%s: status %d: %s, want %d %q", c.query, c.body, code, body, c.code, c.want)
		}
		if req.Config != nil {
			t.Errorf("%s%s: a container was made", c.query, c.body)
		}
	}
	linuxOnly := regexp.MustCompile(`seccomp:builtin|seccomp=\{|Init|Privileged|CapAdd`)
	for _, fields := range []string{`"SecurityOpt":["no-new-privileges"]`, `"SecurityOpt":["no-new-privileges:true"]`,
		`"SecurityOpt":["seccomp=unconfined"]`, `"SecurityOpt":["seccomp:builtin"]`, `"SecurityOpt":["seccomp={\"defaultAction\":\"SCMP_ACT_ALLOW\"}"]`, `"UsernsMode":"host"`, `"IpcMode":"private"`, `"CgroupnsMode":"private"`,
		`"Runtime":"runc"`, `"Memory":67108864,"MemorySwap":-1`, `"NanoCpus":500000000`, `"Init":true`, `"Tmpfs":{"/run":"size=1m"}`,
		`"Mounts":[{"Type":"bind","Source":"/srv","Target":"/srv","ReadOnly":true}]`, `"Binds":["/srv:/srv:ro"]`, `"LogConfig":{"Type":"local","Config":{"max-size":"1m"}}`,
		`"Privileged":true`, `"ReadonlyRootfs":true`, `"PidsLimit":100`, `"CapAdd":["NET_ADMIN"]`, `"Dns":["1.1.1.1"]`, `"ExtraHosts":["a:1.2.3.4"]`} {
		want := 201
		if platform.OS == "freebsd" && linuxOnly.MatchString(fields) {
			want = 501
		}
		if code, _, body := f.do(t, "POST", "/containers/create", host(fields)); code != want {
			t.Errorf("%s: status %d: %s", fields, code, body)
		}
	}
}

func TestCreateOldVersions(t *testing.T) {
	f, req := newCreateFixture(t)
	if code, _, body := f.do(t, "POST", "/v1.24/containers/create", `{"Image":"bb:1","HostConfig":{"AutoRemove":true}}`); code != 201 || req.HostConfig.AutoRemove {
		t.Errorf("status %d: %s %+v", code, body, req.HostConfig)
	}
	if code, _, _ := f.do(t, "POST", "/v1.25/containers/create", `{"Image":"bb:1","HostConfig":{"AutoRemove":true}}`); code != 201 || !req.HostConfig.AutoRemove {
		t.Errorf("status %d, host config %+v", code, req.HostConfig)
	}
	f.containers.create = func(context.Context, executor.CreateRequest) (string, []string, error) {
		return runID, []string{"careful"}, nil
	}
	if _, _, body := f.do(t, "POST", "/containers/create", `{"Image":"bb:1"}`); !strings.Contains(body, `"Warnings":["careful"]`) {
		t.Errorf("unexpected response: %s", body)
	}
}

// FuzzContainerCreate checks that no body causes a panic, and that every refusal
// blames the client or an unsupported option.
func FuzzContainerCreate(f *testing.F) {
	f.Add(cliCreate)
	f.Add(`{"Image":"bb:1","HostConfig":{"Ulimits":[null],"Mounts":[{}],"BlkioWeightDevice":[null],"PortBindings":{"80/tcp":null}}}`)
	f.Add(`{"Image":"bb:1","NetworkingConfig":{"EndpointsConfig":{"":null,"back":{"IPAMConfig":null}}}}`)
	f.Add(`{"Image":"bb:1","Healthcheck":{"Test":["NONE"]},"ExposedPorts":{"":{}}}`)
	fix, _ := newCreateFixture(f)
	f.Fuzz(func(t *testing.T, body string) {
		r := httptest.NewRequest("POST", "/containers/create", strings.NewReader(body))
		r.Header.Set("Content-Type", "application/json")
		w := httptest.NewRecorder()
		fix.server.ServeHTTP(w, r)
		switch w.Code {
		case 201, 400, 404, 501:
		default:
			t.Errorf("status %d: %s", w.Code, w.Body)
		}
	})
}
