// SPDX-License-Identifier: BSD-2-Clause

package apitest

import (
	"strings"
	"testing"

	"satld/internal/host/platform"
)

// Wrong options are refused when the container is created, and not at its start.
func TestCreateChecksProcessOptions(t *testing.T) {
	if platform.OS != "linux" {
		t.Skip("SKIPPED: options of Linux")
	}
	f, req := newCreateFixture(t)
	for _, c := range []struct {
		config, host, want string
		code               int
	}{
		{"", `"CapAdd":["NOPE"]`, `invalid CapAdd: unknown capability: \"CAP_NOPE\"`, 400},
		{"", `"CapDrop":["NOPE"]`, `invalid CapDrop: unknown capability: \"CAP_NOPE\"`, 400},
		{"", `"Ulimits":[{"Name":"nope","Soft":1,"Hard":1}]`, "invalid ulimit type: nope", 400},
		{"", `"DeviceCgroupRules":["x"]`, "invalid device cgroup rule format: 'x'", 400},
		{"", `"Devices":[{"PathOnHost":"/dev/x","CgroupPermissions":"x"}]`, "bad mode specified: x", 400},
		{"", `"DeviceRequests":[{"Count":-1,"Capabilities":[["gpu"]]}]`, "GPUs", 501},
		{"", `"Sysctls":{"kernel.foo":"1"}`, `sysctl \"kernel.foo\" is not in a separate kernel namespace`, 400},
		{"", `"Sysctls":{"net.a":"1"},"NetworkMode":"host"`, "not allowed in host network namespace", 400},
		{"", `"Sysctls":{"kernel.sem":"1"},"IpcMode":"host"`, "not allowed in the hosts ipc namespace", 400},
		{"", `"PidMode":"container:nope"`, "No such container: nope", 400},
		{"", `"IpcMode":"container:nope"`, "No such container: nope", 400},
		{"", `"PidMode":"x"`, "Invalid PID mode: x", 400},
		{"", `"IpcMode":"x"`, "Invalid IPC mode: x", 400},
		{"", `"UTSMode":"x"`, "Invalid UTS mode: x", 400},
		{"", `"CgroupnsMode":"x"`, "invalid cgroup namespace mode: x", 400},
		{"", `"UsernsMode":"x"`, "invalid user namespace mode: x", 400},
		{`"Hostname":"x",`, `"UTSMode":"host"`, "conflicting options: hostname and the UTS mode", 400},
		{"", `"ShmSize":-1`, "SHM size can not be less than 0", 400},
		{"", `"PidMode":"host","IpcMode":"shareable","UTSMode":"host","CgroupnsMode":"host","CgroupParent":"x/../y"`, "", 201},
		{"", `"SecurityOpt":["apparmor=unconfined","label=disable"],"MaskedPaths":[],"Devices":[{"PathOnHost":"/dev/x"}],"DeviceCgroupRules":["c 1:* r"]`, "", 201},
		{"", `"Sysctls":{"net.a":"1","kernel.shmmax":"1","fs.mqueue.msg_max":"9"}`, "", 201},
	} {
		body := `{"Image":"bb:1",` + c.config + `"HostConfig":{` + c.host + `}}`
		if code, _, out := f.do(t, "POST", "/containers/create", body); code != c.code || !strings.Contains(out, c.want) {
			t.Errorf("%s: status %d: %s, want %d %q", body, code, out, c.code, c.want)
		}
		if req.HostConfig != nil && req.HostConfig.CgroupParent == "x/../y" {
			t.Errorf("the parent cgroup is %q", req.HostConfig.CgroupParent)
		}
	}
}
