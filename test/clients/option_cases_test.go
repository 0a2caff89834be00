// SPDX-License-Identifier: BSD-2-Clause

//go:build linux

package clients

// optionCase is a value of an option that `run` and `service create` both have.
type optionCase struct {
	flags   string // of `run`
	service string // the same for a service, if serviceFlags cannot derive it
	show    string // a script that prints the effect
	inspect string // a template that shows it
	want    string // the output of both, with single spaces
	runOnly bool   // dockerd refuses it for a service, and so does satld
	// oldRun and oldService are the results of Debian's dockerd 20.10, if they differ.
	oldRun, oldService string
}

const (
	refused  = "(refused)"  // by the client, the engine or the runtime
	accepted = "(accepted)" // and without output
)

const (
	capabilities = "grep CapEff /proc/self/status | cut -f2"
	writable     = "for d in /m /m/below; do touch $d/new 2>/dev/null && echo rw || echo ro; done"
	resolver     = "grep -v -e '^#' -e ^nameserver /etc/resolv.conf | grep "
	cgroupFile   = "cd /sys/fs/cgroup; cat 2>/dev/null "
	probe        = "--health-cmd=>/tmp/probed "
)

var optionCases = []optionCase{
	{flags: "--user=web", show: "id -u; id -g", want: "1000 1000"},
	{flags: "--user=web:nginx", show: "id -u; id -g", want: "1000 101"},
	{flags: "--user=4321", show: "id -u; id -g", want: "4321 0"},
	{flags: "--user=2147483647:2147483647", show: "id -u; id -g", want: "2147483647 2147483647"},
	{flags: "--user=:101", show: "id -u; id -g", want: "0 101"},
	{flags: "--user=web:", show: "id -u; id -g", want: "1000 1000"},
	{flags: "--user=absent", want: refused},
	{flags: "--user=web --group-add=nginx --group-add=4321", show: "id -G", want: "1000 101 4321"},
	{flags: "--group-add=absent", want: refused},

	{flags: "--env=A=b=c --env=EMPTY= --env=a.b-c=d", show: "tr '\\0' '\\n' </proc/1/environ | grep -e ^A= -e ^EMPTY -e ^a.b | sort", want: "A=b=c EMPTY= a.b-c=d"},
	{flags: "--env=NO_VALUE_HERE", show: "echo ${NO_VALUE_HERE-unset}", want: "unset"},
	{flags: "--env=A=1 --env=A=2", show: "echo $A", want: "2"},
	{flags: "--env=HOSTNAME=other --env=HOME=/tmp", show: "echo $HOSTNAME $HOME", want: "other /tmp"},
	{flags: "--workdir=/new/dir/", show: "pwd", want: "/new/dir"},
	{flags: "--workdir=relative", show: "pwd", want: refused},
	{flags: "--entrypoint=env", show: "echo ran", want: "ran"},
	{flags: "--label=a --label=com.docker.b=c", inspect: `{{index .Config.Labels "a" | json}} {{index .Config.Labels "com.docker.b"}}`, want: `"" c`},
	{flags: "--tty", show: "[ -t 1 ] && echo $TERM", want: "xterm"},
	{flags: "--init", show: "[ $$ != 1 ] && echo child", want: "child"},
	{flags: "--init=false", show: "echo $$", want: "1"},
	{flags: "--read-only", show: "touch /new 2>/dev/null || echo ro", want: "ro"},
	{flags: "--isolation=default", want: accepted},
	{flags: "--isolation=hyperv", want: refused},
	{flags: "--oom-score-adj=1000", show: "cat /proc/self/oom_score_adj", want: "1000", oldService: refused},
	{flags: "--oom-score-adj=1001", want: refused},

	{flags: "--hostname=a.example.org", show: "hostname; cat /etc/hostname", want: "a.example.org a.example.org"},
	{flags: "--hostname=Under_Score", show: "hostname", want: "Under_Score"},
	{flags: "--hostname=own --network=host", show: "hostname", want: "own"},
	{flags: "--add-host=db:192.0.2.7 --add-host=db:192.0.2.8", show: "grep -w db /etc/hosts | sort", want: "192.0.2.7 db 192.0.2.8 db"},
	{flags: "--add-host=db=192.0.2.7", show: "grep -w db /etc/hosts", want: "192.0.2.7 db"},
	{flags: "--add-host=db:2001:db8::7", show: "grep -w db /etc/hosts", want: "2001:db8::7 db"},
	{flags: "--add-host=db=[2001:db8::7]", show: "grep -w db /etc/hosts", want: "2001:db8::7 db"},
	{flags: "--add-host=db:host-gateway", show: `grep -q "^$(ip route | awk '/default/ {print $3}').db" /etc/hosts && echo gateway`, want: "gateway"},
	{flags: "--add-host=db:host-gateway --network=host", show: "ip route get $(awk '/db$/ {print $1}' /etc/hosts) | grep -o ^local", want: "local"},
	{flags: "--dns=192.0.2.53 --dns=2001:db8::53", show: "grep ^nameserver /etc/resolv.conf", want: "nameserver 192.0.2.53 nameserver 2001:db8::53"},
	{flags: "--dns-search=a.example --dns-search=b.example", show: resolver + "^search", want: "search a.example b.example"},
	{flags: "--dns-search=.", show: resolver + "^search", want: accepted},
	{flags: "--dns-option=ndots:3 --dns-option=rotate", show: resolver + "^options", want: "options ndots:3 rotate"},
	{flags: "--dns-search=a.example --dns-option=rotate --network=host", show: "grep -v '^#' /etc/resolv.conf | sort", want: "nameserver " + uplink + " options rotate search a.example"},
	{flags: "--network=bridge", show: "ls /sys/class/net | grep -x eth0", want: "eth0"},
	{flags: "--network=host", show: "ls /sys/class/net | grep -x cable", want: "cable"},
	{flags: "--network=none", show: "ls /sys/class/net | grep -x -e lo -e eth0", want: "lo", runOnly: true},
	{flags: "--publish=8001:80 --network=host", service: "--publish=published=8001,target=80,mode=host --network=host", want: accepted},
	{flags: "--publish=8002:80/udp", service: "--publish=published=8002,target=80,protocol=udp,mode=host", want: accepted},
	{flags: "--publish=8003:80/sctp", service: "--publish=published=8003,target=80,protocol=sctp,mode=host", want: accepted,
		oldRun: refused, oldService: refused}, // if the kernel lacks SCTP,
	{flags: "--publish=80", service: "--publish=target=80,mode=host", want: accepted},
	{flags: "--publish=8010-8012:80-82", want: accepted},
	{flags: "--publish=8020-8022:80", want: accepted},
	{flags: "--publish=65535:65535 --publish=65535:65535/udp", want: accepted},

	{flags: "--ulimit=nofile=100:200", show: "ulimit -Sn; ulimit -Hn", want: "100 200"},
	{flags: "--ulimit=core=-1", show: "ulimit -Sc; ulimit -Hc", want: "unlimited unlimited"},
	{flags: "--ulimit=core=0:-1", show: "ulimit -Sc; ulimit -Hc", want: "0 unlimited"},
	{flags: "--ulimit=rttime=5 --ulimit=msgqueue=0", show: "grep -e 'realtime timeout' -e msgqueue /proc/self/limits | tr -dc '0-9 '", want: "0 0 5 5"},
	{flags: "--sysctl=net.core.somaxconn=77", show: "cat /proc/sys/net/core/somaxconn", want: "77"},
	{flags: "--sysctl=kernel.shmmax=99999 --sysctl=fs.mqueue.msg_max=9", show: "cat /proc/sys/kernel/shmmax /proc/sys/fs/mqueue/msg_max", want: "99999 9"},
	{flags: "--sysctl=net.ipv4.ip_unprivileged_port_start=500", show: "cat /proc/sys/net/ipv4/ip_unprivileged_port_start", want: "500"},
	{flags: "--sysctl=net.core.somaxconn=77 --network=host", want: refused},
	{flags: "--sysctl=vm.swappiness=1", want: refused},
	{flags: "--cap-add=net_admin", show: capabilities, want: "00000000a80435fb"},
	{flags: "--cap-add=Cap_Net_Admin --cap-drop=CAP_CHOWN", show: capabilities, want: "00000000a80435fa"},
	{flags: "--cap-drop=all --cap-add=KILL", show: capabilities, want: "0000000000000020"},
	{flags: "--cap-drop=KILL --cap-add=KILL", show: capabilities, want: "00000000a80425fb"},
	{flags: "--cap-add=ABSENT", want: refused},

	{flags: "--stop-signal=3", inspect: "{{.Config.StopSignal}}", want: "3"},
	{flags: "--stop-signal=quit", inspect: "{{.Config.StopSignal}}", want: "quit"},
	{flags: "--stop-signal=SIGRTMIN+3", inspect: "{{.Config.StopSignal}}", want: "SIGRTMIN+3"},
	{flags: "--stop-signal=RTMAX-1", inspect: "{{.Config.StopSignal}}", want: "RTMAX-1"},
	{flags: "--stop-signal=0", want: refused},
	{flags: "--stop-timeout=0", service: "--stop-grace-period=0s", inspect: "{{.Config.StopTimeout}}", want: "0", oldService: "<nil>"},
	{flags: "--stop-timeout=-1", service: "--stop-grace-period=-1s", inspect: "{{.Config.StopTimeout}}", want: "-1", oldService: "<nil>"},

	{flags: "--memory=64m", show: cgroupFile + "memory.max memory/memory.limit_in_bytes", want: "67108864"},
	{flags: "--memory=0 --cpus=0", want: accepted},
	{flags: "--cpus=0.5", show: cgroupFile + "cpu.max cpu/cpu.cfs_quota_us | cut -d' ' -f1", want: "50000"},
	{flags: "--pids-limit=50", show: cgroupFile + "pids.max pids/pids.max", want: "50"},
	{flags: "--pids-limit=-1", show: cgroupFile + "pids.max pids/pids.max", want: "max"},
	{flags: "--pids-limit=-2", show: cgroupFile + "pids.max pids/pids.max", want: "max"},

	{flags: "--log-driver=json-file --log-opt=max-size=1m --log-opt=max-file=2 --log-opt=compress=true --log-opt=tag={{.Name}}", inspect: "{{len .HostConfig.LogConfig.Config}}", want: "4"},
	{flags: "--log-driver=local --log-opt=mode=non-blocking --log-opt=max-buffer-size=1m", show: "echo line", want: "line"},
	{flags: "--log-driver=none", inspect: "{{.HostConfig.LogConfig.Type}}", want: "none"},
	{flags: "--log-driver=syslog --log-opt=syslog-address=udp://127.0.0.1:514", show: "echo line", want: "line"},
	{flags: "--log-driver=json-file --log-opt=absent=1", want: refused},

	{flags: probe + "--health-interval=100ms --health-timeout=1h --health-retries=1000", inspect: "{{with .Config.Healthcheck}}{{.Interval}} {{.Timeout}} {{.Retries}}{{end}}", want: "100ms 1h0m0s 1000"},
	{flags: probe + "--health-interval=1s --health-timeout=0s --health-retries=0 --health-start-period=0s", want: accepted},
	{flags: probe + "--health-interval=1ms --health-start-period=1ms --health-retries=100000", want: accepted},
	{flags: probe + "--health-start-period=1m --health-start-interval=100ms", want: accepted, oldRun: refused, oldService: refused},
	{flags: probe + "--health-interval=1us", want: refused},
	{flags: "--health-interval=5s", want: accepted},
	{flags: "--no-healthcheck", inspect: "{{.Config.Healthcheck.Test}}", want: "[NONE]"},

	{flags: "--mount=type=bind,src=$DIR,dst=/m/", show: "cat /m/file /m/below/file", want: "texttext"},
	{flags: "--mount=type=bind,src=$DIR/file,dst=/etc/hosts,ro", show: "cat /etc/hosts", want: "text"},
	{flags: "--mount=type=bind,src=$DIR/absent,dst=/m", want: refused},
	{flags: "--mount=type=bind,src=$DIR,dst=/m,consistency=cached", inspect: "{{range .HostConfig.Mounts}}{{.Consistency}}{{end}}", want: "cached", oldService: accepted},
	{flags: "--mount=type=bind,src=$DIR,dst=/m,bind-propagation=rslave", inspect: "{{range .Mounts}}{{.Propagation}}{{end}}", want: "rslave"},
	{flags: "--mount=type=bind,src=$DIR,dst=/m,bind-propagation=shared", inspect: "{{range .Mounts}}{{.Propagation}}{{end}}", want: "shared"},
	{flags: "--mount=type=bind,src=$DIR,dst=/m,bind-recursive=disabled", show: "ls /m/below | wc -l", want: "0"},
	{flags: "--mount=type=bind,src=$DIR,dst=/m,ro", show: writable, want: "ro ro", oldRun: "ro rw", oldService: "ro rw"},
	{flags: "--mount=type=bind,src=$DIR,dst=/m,ro,bind-recursive=writable", show: writable, want: "ro rw", oldRun: refused},
	{flags: "--mount=type=bind,src=$DIR,dst=/m,ro,bind-recursive=readonly,bind-propagation=rprivate", show: writable,
		inspect: "{{range .HostConfig.Mounts}}{{.BindOptions.ReadOnlyForceRecursive}}{{end}}", want: "ro ro true", oldRun: refused, oldService: "ro rw false"},
	{flags: "--mount=dst=/etc", show: "grep -c ^web /etc/passwd", want: "1"},
	{flags: "--mount=dst=/var,volume-nocopy", show: "ls /var | wc -l", want: "0"},
	{flags: "--mount=src=a.B_c-1,dst=/m,ro,volume-label=a=b,volume-driver=local", show: "touch /m/new 2>/dev/null || echo ro", want: "ro"},
	{flags: "--mount=dst=/m,volume-opt=type=tmpfs,volume-opt=device=tmpfs,volume-opt=o=size=1m", show: "df -k /m | awk 'END {print $2}'", want: "1024"},
	{flags: "--mount=src=whole,dst=/var --mount=src=whole,dst=/m,volume-subpath=lib", show: "touch /m/new; ls /var/lib", want: "new", oldRun: accepted, oldService: accepted},
	{flags: "--mount=dst=/m,volume-driver=absent", want: refused},
	{flags: "--mount=type=tmpfs,dst=/m,tmpfs-size=1m,tmpfs-mode=1770", show: "df -k /m | awk 'END {print $2}'; stat -c %a /m", want: "1024 1770"},
	{flags: "--mount=type=tmpfs,dst=/m,ro", show: "touch /m/new 2>/dev/null || echo ro", want: "ro"},
	{flags: "--mount=type=tmpfs,dst=/dev/shm,tmpfs-size=128m", show: "df -k /dev/shm | awk 'END {print $2}'", want: "131072"},
	{flags: "--mount=type=tmpfs,dst=/m --mount=type=tmpfs,dst=/m/", want: refused},
}
