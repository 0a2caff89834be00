// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/containerd/platforms"
	"github.com/docker/docker/api/types/container"
	dockernet "github.com/docker/docker/api/types/network"
	"github.com/docker/go-connections/nat"

	"satld/executor"
	"satld/healthcheck"
	"satld/image"
	"satld/internal/host/platform"
	"satld/internal/util/fault"
	"satld/jail/cgroup"
	"satld/jail/seccomp"
)

// containerNamePattern is Docker's.
var containerNamePattern = regexp.MustCompile(`^[a-zA-Z0-9][a-zA-Z0-9_.-]+$`)

// ContainerName checks a name from a client and removes its leading slash. An empty
// name is valid.
func ContainerName(name string) (string, error) {
	trimmed := strings.TrimPrefix(name, "/")
	if name != "" && !containerNamePattern.MatchString(trimmed) {
		return "", fault.Invalid("Invalid container name (%s), only [a-zA-Z0-9][a-zA-Z0-9_.-] are allowed", name)
	}
	return trimmed, nil
}

// Container checks a new container of `docker run`, which must have both configurations, and fills in
// their defaults. platform is the one that the client chose, or "".
func (k *Checker) Container(ctx context.Context, in container.CreateRequest, platform string) (req executor.CreateRequest, warnings []string, err error) {
	config, host := in.Config, in.HostConfig
	if host.PidsLimit != nil && *host.PidsLimit <= 0 {
		host.PidsLimit = nil // unlimited
	}
	if host.NetworkMode == "" || host.NetworkMode.IsDefault() {
		host.NetworkMode = dockernet.NetworkBridge
	}
	if err := k.checkNamespaces(config, host); err != nil {
		return req, nil, err
	}
	warnings, err = admitRun(config, host, k.Runtime)
	if err != nil {
		return req, nil, err
	}
	warnings = append(warnings, runLabelWarnings(config.Labels)...)
	img, err := k.image(config.Image, platform)
	if err != nil {
		return req, nil, err
	}
	if platform == "" && !img.Native() {
		warnings = append(warnings, fmt.Sprintf("The requested image's platform (%s) does not match the detected host platform (%s) and no specific platform was requested",
			platforms.Format(img.Platform()), platforms.Format(image.Platforms()[0])))
	}
	warnings = append(warnings, missingParamWarnings(config.Image, img.Config.Config.Labels, config.Labels, host.Annotations)...)
	warnings = append(warnings, k.containerClaimWarnings(host)...)
	if host.PublishAllPorts {
		exposeImagePorts(config, img)
	}
	req.Config, req.HostConfig = config, host
	req.Endpoints, err = k.endpoints(ctx, config, host, in.NetworkingConfig)
	return req, slices.Concat(warnings, k.lanPortWarnings(host, req.Endpoints), k.internalPortWarnings(host, req.Endpoints)), err
}

// admitRun checks the options of a new container. It refuses unsupported options, and
// drops those that have no effect with a warning.
func admitRun(c *container.Config, h *container.HostConfig, runtime string) (warnings []string, err error) {
	if err := checkRun(c, h); err != nil {
		return nil, err
	}
	if name := h.Runtime; name != "" && name != runtime {
		return nil, fault.Invalid("unknown or invalid runtime name: %s (this node uses %s)", name, cmp.Or(runtime, "an unnamed one"))
	}
	if !h.Isolation.IsDefault() {
		return nil, fault.Invalid("invalid isolation: %s: only the default is supported", h.Isolation)
	}
	if reasons := unsupportedOptions(h); len(reasons) > 0 {
		return nil, reasons.err()
	}
	if warnings, err = admitLimits(&h.Resources, cgroup.Supported(), false); err != nil {
		return nil, err
	}
	if h.NetworkMode.IsHost() && len(h.PortBindings) > 0 {
		h.PortBindings = nil
		warnings = append(warnings, "Published ports are discarded when using host network mode")
	}
	return warnings, nil
}

// checkRun refuses invalid options with 400.
func checkRun(c *container.Config, h *container.HostConfig) error {
	if err := checkOptions(c, h); err != nil {
		return err
	}
	for _, name := range ownLabels(c.Labels) {
		if name == healthcheck.LabelRequires {
			return fault.Invalid("label %s is only for services", name)
		}
		if (strings.HasPrefix(name, healthcheck.LabelPrefix) || strings.HasPrefix(name, healthcheck.ReadyPrefix)) && misspelled(name) != "" {
			return fault.Invalid("label %s is unknown: %s", name, misspelled(name))
		}
		if err := admitAppLabel(name, c.Labels[name]); err != nil {
			return err
		}
	}
	if err := admitJail(c.Labels, platform.OS); err != nil {
		return err
	}
	if err := container.ValidateRestartPolicy(h.RestartPolicy); err != nil {
		return err
	}
	if h.AutoRemove && !h.RestartPolicy.IsNone() {
		return fault.Invalid("can't create 'AutoRemove' container with restart policy")
	}
	if err := cmp.Or(checkHostOptions(h), ConsoleSize(&h.ConsoleSize)); err != nil {
		return err
	}
	for port := range c.ExposedPorts {
		if err := checkPort(port); err != nil {
			return err
		}
	}
	return cmp.Or(checkNetworkMode(c, h), checkPortBindings(h.PortBindings))
}

// checkHostOptions refuses an invalid size of shared memory, device or seccomp profile.
func checkHostOptions(h *container.HostConfig) error {
	if h.ShmSize < 0 {
		return fault.Invalid("SHM size can not be less than 0")
	}
	if err := checkDevices(&h.Resources); err != nil {
		return err
	}
	for _, o := range h.SecurityOpt {
		if name, value := executor.SecurityOption(o); name == "seccomp" {
			if err := seccomp.Check(value); err != nil {
				return fault.Invalid("%v", err)
			}
		}
	}
	return nil
}

// reasons collects why options of a new container are refused.
type reasons []string

func (r reasons) err() error { return fault.NotSupported("not supported: %s", strings.Join(r, "; ")) }

func (r *reasons) refuse(when bool, why string) {
	if when {
		*r = append(*r, why)
	}
}

// unsupportedOptions lists the options in use that satld does not support.
func unsupportedOptions(h *container.HostConfig) reasons {
	var out reasons
	unsupportedNetwork(&out, h)
	unsupportedNamespaces(&out, h)
	unsupportedDevices(&out, h)
	unsupportedPrivileges(&out, h)

	out.refuse(len(h.StorageOpt) > 0, "storage options")
	for _, o := range h.SecurityOpt {
		switch name, value := executor.SecurityOption(o); name {
		case "no-new-privileges":
			enables := value == "" || value == "true"
			out.refuse(!enables && value != "false", "security option "+o)
			out.refuse(enables && platform.OS == "freebsd", "no-new-privileges in jails")
		case "seccomp":
			out.refuse(platform.OS == "freebsd" && value != seccomp.Unconfined, noSeccomp)
		case "apparmor": // no container has a profile
			out.refuse(value != "unconfined", "security option "+o)
		case "label": // nor a label of SELinux
			out.refuse(value != "disable", "security option "+o)
		default:
			out.refuse(true, "security option "+o)
		}
	}
	return out
}

// ConsoleSize refuses impossible terminal sizes (rows, columns).
func ConsoleSize(size *[2]uint) error {
	if size != nil && (size[0] > 65535 || size[1] > 65535) {
		return fault.Invalid("invalid console size %dx%d: must be at most 65535", size[0], size[1])
	}
	return nil
}

// checkNamespaceModes refuses invalid ways to share namespaces. Errors have Docker's texts.
func checkNamespaceModes(c *container.Config, host *container.HostConfig) error {
	switch {
	case !host.IpcMode.Valid():
		return fault.Invalid("Invalid IPC mode: %s", host.IpcMode)
	case !host.PidMode.Valid():
		return fault.Invalid("Invalid PID mode: %s", host.PidMode)
	case !host.UTSMode.Valid():
		return fault.Invalid("Invalid UTS mode: %s", host.UTSMode)
	case !host.UsernsMode.Valid():
		return fault.Invalid("invalid user namespace mode: %s", host.UsernsMode)
	case !host.CgroupnsMode.Valid():
		return fault.Invalid("invalid cgroup namespace mode: %s", host.CgroupnsMode)
	case host.UTSMode.IsHost() && c.Hostname != "":
		return fault.Invalid("conflicting options: hostname and the UTS mode")
	case host.UTSMode.IsHost() && c.Domainname != "":
		return fault.Invalid("conflicting options: domainname and the UTS mode")
	}
	return nil
}

// checkNamespaces is like checkNamespaceModes, and the containers that are joined must exist.
func (k *Checker) checkNamespaces(c *container.Config, host *container.HostConfig) error {
	if err := checkNamespaceModes(c, host); err != nil {
		return err
	}
	for _, name := range []string{host.PidMode.Container(), host.IpcMode.Container()} {
		if name == "" {
			continue
		}
		if _, err := k.Containers.Get(name); err != nil {
			return fault.Invalid("%v", err) // on a 404 the CLI would pull the image
		}
	}
	if host.CgroupParent != "" {
		host.CgroupParent = path.Join("/", host.CgroupParent)
	}
	return nil
}

// unsupportedNamespaces lists unsupported ways to share namespaces.
func unsupportedNamespaces(out *reasons, h *container.HostConfig) {
	out.refuse(h.Cgroup != "", "joining the cgroup of another container")
	if platform.OS == "linux" {
		return
	}
	out.refuse(!h.IpcMode.IsEmpty() && !h.IpcMode.IsPrivate(), "IPC mode "+string(h.IpcMode))
	out.refuse(h.PidMode != "", "PID mode "+string(h.PidMode))
	out.refuse(h.UTSMode != "", "UTS mode "+string(h.UTSMode))
	out.refuse(!h.CgroupnsMode.IsEmpty() && !h.CgroupnsMode.IsPrivate(), "cgroup namespace mode "+string(h.CgroupnsMode))
	out.refuse(h.CgroupParent != "", "a parent cgroup (cgroup-parent)")
}

// unsupportedPrivileges lists privileges and settings of processes that jails do not have.
func unsupportedPrivileges(out *reasons, h *container.HostConfig) {
	if platform.OS == "linux" {
		return
	}
	out.refuse(len(h.CapAdd)+len(h.CapDrop) > 0, "capabilities")
	out.refuse(h.Privileged, "privileged containers")
	out.refuse(len(h.Ulimits) > 0, "ulimits")
	out.refuse(len(h.Sysctls) > 0, "sysctls")
	out.refuse(h.Init != nil && *h.Init, "an init process")
}

// exposeImagePorts adds the image's exposed ports to config, for `docker run -P`.
func exposeImagePorts(config *container.Config, img image.Image) {
	for spec := range img.Config.Config.ExposedPorts {
		proto, port := nat.SplitProtoPort(spec)
		p, err := nat.NewPort(proto, port)
		if err != nil {
			continue // images can contain invalid ports
		}
		if config.ExposedPorts == nil {
			config.ExposedPorts = nat.PortSet{}
		}
		config.ExposedPorts[p] = struct{}{}
	}
}
