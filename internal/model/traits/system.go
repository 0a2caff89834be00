// SPDX-License-Identifier: BSD-2-Clause

package traits

import (
	"path"
	"slices"
)

// The files with the host's time zone: its rules, and its name.
const (
	LocalTime = "/etc/localtime"
	TimeZone  = "/etc/timezone"
)

// systemNames are the paths of SystemOwns besides whole trees. It has no directory in which applications are given
// one of their own, as they are in /etc, /run or /etc/ssl/certs.
var systemNames = []string{
	LocalTime, TimeZone, "/etc/TZ", "/var/db/zoneinfo",
	"/etc/hosts", "/etc/hostname", "/etc/resolv.conf", "/etc/nsswitch.conf", "/etc/machine-id", "/var/lib/dbus/machine-id", "/etc/hostid",
	"/etc/passwd", "/etc/group", "/etc/shadow", "/etc/gshadow", "/etc/master.passwd", "/etc/subuid", "/etc/subgid", "/etc/sudoers", "/etc/nologin",
	"/etc/os-release", "/etc/lsb-release", "/usr/lib/os-release", "/etc/fstab", "/etc/mtab", "/etc/rc.conf", "/etc/pf.conf", "/etc/sysctl.conf",
	"/etc/ld.so.preload", "/etc/ssl/certs", "/etc/ssl/cert.pem", "/etc/ssl/certs/ca-certificates.crt",
	"/var/log/journal", // journald begins to write there once it exists
}

// SystemOwns reports whether only the operating system or its daemons may create a path. An empty directory in its
// place would harm the host: `date` would be wrong, or a daemon could not open its socket.
func SystemOwns(source string) bool {
	source = path.Clean(source)
	if below(source, "/dev/shm", "/dev/mqueue", "/dev/hugepages", "/sys/fs") { // containers share what they create there
		return false
	}
	isProgram := slices.Contains([]string{"/bin", "/sbin", "/usr/bin", "/usr/sbin"}, path.Dir(source))
	isSocket := below(source, "/run", "/var/run") && !below(source, "/run/media") && path.Ext(source) == ".sock"
	inSystemTree := below(source, "/dev", "/proc", "/sys", "/lib/modules", "/usr/lib/modules", "/usr/share/zoneinfo",
		"/run/systemd", "/run/udev", "/run/log/journal", "/run/dbus/system_bus_socket", "/var/run/dbus/system_bus_socket")
	return isProgram || isSocket || inSystemTree || slices.Contains(systemNames, source)
}
