// SPDX-License-Identifier: BSD-2-Clause

package dns

import (
	"net/netip"
	"os"
	"sync"
	"time"

	"satld/internal/host/resolvconf"
)

const (
	// rereadEvery is the least time between two checks of resolv.conf for changes.
	rereadEvery = time.Second
	// maxUpstreams is more than the three that the C library uses.
	maxUpstreams = 6
)

// upstreams is the list of the host's resolvers.
type upstreams struct {
	path  string                    // resolv.conf
	fixed []netip.AddrPort          // used instead of path if set
	own   func(netip.AddrPort) bool // reports whether an address is our own, which is skipped

	mu      sync.Mutex
	checked time.Time       // when path was last checked for changes
	seen    os.FileInfo     // of path when it was read
	read    resolvconf.File // from path
}

func (u *upstreams) list(now time.Time) []netip.AddrPort {
	list := u.fixed
	if list == nil {
		list = u.current(now).Servers
	}
	var out []netip.AddrPort
	for _, a := range list {
		if !u.own(a) && len(out) < maxUpstreams {
			out = append(out, a)
		}
	}
	return out
}

// current returns the content of path, and reads it again if it has changed.
func (u *upstreams) current(now time.Time) resolvconf.File {
	u.mu.Lock()
	defer u.mu.Unlock()
	if !u.checked.IsZero() && now.Sub(u.checked) < rereadEvery {
		return u.read
	}
	u.checked = now
	info, err := os.Stat(u.path)
	if err != nil {
		u.seen, u.read = nil, resolvconf.File{}
		return u.read
	}
	if u.seen != nil && os.SameFile(u.seen, info) && u.seen.ModTime().Equal(info.ModTime()) && u.seen.Size() == info.Size() {
		return u.read
	}
	text, err := os.ReadFile(u.path)
	if err != nil {
		return u.read // keep the old list and retry in a second
	}
	u.seen, u.read = info, resolvconf.Parse(text)
	return u.read
}
