// SPDX-License-Identifier: BSD-2-Clause

// Package taskopts carries options of `docker run` that a service's spec lacks to the containers of its tasks. They
// travel in one container label, so Docker's clients keep them, and a change replaces the tasks.
//
// Rules: docs/reference/compose-keys.md.
package taskopts

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"reflect"
	"strings"

	"github.com/docker/docker/api/types/container"
)

// Label is the container label with the Options, as JSON. Nodes that know it have an engine label of the same name.
const Label = "satl.options"

// Options are named in JSON as in a Compose file. Their values are those of container.HostConfig.
type Options struct {
	Cgroup            container.CgroupnsMode    `json:"cgroup,omitempty"`
	CgroupParent      string                    `json:"cgroup_parent,omitempty"`
	CPUPeriod         int64                     `json:"cpu_period,omitempty"`
	CPUQuota          int64                     `json:"cpu_quota,omitempty"`
	CPUSet            string                    `json:"cpuset,omitempty"`
	CPUShares         int64                     `json:"cpu_shares,omitempty"`
	DeviceCgroupRules []string                  `json:"device_cgroup_rules,omitempty"`
	Devices           []container.DeviceMapping `json:"devices,omitempty"`
	Domainname        string                    `json:"domainname,omitempty"`
	IPC               container.IpcMode         `json:"ipc,omitempty"`
	Links             []string                  `json:"links,omitempty"` // NAME:ALIAS, for any name in DNS
	MemorySwap        int64                     `json:"memswap_limit,omitempty"`
	MemorySwappiness  *int64                    `json:"mem_swappiness,omitempty"`
	NetworkMode       container.NetworkMode     `json:"network_mode,omitempty"` // only none: a spec can name the host's network
	OOMKillDisable    *bool                     `json:"oom_kill_disable,omitempty"`
	PID               container.PidMode         `json:"pid,omitempty"`
	Privileged        bool                      `json:"privileged,omitempty"`
	SecurityOpt       []string                  `json:"security_opt,omitempty"`
	ShmSize           int64                     `json:"shm_size,omitempty"`
	Tmpfs             []string                  `json:"tmpfs,omitempty"` // PATH:OPTIONS
	UserNS            container.UsernsMode      `json:"userns_mode,omitempty"`
	UTS               container.UTSMode         `json:"uts,omitempty"`
}

// Of returns the options in the container labels of a service.
func Of(labels map[string]string) (o Options, err error) {
	text, set := labels[Label]
	if !set {
		return o, nil
	}
	in := json.NewDecoder(strings.NewReader(text))
	in.DisallowUnknownFields()
	if err := in.Decode(&o); err != nil {
		return Options{}, fmt.Errorf("label %s must be a JSON object with known options: %w", Label, err)
	}
	if _, err := in.Token(); !errors.Is(err, io.EOF) {
		return Options{}, fmt.Errorf("label %s has text after its JSON object", Label)
	}
	return o, nil
}

// Put stores the options in container labels. Without options, there is no label.
func (o Options) Put(labels map[string]string) {
	text, _ := json.Marshal(o) // its types cannot fail
	if string(text) == "{}" {
		delete(labels, Label)
		return
	}
	labels[Label] = string(text)
}

// Apply adds the options to those that a container has from its service's spec. Links and NetworkMode concern its
// endpoints, and are left to the caller.
func (o Options) Apply(c *container.Config, h *container.HostConfig) {
	c.Domainname = o.Domainname
	h.CgroupnsMode, h.CgroupParent = o.Cgroup, o.CgroupParent
	h.CPUPeriod, h.CPUQuota = o.CPUPeriod, o.CPUQuota
	h.CpusetCpus, h.CPUShares = o.CPUSet, o.CPUShares
	h.Devices, h.DeviceCgroupRules = o.Devices, o.DeviceCgroupRules
	h.IpcMode, h.PidMode = o.IPC, o.PID
	h.UsernsMode, h.UTSMode = o.UserNS, o.UTS
	h.MemorySwappiness, h.OomKillDisable = o.MemorySwappiness, o.OOMKillDisable
	h.Privileged = o.Privileged
	h.SecurityOpt = append(h.SecurityOpt, o.SecurityOpt...)
	h.ShmSize = o.ShmSize
	if o.MemorySwap != 0 {
		h.MemorySwap = o.MemorySwap
	}
	if len(o.Tmpfs) > 0 {
		h.Tmpfs = make(map[string]string)
	}
	for _, item := range o.Tmpfs {
		target, options, _ := strings.Cut(item, ":")
		h.Tmpfs[target] = options
	}
}

// Keys returns the names of all options.
func Keys() (keys []string) {
	for _, f := range reflect.VisibleFields(reflect.TypeFor[Options]()) {
		keys = append(keys, strings.TrimSuffix(f.Tag.Get("json"), ",omitempty"))
	}
	return keys
}

// Filter returns the options that keep accepts. It gets each one that is set alone, and each item of a list.
func (o Options) Filter(keep func(key string, one Options) bool) (kept Options) {
	for i, key := range Keys() {
		keeps := func(value reflect.Value) bool {
			var one Options
			reflect.ValueOf(&one).Elem().Field(i).Set(value)
			return keep(key, one)
		}
		from, to := reflect.ValueOf(o).Field(i), reflect.ValueOf(&kept).Elem().Field(i)
		if from.Kind() != reflect.Slice {
			if !from.IsZero() && keeps(from) {
				to.Set(from)
			}
			continue
		}
		for j := range from.Len() {
			if item := from.Slice(j, j+1); keeps(item) {
				to.Set(reflect.AppendSlice(to, item))
			}
		}
	}
	return kept
}
