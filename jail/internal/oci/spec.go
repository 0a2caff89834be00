// SPDX-License-Identifier: BSD-2-Clause

package oci

import (
	"io"
	"io/fs"
	"net/netip"

	"satld/internal/model/resources"
	"satld/jail/syslog"
)

// Spec describes a container.
type Spec struct {
	ID         string // also the jail's name on FreeBSD, where no ID can be used twice
	TaskID     string // empty for a container without a task
	Rootfs     string // absolute path of the mounted root
	ReadOnly   bool   // read-only root
	Args       []string
	Env        []string
	Cwd        string   // created if missing; "" is "/"
	User       string   // as in an image's config: name, uid, name:group, uid:gid; "" is root
	Groups     []string // additional groups (service --group, run --group-add)
	TTY        bool
	Size       TermSize // initial size of the terminal; zero is DefaultTermSize
	OpenStdin  bool     // keep a stdin for attach; otherwise /dev/null
	StdinOnce  bool     // close stdin when the first attach with one ends
	StdinWhole bool     // with StdinOnce: leave stdin open if that attach breaks off before the end of its input
	Hostname   string
	Domainname string
	// NetNS is the path of the network namespace that the container joins on Linux. On
	// FreeBSD each jail gets a VNET of its own, which package network configures.
	NetNS           string
	HostNetwork     bool // run in the host's own network stack
	JoinedNetwork   bool // NetNS belongs to another container
	Mounts          []Mount
	Files           []File    // mounted after Mounts
	Symlinks        []Symlink // created after Mounts, and only in jails
	CapAdd          []string
	CapDrop         []string
	Privileged      bool
	NoNewPrivileges bool
	// Seccomp is "builtin" (Docker's default profile), "unconfined", or a profile as JSON. ""
	// means the default profile if the system can filter system calls, and no filter for a
	// privileged container.
	Seccomp string
	Ulimits []Ulimit
	Sysctls map[string]string
	Init    bool // run the command under satl-init; not supported for jails
	resources.Limits
	Devices      []Device
	DeviceRules  []string // access to more devices, as in the cgroup file devices.allow: "c 10:200 rwm"
	CgroupParent string   // absolute path; "" is the parent of all containers of satld
	Sharing
	// MaskedPaths and ReadonlyPaths replace the default ones unless they are nil.
	MaskedPaths, ReadonlyPaths []string
	ShmSize                    int64 // bytes of /dev/shm; 0 is the default (64 MiB)
	OOMScoreAdj                int
	Annotations                map[string]string
	// GetsResolver says that package resolver will enter the jail. It then also tunes its network stack, which saves a process.
	GetsResolver bool
	// OS is the image's operating system: "freebsd", "linux", or "" for the host's.
	OS string
	// JailParams are parameters of the jail, such as allow.mlock, from the container's
	// labels satl.jail.*. See CheckParams.
	JailParams  map[string]string
	LogMaxSize  int64               // bytes per log file before it rotates; 0 is the default
	LogMaxFiles int                 // files kept, the current one included; 0 is the default
	Attached    bool                // a client will attach, and wants all output
	BuildStep   bool                // its root gets no files like /.dockerenv, and its records are not synced to disk
	LogCompress bool                // compress the files that are complete
	Syslog      *syslog.Destination // send the output there, too; may be nil
	// Log names a log that continues after the container: it is kept until ForgetLog, and later
	// containers can add to it. "" means a log of the container's own, which Forget removes.
	Log     string
	Address netip.Addr // of a jail in the host's network; may be invalid
}

// TermSize is a terminal's size in characters.
type TermSize struct{ Rows, Columns uint16 }

// DefaultTermSize replaces an unknown size. With 0x0, programs draw nothing or fail.
var DefaultTermSize = TermSize{Rows: 24, Columns: 80}

// SizeOrDefault returns s, or DefaultTermSize if s is unknown.
func SizeOrDefault(s TermSize) TermSize {
	if s.Rows == 0 || s.Columns == 0 {
		return DefaultTermSize
	}
	return s
}

// Mount is a mount in addition to the standard ones.
type Mount struct {
	Type     string // "bind" or "tmpfs"
	Source   string
	Target   string
	ReadOnly bool
	Options  []string // as for mount(8): size=..., mode=..., rprivate ...

	// Mounts below a read-only bind mount are read-only too if the system can do that. With
	// WritableBelow they stay as they are, and with ReadOnlyBelow it is an error if it cannot.
	WritableBelow, ReadOnlyBelow bool
}

// Ulimit is a resource limit with Docker's name for it, such as "nofile".
type Ulimit struct {
	Name       string
	Soft, Hard uint64
}

// File is a file in a container that is never written to a disk: a secret or a
// config.
type File struct {
	Target   string // absolute
	Data     []byte
	Mode     fs.FileMode // permission bits
	UID, GID int
}

// Symlink is a symbolic link in a jail. It stands in for a mount that nullfs(5) cannot make.
type Symlink struct {
	Path string // replaces a file of the image, but none of a mount
	To   string
}

// Device gives a container access to a device of the host, or to all devices in a directory.
type Device struct {
	Host, Inside string // paths
	Access       string // some of "rwm"; "" is all
}

// LimitsBlockIO reports whether b sets any limit.
func LimitsBlockIO(b resources.BlockIO) bool {
	return b.Weight != 0 || len(b.DeviceWeights)+len(b.ReadBytes)+len(b.WriteBytes)+len(b.ReadOps)+len(b.WriteOps) > 0
}

// DefaultPeriod is Linux's period for a CPU quota in microseconds.
const DefaultPeriod = 100_000

// Sharing says which namespaces of Linux a container does not have for itself. The zero value
// means that it shares none.
type Sharing struct {
	PID, IPC    Namespace
	HostUTS     bool // the host's name
	HostCgroups bool // the host's view of cgroups
	// ShareIPC lets other containers join the IPC namespace and /dev/shm. NoShm means that
	// there is no /dev/shm.
	ShareIPC, NoShm bool
}

// Namespace is a namespace that a container uses: its own by default.
type Namespace struct {
	Host bool
	Of   string // ID of the running container to which it belongs
	Path string // its file, which ResolveSharing finds from Of
}

// ExecSpec describes an `exec` in a running container.
type ExecSpec struct {
	Args       []string
	Env        []string // added to the container's own
	Cwd        string   // "" means the container's
	User       string   // "" means the container's
	TTY        bool
	Size       TermSize // initial size of the terminal; zero is DefaultTermSize
	Privileged bool
	Stdin      io.Reader // nil is /dev/null
	Stdout     io.Writer // nil discards; receives all output if TTY is set
	Stderr     io.Writer // nil discards
}

// ParamLabel is the prefix of the container labels that set a jail's parameters, such
// as satl.jail.allow.mlock=true.
const ParamLabel = "satl.jail."
