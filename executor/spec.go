// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"cmp"

	"satld/executor/internal/files"
	"satld/executor/internal/spec"
	"satld/jail"
)

// specWriter writes the spec and the files that the runtime needs for a container.
type specWriter struct {
	dir          string
	hostname     string // of this node
	networks     Networks
	networkSetup *networkSetup
	socket       files.APISocket
	dns          files.DNS
}

// runtimeSpec returns the container's spec for the runtime. It also writes the files that
// every container gets, such as /etc/hosts.
func (w *specWriter) runtimeSpec(r Record, root, netns string) (jail.Spec, error) {
	s := spec.Jail(r, root, netns)
	s.GetsResolver = w.dns.Serves(r)
	links, err := w.networkSetup.linkEnv(r)
	if err != nil {
		return s, err
	}
	s.Env = append(links, s.Env...)
	at := w.networks.Attachments(r.RuntimeID())
	if len(at) > 0 {
		s.Address = at[0].Addr.Addr()
	}
	if err := spec.SetLog(&s, r, w.hostname); err != nil {
		return s, err
	}
	owner, err := w.networkSetup.networkOwner(r)
	of := r.ID
	if owner != nil { // its files change when it is connected to other networks
		of = owner.id
	} else if err == nil {
		err = files.Write(w.dir, w.dns, r, at)
	}
	if err != nil {
		return s, err
	}
	s.Mounts = append(files.Mounts(w.dir, r, of), spec.Mounts(r)...)
	return w.socket.Share(s)
}

// setHostname gives a container in the host's network or UTS namespace the host's name, as Docker
// does, unless it has one of its own. Other tasks of a replica are named after that, because their data may be stored under
// that name. Without unnamed volumes, only the first replica of a Compose service is.
func (w *specWriter) setHostname(r *Record) {
	if (r.Host || r.HostConfig.UTSMode.IsHost()) && r.Config.Hostname == "" {
		r.Config.Hostname = w.hostname
	}
	if r.Replica.NamesHost() || mayClaim(*r) {
		r.Config.Hostname = cmp.Or(r.Config.Hostname, string(r.Replica))
	}
}
