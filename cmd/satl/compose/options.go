// SPDX-License-Identifier: BSD-2-Clause

package compose

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/containerd/platforms"
	"github.com/docker/docker/api/types/container"

	"satld/internal/host/platform"
	"satld/internal/model/refusal"
	"satld/internal/model/taskopts"
)

// adaptModel expresses what stack files lack in what they have: labels, networks and aliases.
func (p *Project) adaptModel() error {
	p.labelAnnotations()
	p.spanNodes()
	p.reserveAddresses()
	for _, name := range p.model.ServiceNames() {
		s := p.model.Services[name]
		if s.Labels == nil {
			s.Labels = types.Labels{}
		}
		addNames(&s)
		p.setNetworkMode(&s)
		p.inheritProbe(&s)
		if err := cmp.Or(p.labelOptions(&s), labelPlatform(&s)); err != nil {
			return inService(name, err)
		}
		if s.Entrypoint != nil && len(s.Entrypoint) == 0 {
			s.Entrypoint = types.ShellCommand{""} // which clears the image's
		}
		p.model.Services[name] = s
	}
	return nil
}

// labelOptions stores the keys that are options of `docker run` in their label. The daemon checks them.
func (p *Project) labelOptions(s *types.ServiceConfig) error {
	o := taskopts.Options{
		Cgroup:            container.CgroupnsMode(s.Cgroup),
		CgroupParent:      s.CgroupParent,
		CPUPeriod:         s.CPUPeriod,
		CPUQuota:          s.CPUQuota,
		CPUSet:            s.CPUSet,
		CPUShares:         s.CPUShares,
		DeviceCgroupRules: s.DeviceCgroupRules,
		Domainname:        s.DomainName,
		IPC:               container.IpcMode(ofContainer(s.Ipc)),
		MemorySwap:        int64(s.MemSwapLimit),
		NetworkMode:       container.NetworkMode(s.NetworkMode),
		PID:               container.PidMode(ofContainer(s.Pid)),
		Privileged:        s.Privileged,
		ShmSize:           int64(s.ShmSize),
		UserNS:            container.UsernsMode(s.UserNSMode),
		UTS:               container.UTSMode(s.Uts),
	}
	if s.MemSwappiness != 0 {
		o.MemorySwappiness = new(int64(s.MemSwappiness))
	}
	if s.OomKillDisable {
		o.OOMKillDisable = new(true)
	}
	for _, d := range s.Devices {
		o.Devices = append(o.Devices, container.DeviceMapping{PathOnHost: d.Source, PathInContainer: cmp.Or(d.Target, d.Source), CgroupPermissions: cmp.Or(d.Permissions, "rwm")})
	}
	for _, link := range slices.Concat(s.Links, s.ExternalLinks) {
		if name, alias, ok := strings.Cut(link, ":"); ok && alias != name { // the name itself resolves anyway
			o.Links = append(o.Links, link)
		}
	}
	o.Tmpfs = slices.DeleteFunc(slices.Clone(s.Tmpfs), fitsMount)
	s.Tmpfs = slices.DeleteFunc(s.Tmpfs, func(item string) bool { return !fitsMount(item) })
	for _, option := range s.SecurityOpt {
		option, err := withProfile(option, p.model.WorkingDir)
		if err != nil {
			return at("security_opt").Errorf("%w", err)
		}
		o.SecurityOpt = append(o.SecurityOpt, option)
	}
	return addOptions(s.Labels, o)
}

// addOptions sets the label, unless the file has it already, like the output of `compose config`.
func addOptions(labels types.Labels, o taskopts.Options) error {
	own, set := labels[taskopts.Label]
	o.Put(labels)
	if !set {
		return nil
	}
	if labels[taskopts.Label] != "" {
		return refusal.Refusal{Key: "labels", Value: taskopts.Label}.Errorf("%s cannot be combined with the keys that it stands for", taskopts.Label)
	}
	labels[taskopts.Label] = own
	return nil
}

// ofContainer turns the mode service:NAME of a namespace into one that the daemon knows.
func ofContainer(mode string) string {
	return strings.Replace(mode, types.ServicePrefix, types.ContainerPrefix, 1)
}

// withProfile replaces the name of a seccomp profile by the file's content, as Docker's clients do.
func withProfile(option, dir string) (string, error) {
	name, found := strings.CutPrefix(option, "seccomp=")
	if !found {
		name, found = strings.CutPrefix(option, "seccomp:")
	}
	if !found || name == "unconfined" || name == "builtin" {
		return option, nil
	}
	if !filepath.IsAbs(name) {
		name = filepath.Join(dir, name)
	}
	text, err := readFile(name, nil)
	if err != nil {
		return "", err
	}
	var profile bytes.Buffer
	if err := json.Compact(&profile, text); err != nil {
		return "", fmt.Errorf("%s: %w", name, err)
	}
	return "seccomp=" + profile.String(), nil
}

// labelPlatform sets the label that selects a service's image and its nodes. Each node picks the variant.
func labelPlatform(s *types.ServiceConfig) error {
	if !strings.Contains(s.Platform, "/") { // dropUnused warns about it
		return nil
	}
	parsed, err := platforms.Parse(s.Platform)
	if err != nil {
		return at("platform").Errorf("%w", err)
	}
	s.Labels[platform.ImageLabel] = cmp.Or(s.Labels[platform.ImageLabel], parsed.OS+"/"+parsed.Architecture)
	return nil
}
