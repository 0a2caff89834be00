// SPDX-License-Identifier: BSD-2-Clause

package spec

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"path"
	"strconv"
	"strings"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/mount"
	"github.com/docker/docker/api/types/strslice"
	"github.com/docker/go-connections/nat"
	"github.com/moby/swarmkit/v2/agent/exec"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/api/naming"

	"satld/executor/internal/record"
	"satld/healthcheck"
	"satld/internal/model/fixedaddr"
	"satld/internal/model/route"
	"satld/internal/model/taskopts"
	"satld/internal/model/traits"
	"satld/jail"
	"satld/jail/seccomp"
	"satld/network"
	"satld/swarmspec"
	"satld/traffic/redirect"
)

// TaskRecord returns the record of a task's new container, or an error if this node does not
// support its spec. spec is the task's container spec with its templates expanded.
func TaskRecord(t *api.Task, spec *api.ContainerSpec) (record.Record, error) {
	r, err := translateTask(t, spec)
	if err != nil {
		return r, err
	}
	_, err = r.Probe() // with invalid settings the task would run unprobed
	return r, err
}

// translateTask is like TaskRecord, but does not check the probes, which may need the task's published ports.
func translateTask(t *api.Task, spec *api.ContainerSpec) (record.Record, error) {
	if err := checkSupported(spec); err != nil {
		return record.Record{}, err
	}
	r := record.Record{
		ID: swarmspec.ContainerID(t.ID), Name: naming.Task(t), Image: spec.Image, Created: time.Now(),
		TaskID: t.ID, ServiceID: t.ServiceID, ServiceName: t.ServiceAnnotations.Name, NodeID: t.NodeID, Slot: t.Slot,
		Ports: taskPorts(t), ProbePort: healthcheck.SpecOf(t).TargetPort, Routing: record.Routing{ProbeHost: route.FirstHost(t.ServiceAnnotations.Labels)},
	}
	if err := r.SetServiceLabels(t.ServiceAnnotations.Labels); err != nil {
		return record.Record{}, err
	}
	setNetworks(&r, t)
	if r.Host {
		r.Ports = nil // it listens on the host itself
	}
	labels := make(map[string]string)
	maps.Copy(labels, spec.Labels)
	maps.Copy(labels, map[string]string{
		"com.docker.swarm.node.id":      t.NodeID,
		"com.docker.swarm.service.id":   t.ServiceID,
		"com.docker.swarm.service.name": t.ServiceAnnotations.Name,
		"com.docker.swarm.task":         "",
		"com.docker.swarm.task.id":      t.ID,
		"com.docker.swarm.task.name":    r.Name,
	})
	r.Config = &container.Config{
		Hostname: spec.Hostname, User: spec.User, Env: spec.Env, Image: spec.Image, WorkingDir: spec.Dir,
		Entrypoint: strslice.StrSlice(spec.Command), Cmd: strslice.StrSlice(spec.Args),
		Tty: spec.TTY, OpenStdin: spec.OpenStdin, StopSignal: spec.StopSignal, Labels: labels,
		Healthcheck: healthcheck.SpecOf(t).Healthcheck, ExposedPorts: exposedPorts(r.Ports),
	}
	if spec.StopGracePeriod != nil {
		r.Config.StopTimeout = StopTimeout(swarmspec.Duration(spec.StopGracePeriod))
	}
	r.HostConfig = taskHostConfig(t, spec)
	r.SetTaskLabels(t.Annotations.Labels)
	r.Alone.Assign(t)
	options, err := taskopts.Of(spec.Labels)
	applyOptions(&r, options)
	return r, err
}

// applyOptions gives the container of a task the options of `run` that its service carries in a label.
func applyOptions(r *record.Record, o taskopts.Options) {
	delete(r.Config.Labels, taskopts.Label) // inspect shows them in their own fields
	o.Apply(r.Config, r.HostConfig)
	if o.NetworkMode.IsNone() {
		r.HostConfig.NetworkMode = o.NetworkMode
		r.Host, r.Endpoints = false, []record.Endpoint{{NetworkID: network.NoneID}}
	}
	for i := range r.Endpoints {
		r.Endpoints[i].Links = o.Links
	}
}

// checkSupported returns an error for options that are not supported. They must not be ignored
// silently.
func checkSupported(spec *api.ContainerSpec) error {
	switch p := spec.Privileges; {
	case p != nil && (p.CredentialSpec != nil || p.SELinuxContext != nil && !p.SELinuxContext.Disable):
		return errors.New("credential specs and SELinux contexts are not supported")
	case spec.Isolation == api.ContainerIsolationHyperV:
		return errors.New("hyper-v isolation is not supported")
	}
	for _, r := range spec.Secrets {
		if _, err := taskFile(SecretPath, r.GetFile(), nil); err != nil {
			return fmt.Errorf("secret %s: %w", r.SecretName, err)
		}
	}
	for _, r := range spec.Configs {
		if _, err := taskFile(ConfigPath, r.GetFile(), nil); err != nil {
			return fmt.Errorf("config %s: %w", r.ConfigName, err)
		}
	}
	return nil
}

func taskHostConfig(t *api.Task, spec *api.ContainerSpec) *container.HostConfig {
	h := &container.HostConfig{
		NetworkMode: "default", CapAdd: spec.CapabilityAdd, CapDrop: spec.CapabilityDrop,
		GroupAdd: spec.Groups, ExtraHosts: HostsEntries(spec.Hosts), ReadonlyRootfs: spec.ReadOnly,
		Sysctls: spec.Sysctls, OomScoreAdj: int(spec.OomScoreAdj), PortBindings: nat.PortMap{},
	}
	if spec.Init != nil {
		h.Init = &spec.Init.Value
	}
	if spec.DNSConfig != nil {
		h.DNS, h.DNSSearch, h.DNSOptions = spec.DNSConfig.Nameservers, spec.DNSConfig.Search, spec.DNSConfig.Options
	}
	h.SecurityOpt = securityOptions(spec.Privileges)
	for _, u := range spec.Ulimits {
		h.Ulimits = append(h.Ulimits, &container.Ulimit{Name: u.Name, Soft: u.Soft, Hard: u.Hard})
	}
	if l := cmp.Or(t.Spec.LogDriver, t.LogDriver); l != nil {
		h.LogConfig = container.LogConfig{Type: l.Name, Config: l.Options}
	}
	SetTaskLimits(&h.Resources, t)
	for _, m := range spec.Mounts {
		h.Mounts = append(h.Mounts, taskMount(m))
	}
	return h
}

// securityOptions translates a service's privileges to options of `run`.
func securityOptions(p *api.Privileges) (options []string) {
	if p == nil {
		return nil
	}
	if p.NoNewPrivileges {
		options = append(options, "no-new-privileges")
	}
	if p.SELinuxContext != nil && p.SELinuxContext.Disable {
		options = append(options, "label=disable")
	}
	if p.Apparmor != nil && p.Apparmor.Mode == api.Privileges_AppArmorOpts_DISABLED {
		options = append(options, "apparmor=unconfined")
	}
	if s := p.Seccomp; s != nil {
		switch s.Mode {
		case api.Privileges_SeccompOpts_UNCONFINED:
			options = append(options, "seccomp="+seccomp.Unconfined)
		case api.Privileges_SeccompOpts_CUSTOM:
			options = append(options, "seccomp="+string(s.Profile))
		case api.Privileges_SeccompOpts_DEFAULT:
		}
	}
	return options
}

// HostsEntries translates extra hosts from the form of services ("IP name...") to that of
// containers ("name:IP").
func HostsEntries(hosts []string) []string {
	var out []string
	for _, h := range hosts {
		fields := strings.Fields(h)
		for i := 1; i < len(fields); i++ {
			out = append(out, fields[i]+":"+fields[0])
		}
	}
	return out
}

func exposedPorts(ports []redirect.Port) nat.PortSet {
	if len(ports) == 0 {
		return nil
	}
	set := make(nat.PortSet, len(ports))
	for _, p := range ports {
		set[nat.Port(fmt.Sprintf("%d/%s", p.Target, p.Proto))] = struct{}{}
	}
	return set
}

// setNetworks applies the networks of a task. A task that publishes ports is also in the
// ingress network. A task without networks of its own is in the default network.
func setNetworks(r *record.Record, t *api.Task) {
	own := false
	for _, a := range t.Networks {
		if a.Network == nil {
			continue
		}
		if traits.IsHostNetwork(a.Network) {
			r.Host = true
			continue
		}
		own = own || !a.Network.Spec.Ingress
		e := record.Endpoint{NetworkID: a.Network.ID, Aliases: a.Aliases, Ingress: a.Network.Spec.Ingress}
		if p, ok := swarmspec.AttachmentAddr(a); ok && swarmspec.ClusterAssigns(a.Network) {
			e.Addr = p.Addr()
		}
		fixed := fixedaddr.Of(a.DriverAttachmentOpts)
		e.Wanted, e.Wanted6, e.MAC = fixed.IPv4, fixed.IPv6, fixed.MAC
		r.Endpoints = append(r.Endpoints, e)
	}
	if r.Host {
		r.Endpoints = nil
	} else if !own {
		r.Endpoints = append([]record.Endpoint{{NetworkID: network.DefaultID}}, r.Endpoints...)
	}
}

// taskMount translates a mount of a service to one of `run`.
func taskMount(m api.Mount) mount.Mount {
	out := mount.Mount{Type: mount.Type(strings.ToLower(m.Type.String())), Source: m.Source, Target: m.Target, ReadOnly: m.ReadOnly, Consistency: MountConsistency(m)}
	if b := m.BindOptions; b != nil {
		out.BindOptions = &mount.BindOptions{
			Propagation:            mount.Propagation(strings.ToLower(b.Propagation.String())),
			NonRecursive:           b.NonRecursive,
			CreateMountpoint:       b.CreateMountpoint,
			ReadOnlyNonRecursive:   b.ReadOnlyNonRecursive,
			ReadOnlyForceRecursive: b.ReadOnlyForceRecursive,
		}
	}
	if t := m.TmpfsOptions; t != nil {
		out.TmpfsOptions = &mount.TmpfsOptions{SizeBytes: t.SizeBytes, Mode: t.Mode}
		// The API stores the options as JSON.
		if t.Options != "" && json.Unmarshal([]byte(t.Options), &out.TmpfsOptions.Options) != nil {
			out.TmpfsOptions.Options = [][]string{{t.Options}} // which is refused
		}
	}
	if v := m.VolumeOptions; v != nil {
		out.VolumeOptions = &mount.VolumeOptions{NoCopy: v.NoCopy, Labels: v.Labels, Subpath: v.Subpath}
		if d := v.DriverConfig; d != nil {
			out.VolumeOptions.DriverConfig = &mount.Driver{Name: d.Name, Options: d.Options}
		}
	}
	return out
}

// MountConsistency returns the consistency of a service's mount in Docker's form, "" for the default.
func MountConsistency(m api.Mount) mount.Consistency {
	if m.Consistency == api.MountConsistencyDefault {
		return ""
	}
	return mount.Consistency(strings.ToLower(m.Consistency.String()))
}

// StopTimeout returns a task's grace period as its container has it: in seconds, or -1 if it never ends.
func StopTimeout(grace time.Duration) *int {
	seconds := -1
	if grace >= 0 {
		seconds = int(grace.Round(time.Second) / time.Second)
	}
	return &seconds
}

// secretsDir contains the secrets without an absolute path, as in Docker.
const secretsDir = "/run/secrets"

// SecretPath returns the path of a secret in a container. name is the file name in the reference.
func SecretPath(name string) string { return absolute(secretsDir, name) }

// ConfigPath returns the path of a config in a container, as SecretPath does.
func ConfigPath(name string) string { return absolute("/", name) }

func absolute(dir, name string) string {
	if path.IsAbs(name) {
		return path.Clean(name)
	}
	return path.Join(dir, name)
}

// FileOwner parses the owner or group of a secret's or config's file: a number, or "" for 0.
func FileOwner(id string) (int, error) {
	if id == "" {
		return 0, nil
	}
	n, err := strconv.ParseUint(id, 10, 31)
	if err != nil {
		return 0, fmt.Errorf("%q is not a numeric user or group ID", id)
	}
	return int(n), nil
}

// TaskFiles returns the files of a task, with their templates expanded. given must hold all
// its secrets and configs.
func TaskFiles(spec *api.ContainerSpec, given exec.DependencyGetter) (files []jail.File, err error) {
	for _, r := range spec.Secrets {
		var f jail.File
		s, err := given.Secrets().Get(r.SecretID)
		if err == nil {
			f, err = taskFile(SecretPath, r.GetFile(), s.Spec.Data)
		}
		if err != nil {
			return nil, fmt.Errorf("secret %s: %w", r.SecretName, err)
		}
		files = append(files, f)
	}
	for _, r := range spec.Configs {
		var f jail.File
		s, err := given.Configs().Get(r.ConfigID)
		if err == nil {
			f, err = taskFile(ConfigPath, r.GetFile(), s.Spec.Data)
		}
		if err != nil {
			return nil, fmt.Errorf("config %s: %w", r.ConfigName, err)
		}
		files = append(files, f)
	}
	return files, nil
}

func taskFile(place func(name string) string, f *api.FileTarget, data []byte) (jail.File, error) {
	if f == nil {
		return jail.File{}, errors.New("only files are supported as its target")
	}
	uid, err := FileOwner(f.UID)
	if err != nil {
		return jail.File{}, err
	}
	gid, err := FileOwner(f.GID)
	if err != nil {
		return jail.File{}, err
	}
	return jail.File{Target: place(f.Name), Data: data, Mode: f.Mode.Perm(), UID: uid, GID: gid}, nil
}
