// SPDX-License-Identifier: BSD-2-Clause

package compose

import (
	"maps"
	"os"
	"strings"
	"testing"

	"github.com/sirupsen/logrus"
	"go.yaml.in/yaml/v4"

	"satld/test/testutil"
)

type files = map[string]string

// load loads a project from a new directory, and also returns its warnings.
func load(t *testing.T, o Options, dir files, services ...string) (*Project, string, error) {
	t.Helper()
	t.Chdir(t.TempDir())
	for name, text := range dir {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	var log strings.Builder
	logrus.SetOutput(&log)
	defer logrus.SetOutput(os.Stderr)
	s, err := o.Find(nil)
	if err != nil {
		return nil, "", err
	}
	p, err := s.Load(t.Context(), services)
	return p, log.String(), err
}

func TestVariablesInEveryEncoding(t *testing.T) {
	t.Setenv("SHELL_WINS", "shell")
	t.Setenv("EMPTY", "shell")
	project := files{
		".env":  "PW=sécret\nSHELL_WINS=file\nexport PRICE='$5 ${PW}'\n",
		"a.env": "QUOTED=\"ä b\" # comment\nN=1 # one\nM=1\n",
		"b.env": "M=2\nSUM=$N+$M # ü\n",
		"c.env": "RAW=\"ö\" # $N\n",
		"compose.yaml": `services:
  web:
    image: app # é
    env_file: [a.env, b.env, {path: c.env, format: raw}, {path: none.env, required: false}]
    environment: ["PASSWORD=${PW}", SHELL_WINS, PRICE, EMPTY=, LITERAL=$$PW]
`}
	want := files{"PASSWORD": "sécret", "SHELL_WINS": "shell", "PRICE": "$5 ${PW}", "EMPTY": "", "LITERAL": "$PW",
		"QUOTED": "ä b", "N": "1", "M": "2", "SUM": "1+2", "RAW": `"ö" # $N`}
	for i := range testutil.Encodings(project[".env"]) {
		saved, got := files{}, files{}
		for name, text := range project {
			saved[name] = string(testutil.Encodings(strings.ReplaceAll(text, "\n", "\r\n"))[i])
		}
		p, _, err := load(t, Options{}, saved)
		if err != nil {
			t.Fatalf("encoding %d: %v", i, err)
		}
		for key, value := range p.Stack.Services[0].Environment {
			got[key] = *value
		}
		if !maps.Equal(got, want) {
			t.Errorf("encoding %d: %q, want %q", i, got, want)
		}
	}
}

func TestFilesThatAreNotUTF8(t *testing.T) {
	const web = "{include: [more.yaml], services: {web: {image: app, environment: [A], env_file: [a.env, {path: raw.env, format: raw}], label_file: labels}}}\n"
	for name, text := range map[string]string{
		"compose.yaml": web + "# \xe9\n", ".env": "B=1\nA=s\xe9cret\n", "a.env": "B=1\nC=s\xe9cret\n", "raw.env": "B=1\nD\x00=\x00", "labels": "b=1\nc=\xe9\n",
		"more.yaml": "services: {}\n# \xe9\n",
	} {
		project := files{"compose.yaml": web, "more.yaml": "services: {}", ".env": "", "a.env": "", "raw.env": "", "labels": ""}
		project[name] = text
		_, _, err := load(t, Options{}, project)
		if err == nil || !strings.Contains(err.Error(), name+": line 2 ") || strings.Contains(err.Error(), "cret") {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestKeys(t *testing.T) {
	for _, c := range []struct {
		keys, top     string // of the service and the file
		more          files
		want, problem string // in the stack, or "" for an error; in the warnings or the error
	}{
		{keys: "mem_limit: 1m, cpus: 0.1, pids_limit: 9, scale: 2", want: `replicas: 2 resources: limits: cpus: "0.1" memory: "1048576" pids: 9`},
		{keys: "mem_limit: 1e8, mem_reservation: 5.0e7", want: `limits: memory: "100000000" reservations: memory: "50000000"`},
		{keys: "shm_size: 1e8, memswap_limit: -1.0", want: `{"memswap_limit":-1,"shm_size":100000000}`},
		{keys: "volumes: [{type: tmpfs, target: /t, tmpfs: {size: 1e6, mode: 01777}}]", want: "size: 1000000"},
		{keys: "mem_limit: 1.5g, pids_limit: 1e3", want: `memory: "1610612736" pids: 1000`},
		{keys: "mem_limit: 1.5", problem: "compose.yaml:1: services.web.mem_limit: 1.5 is no whole number of bytes"},
		{keys: "mem_limit: $M", more: files{".env": "M=0.5"}, problem: "0.5 is no whole number of bytes"},
		{keys: "mem_limit: .inf", problem: "no whole number"},
		{keys: "mem_limit: .nan", problem: "no whole number"},
		{keys: "mem_limit: 18446744073709551615", problem: "no whole number"},
		{keys: "deploy: {resources: {limits: {memory: '0.5'}}}", problem: "services.web.deploy.resources.memory: 0.5"},
		{keys: "extends: {file: b.yml, service: b}", more: files{"b.yml": "services: {b: {shm_size: 0.5}}"}, problem: "b.yml:1: services.web.shm_size"},
		{keys: "shm_size: 0.0001k", problem: "no whole number of bytes"},
		{keys: "mem_limit: 0, shm_size: 0m", want: "image: app"},
		{keys: "tmpfs: ['/t:size=0.5']", problem: "less than a byte"},
		{keys: "ulimits: {nofile: {soft: 1e3, hard: 2000}}", problem: "services.web.ulimits.soft: 1e3 is not written as a whole number"},
		{keys: "pids_limit: 0.5", problem: "services.web.pids_limit: 0.5 is no whole number"},
		{keys: "healthcheck: {test: x, retries: 2.5}", problem: "retries: 2.5 is no whole number"},
		{keys: "mem_swappiness: 0", want: "image: app", problem: "0 has no effect"},
		{keys: "secrets: [{source: s, mode: 440}]", top: "secrets: {s: {external: true}}", problem: "means the mode 0670\nWrite 0440."},
		{keys: "secrets: [{source: s, mode: 420}, {source: s, target: t, mode: 504}]", top: "secrets: {s: {external: true}}", want: "mode: 504"},
		{keys: "secrets: [{source: s, mode: '440'}]", top: "secrets: {s: {external: true}}", want: "mode: 288"},
		{keys: "volumes: ['/a:/a:z,RO']", problem: `the option "RO" is unknown, so the mount would be writable`},
		{keys: "volumes: ['/a:/a:U']", want: "target: /a", problem: "has no effect"},
		{keys: "volumes: [{type: tmpfs, target: /t, tmpfs: {mode: 1777}}]", problem: "Write 01777."},
		{top: "volumes: {data: {driver_opts: {mode: 0770}}}", problem: "compose.yaml:2: volumes.data.driver_opts.mode: YAML reads 0770 as 504"},
		{top: "volumes: {data: {driver_opts: {mode: 770}}}", want: `mode: "770"`},
		{keys: "environment: {PORT: 80, RATIO: 0.5, UMASK: '022'}", want: `UMASK: "022"`},
		{keys: "environment: {UMASK: 022}", want: `UMASK: "18"`, problem: "value of UMASK as a number"},
		{keys: "container_name: w, deploy: {replicas: 2}, network_mode: 'service:vpn'", want: `{"network_mode":"service:vpn"}`, problem: "read as by"},
		{keys: "container_name: w, deploy: {replicas: 2}, mem_limit: 1g, memswap_limit: 1g", problem: "container_name"},
		{keys: "restart: $R", more: files{".env": "R=on-failure:2"}, want: "max_attempts: 2"},
		{keys: "user: a", more: files{"compose.override.yaml": "services: {web: {user: b}}"}, want: "user: b"},
		{keys: "extends: {file: b.yml, service: b}", more: files{"b.yml": "services: {b: {user: b}}"}, want: "user: b"},
		{more: files{".env": "COMPOSE_FILE=b.yml", "b.yml": "services: {b: {image: other}}"}, want: "image: other"},
		{keys: "user: $COMPOSE_PROJECT_NAME", top: "name: MyShop\nvolumes: {data: }", want: "user: MyShop networks: default: {} volumes: data: {}"},
		{keys: "command: '', entrypoint: []", want: `entrypoint: - "" image: app`},
		{keys: "volumes: ['/a:/b'], working_dir: /b", want: "source: /a target: /b working_dir"},
		{keys: "secrets: [{source: s, mode: 0440}]", top: "secrets: {s: {external: true}}", want: "source: s mode: 288"},
		{keys: "ports: ['127.0.0.1:81:80', '[::1]:81:80']", want: "port-addresses: 127.0.0.1:81:80/tcp,[::1]:81:80/tcp image"},
		{keys: "ports: ['10.0.0.1:81-82:80/udp', '83:80']", want: "port-addresses: 10.0.0.1:81:80/udp,10.0.0.1:82:80/udp image"},
		{keys: "ports: [{host_ip: '::1', target: 80, mode: host}]", want: "'[::1]::80/tcp' image: app networks: default: null ports: - mode: host"},
		{keys: "container_name: w, deploy: {replicas: 2}, ports: ['$A:81:80']", more: files{".env": "A=127.0.0.1"}, want: "127.0.0.1:81:80/tcp", problem: "read as by"},
		{keys: "ports: ['127.0.0.1:81:80', '81:80']", problem: "both with and without an address"},
		{keys: "ports: [{host_ip: localhost, target: 80}]", problem: "localhost"},
		{keys: "ports: ['localhost:81:80']", problem: "localhost"},
		{keys: "ports: ['81-82:80']", want: "target: 80 published: 82"},
		{keys: "devices: [/dev/fuse]", want: `{"devices":[{"PathOnHost":"/dev/fuse","PathInContainer":"/dev/fuse","CgroupPermissions":"rwm"}]}`},
		{keys: "shm_size: 128mb, privileged: true, pid: host", want: `{"pid":"host","privileged":true,"shm_size":134217728}`},
		{keys: "security_opt: ['seccomp:p.json']", more: files{"p.json": "{\n}\n"}, want: `{"security_opt":["seccomp={}"]}`},
		{keys: "security_opt: ['seccomp=p.json']", problem: "services.web.security_opt"},
		{keys: "tmpfs: ['/a:size=1m', '/b:uid=7']", want: `{"tmpfs":["/b:uid=7"]}`},
		{keys: "external_links: [a, 'b:c']", want: `{"links":["b:c"]}`},
		{keys: "shm_size: 1m, labels: {satl.options: '{}'}", problem: "cannot be combined"},
		{keys: "platform: linux/aarch64/v8", want: "satl.platform: linux/arm64 "},
		{keys: "container_name: aa, network_mode: none", want: "deploy: labels: satl.stack.container-name: aa"},
		{keys: "container_name: aa, hostname: b", want: "default: aliases: - aa - b"},
		{keys: "network_mode: host, container_name: aa, ports: ['81:80']", want: "satl.host: null ports: - mode: host target: 80 published: 80"},
		{keys: "networks: [n]", top: "networks: {n: {driver: bridge, driver_opts: {com.docker.network.bridge.name: b}}}", want: `"n": attachable: true`, problem: "bridge.name has no effect"},
		{keys: "healthcheck: {disable: false}", want: "satl.health.inherit: docker"},
		{keys: "healthcheck: {disable: true}", want: "disable: true image: app networks"},
		{keys: "mac_address: '02:00:00:00:00:01'", want: "satl.ignored-keys: mac_address", problem: "services.web.mac_address has no effect"},
		{keys: "networks: {n: {ipv4_address: 10.1.0.2}}", top: "networks: {n: {ipam: {config: [{subnet: 10.1.0.0/24}]}}}", want: "driver_opts: aux_addresses: services.web=10.1.0.2"},
		{keys: "networks: [a, n], mac_address: '02:00:00:00:00:01'", top: "networks: {a: , n: {external: true}}", want: `"n": driver_opts: mac_address: "02:00:00:00:00:01"`},
		{keys: "networks: [n]", top: "networks: {n: {driver: macvlan, ipam: {config: [{subnet: 10.1.0.0/24, gateway: 10.1.0.9, ip_range: 10.1.0.16/28}]}}}", want: "gateway: 10.1.0.9 ip_range: 10.1.0.16/28 ipam"},
		{keys: "user: $NOT_SET", want: "image: app", problem: "NOT_SET"},
		{keys: "container_name: w, deploy: {replicas: 2}, user: $U", more: files{".env": "U=u"}, want: "user: u", problem: "read as by 'satl stack deploy'"},
		{keys: "labels: {x-team: a}", want: "labels: x-team: a"},
		{keys: "command: a & b", want: "command: - a - '&' - b image", problem: "services.web.command runs without a shell"},
		{keys: `command: 'app db?a=1&b=2 --last', entrypoint: 'e "x y" a|b'`, want: "command: - app - db?a=1&b=2 - --last entrypoint: - e - x y - a|b image"},
		{keys: `command: 'sh -c "a && b"'`, want: "command: - sh - -c - a && b image"},
		{keys: `command: 'app a\nb "it''s\t" ''e\nf'' "g\\nh"'`, want: `command: - app - anb - it'st - e\nf - g\nh image`, problem: "lose their backslash"},
		{keys: `entrypoint: 'app C:\temp a&b'`, want: "entrypoint: - app - C:temp - a&b image", problem: "lose their backslash"},
		{keys: `command: [printf, 'a\n']`, want: `command: - printf - a\n image`},
		{top: "jobs: {j: {image: app, triggers: {manual: true}}}", problem: "jobs is not allowed"},
		{keys: `command: 'app a&b "c'`, problem: "services.web.command"},
		{keys: "pid: ", problem: "pid must be a string"},
		{more: files{".env": "A='"}, want: "image: app", problem: "the file is skipped"},
		{keys: "user: $A", more: files{".env": "A='"}, problem: ".env:1: a quote on this line is never closed"},
		{keys: "user: '${NOT_SET:?name a user}'", problem: "name a user"},
		{keys: "imgae: x", problem: "imgae is no key"},
		{keys: "pull_policy: Never, network_mode: none", problem: "pull_policy"},
		{keys: "shm_size: 256mx", problem: "shm_size"},
		{keys: "cpuset: '0'", want: `{"cpuset":"0"}`},
		{keys: "post_start: [{command: x}]", problem: "post_start is not allowed"},
		{keys: "tmpfs: ['/t:size=x']", problem: "services.web.tmpfs"},
		{keys: "secrets: [s]", top: "secrets: {s: {environment: NOT_SET}}", problem: "secrets.s: NOT_SET is empty or not set"},
	} {
		dir := files{"compose.yaml": "services: {web: {image: app, " + c.keys + "}}\n" + c.top}
		maps.Copy(dir, c.more)
		var text []byte
		p, problem, err := load(t, Options{}, dir)
		if err == nil {
			text, err = yaml.Marshal(p.Stack)
		}
		if err != nil {
			problem = err.Error()
		}
		has := func(got, want string) bool { return (got == "") == (want == "") && strings.Contains(got, want) }
		if got := strings.Join(strings.Fields(string(text)), " "); !has(got, c.want) || !has(problem, c.problem) {
			t.Errorf("%q:\ngot %s, %q\nwant %s, %q", dir, got, problem, c.want, c.problem)
		}
	}
}

func TestProfilesAndOrder(t *testing.T) {
	const file = `services:
  api: {image: app, depends_on: {migrate: {condition: service_completed_successfully}}}
  migrate: {image: app, depends_on: {sql: {condition: service_healthy}}}
  sql: {image: app}
  tool: {image: app, profiles: [debug], depends_on: [sql]}
`
	for _, c := range []struct{ env, profiles, services, want string }{
		{want: "sql [migrate] api"},
		{profiles: "debug", want: "sql [migrate] api tool"},
		{env: "COMPOSE_PROFILES=x, debug", want: "sql [migrate] api tool"},
		{services: "tool", want: "sql tool"},
	} {
		p, _, err := load(t, Options{Profiles: list(c.profiles)}, files{"compose.yaml": file, ".env": c.env}, list(c.services)...)
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, s := range p.InStartOrder() {
			if p.AwaitsCompletion(s.Name) {
				s.Name = "[" + s.Name + "]"
			}
			got = append(got, s.Name)
		}
		if strings.Join(got, " ") != c.want || !p.Defines("tool") || !p.Defines("api") || p.Defines("gone") {
			t.Errorf("%+v: %s", c, got)
		}
	}
}

func TestJailAnnotations(t *testing.T) {
	for system, want := range map[string]string{"freebsd": "true", "linux": ""} {
		p, warnings, err := load(t, Options{}, files{"compose.yaml": "services: {db: {image: app, annotations: {org.freebsd.jail.allow.mlock: true}}}"})
		if err != nil || warnings != "" {
			t.Fatal(err, warnings)
		}
		if p.AdaptTo(system); p.Stack.Services[0].Labels["satl.jail.allow.mlock"] != want {
			t.Errorf("labels on %s: %v", system, p.Stack.Services[0].Labels)
		}
	}
}
