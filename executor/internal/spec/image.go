// SPDX-License-Identifier: BSD-2-Clause

package spec

import (
	"cmp"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/docker/docker/api/types/strslice"

	"satld/executor/internal/record"
	"satld/healthcheck"
	"satld/image"
	"satld/internal/util/fault"
)

// FillFrom fills in what the container's configuration does not set from the image: command,
// environment, working directory, user, stop signal, volumes and labels. It ignores the image's
// HEALTHCHECK, which has rules of its own: see InheritHealthcheck.
func FillFrom(r *record.Record, img image.Image) error {
	r.ImageID, r.OS = img.ID, img.Config.OS
	c, from := r.Config, img.Config.Config
	if len(c.Entrypoint) == 0 {
		if len(c.Cmd) == 0 {
			c.Cmd = slices.Clone(strslice.StrSlice(from.Cmd))
		}
		c.Entrypoint = slices.Clone(strslice.StrSlice(from.Entrypoint))
	} else if len(c.Entrypoint) == 1 && c.Entrypoint[0] == "" {
		c.Entrypoint = nil // `run --entrypoint ""` clears that of the image
	}
	r.Args = append(slices.Clone([]string(c.Entrypoint)), c.Cmd...)
	if len(r.Args) == 0 {
		return fault.Invalid("no command specified, and image %s has no default one", r.Image)
	}
	r.OwnCommand = !slices.Equal(r.Args, slices.Concat(from.Entrypoint, from.Cmd))
	c.Env = mergeEnv(from.Env, c.Env)
	c.WorkingDir = cmp.Or(c.WorkingDir, from.WorkingDir)
	c.User = cmp.Or(c.User, from.User)
	c.StopSignal = cmp.Or(c.StopSignal, from.StopSignal)
	if r.TaskID != "" { // its service may get a route while it runs
		r.Routing.ImagePort = record.OnlyExposedPort(from.ExposedPorts)
	}
	c.Volumes = mergeVolumes(c.Volumes, from.Volumes)
	labels := make(map[string]string)
	for name, value := range from.Labels {
		// Like its HEALTHCHECK, an image's settings for health and jails are ignored.
		if !strings.HasPrefix(name, "satl.") {
			labels[name] = value
		}
	}
	maps.Copy(labels, c.Labels)
	c.Labels = labels
	return nil
}

// mergeVolumes adds the volumes of an image to those of a container. A relative path in an
// image is meant from the root.
func mergeVolumes(own, image map[string]struct{}) map[string]struct{} {
	if len(image) == 0 {
		return own
	}
	all := make(map[string]struct{})
	for target := range image {
		all[path.Join("/", target)] = struct{}{}
	}
	maps.Copy(all, own)
	return all
}

// DefaultPath is the PATH of a container if neither image nor spec sets it.
const DefaultPath = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

// mergeEnv adds the environment of a spec to that of an image. As in Docker, a name without "="
// removes the variable: inspect shows it, and setVariables leaves it out.
func mergeEnv(base, over []string) []string {
	out := []string{}
	for _, kv := range slices.Concat(base, over) {
		name, _, _ := strings.Cut(kv, "=")
		at := slices.IndexFunc(out, func(have string) bool { return have == name || strings.HasPrefix(have, name+"=") })
		if at >= 0 {
			out[at] = kv
		} else {
			out = append(out, kv)
		}
	}
	if !HasEnv(out, "PATH") {
		out = append([]string{"PATH=" + DefaultPath}, out...)
	}
	return out
}

// setVariables returns the variables of env that have a value, which may be empty.
func setVariables(env []string) []string {
	return slices.DeleteFunc(slices.Clone(env), func(kv string) bool { return !strings.Contains(kv, "=") })
}

// SetHealthcheck completes the healthcheck of a container of `run` from its image, and checks it. It
// returns warnings. Rules: docs/reference/health/containers.md.
func SetHealthcheck(r *record.Record, img image.Image) (warnings []string, err error) {
	ports, err := RequestedPorts(r.Config, r.HostConfig)
	if err != nil {
		return nil, err
	}
	if len(ports) > 0 {
		r.ProbePort = ports[0].Target
	}
	p, err := r.InheritHealthcheck(img)
	if err != nil {
		return nil, err
	}
	if policy := r.Policy(); p.Probed && p.Settings.Action == healthcheck.Replace && policy.IsNone() {
		return nil, fault.Invalid("label satl.health.action=replace needs a restart policy, such as --restart always, which starts the container again")
	}
	return p.Warnings, nil
}
