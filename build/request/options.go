// SPDX-License-Identifier: BSD-2-Clause

package request

import (
	"encoding/csv"
	"strconv"
	"strings"

	"github.com/docker/go-units"

	"satld/internal/model/credentials"
	"satld/internal/model/resources"
)

// Options are those of a build.
type Options struct {
	Remote     string // URL of the context; "" means an archive
	Dockerfile string // its path in the context; "" is Dockerfile
	Target     string
	Platform   string
	Tags       []string
	Args       map[string]*string // nil: the value that the Dockerfile has
	Labels     map[string]string
	CacheFrom  []string
	NoCache    bool
	Pull       bool // newer base images
	// Auth returns the client's credentials for a registry's host.
	Auth func(host string) credentials.Registry

	Network      string // host, none, the ID of a bridge network, or "" for the node's own
	ExtraHosts   []string
	ShmSize      int64
	Ulimits      []*units.Ulimit
	CgroupParent string
	Limits       resources.Limits // of each step
}

// Entitlements returns what the build must be allowed to do.
func (o Options) Entitlements() []string {
	if o.Network == "host" {
		return []string{"network.host"}
	}
	return nil
}

// InlineCache reports whether the image gets the cache records of its build, for --cache-from. Docker has
// no other option for it.
func (o Options) InlineCache() bool {
	value := o.Args["BUILDKIT_INLINE_CACHE"]
	if value == nil {
		return false
	}
	wanted, err := strconv.ParseBool(*value)
	return wanted && err == nil
}

// Attrs returns the options for the Dockerfile frontend.
func (o Options) Attrs() (map[string]string, error) {
	attrs := map[string]string{"image-resolve-mode": "local"}
	if o.Pull {
		attrs["image-resolve-mode"] = "pull"
	}
	if o.NoCache {
		attrs["no-cache"] = ""
	}
	hosts := make([]string, len(o.ExtraHosts))
	for i, h := range o.ExtraHosts {
		hosts[i] = strings.Replace(h, ":", "=", 1)
	}
	limits := make([]string, len(o.Ulimits))
	for i, u := range o.Ulimits {
		limits[i] = u.String()
	}
	mode, bridge := o.Network, ""
	if mode != "host" && mode != "none" {
		mode, bridge = "", o.Network
	}
	parent, err := Cgroup{o.CgroupParent, o.Limits, bridge}.encode()
	if err != nil {
		return nil, err
	}
	if o.ShmSize > 0 {
		attrs["shm-size"] = strconv.FormatInt(o.ShmSize, 10)
	}
	for name, value := range map[string]string{
		"context": o.Remote, "filename": o.Dockerfile, "target": o.Target, "platform": o.Platform, "cache-from": strings.Join(o.CacheFrom, ","),
		"force-network-mode": mode, "add-hosts": commaSeparated(hosts), "ulimit": commaSeparated(limits), "cgroup-parent": parent,
	} {
		if value != "" {
			attrs[name] = value
		}
	}
	for name, value := range o.Args {
		if value != nil {
			attrs["build-arg:"+name] = *value
		}
	}
	for name, value := range o.Labels {
		attrs["label:"+name] = value
	}
	return attrs, nil
}

func commaSeparated(fields []string) string {
	var b strings.Builder
	w := csv.NewWriter(&b)
	_ = w.Write(fields) // to memory
	w.Flush()
	return strings.TrimSuffix(b.String(), "\n")
}
