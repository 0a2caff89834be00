// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"satld/executor/internal/spec"
	"satld/jail"
)

// specWriter writes the spec and the files that the runtime needs for a container.
type specWriter struct {
	dir          string
	hostname     string // of this node
	networks     Networks
	networkSetup *networkSetup
	socket       apiSocket
	dns          containerDNS
}

// runtimeSpec returns the container's spec for the runtime. It also writes the files that
// every container gets, such as /etc/hosts.
func (w *specWriter) runtimeSpec(r Record, root, netns string) (jail.Spec, error) {
	s := spec.Jail(r, root, netns)
	s.GetsResolver = w.dns.serves(r)
	links, err := w.networkSetup.linkEnv(r)
	if err != nil {
		return s, err
	}
	s.Env = append(links, s.Env...)
	for _, a := range w.networks.Attachments(r.RuntimeID()) {
		s.Address = a.Addr.Addr()
		break
	}
	if err := spec.SetLog(&s, r, w.hostname); err != nil {
		return s, err
	}
	files, err := w.writeFiles(r)
	if err != nil {
		return s, err
	}
	s.Mounts = append(files, spec.Mounts(r)...)
	return w.socket.share(s)
}
