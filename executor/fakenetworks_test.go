// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"errors"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"

	"github.com/containerd/errdefs"

	"satld/internal/host/sockets"
	"satld/network"
)

type fakeNetworks struct {
	Networks
	j *journal // nil: calls are not recorded

	mu       sync.Mutex
	overlays map[string]network.Network // overlay networks that this node joined
	places   map[string][]network.Place // requested places, by container
	used     string                     // an overlay network that has containers

	removedAtConflict bool // a network is gone as soon as another has overlapped it

	attachErr error
	sockets   func() (sockets.Sample, error) // nil: there are none
	servers   func() []sockets.Server        // nil: they are not known
}

func (f *fakeNetworks) Servers(context.Context, string, bool) ([]sockets.Server, error) {
	if f.servers == nil {
		return nil, errors.ErrUnsupported
	}
	return f.servers(), nil
}

func (f *fakeNetworks) Sockets(context.Context, string) (sockets.Sample, error) {
	if f.sockets == nil {
		return sockets.Sample{}, nil
	}
	return f.sockets()
}

func (f *fakeNetworks) Drop(_ context.Context, _ string, conns []sockets.Conn) error {
	for _, c := range conns {
		f.j.add("drop %s", c.Remote)
	}
	return nil
}

func (f *fakeNetworks) Ports(string) (sockets.Ports, error) { return f, nil }
func (f *fakeNetworks) Close() error                        { return nil }

func (f *fakeNetworks) Listening([]uint16) (ports []uint16, err error) {
	s, err := f.Sockets(context.Background(), "")
	for _, l := range s.Listeners {
		ports = append(ports, l.Port())
	}
	return ports, err
}

// Get finds every network except for overlays that were not joined.
func (f *fakeNetworks) Get(id string) (network.Network, bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	n, joined := f.overlays[id]
	return n, joined || !strings.HasPrefix(id, "overlay")
}

func (f *fakeNetworks) Lease(_ context.Context, id string, _ []network.Place) ([]network.Attachment, error) {
	f.j.add("lease")
	return f.Attachments(id), nil
}
func (f *fakeNetworks) Attach(_ context.Context, id string, places []network.Place) (string, []network.Attachment, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.places == nil {
		f.places = map[string][]network.Place{}
	}
	if f.attachErr != nil {
		return "", nil, f.attachErr
	}
	f.places[id] = places
	f.j.add("attach %s", id)
	return "/run/netns/x", f.Attachments(id), nil
}
func (f *fakeNetworks) List() []network.Network {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Collect(maps.Values(f.overlays))
}

// Remove removes an overlay network without containers.
func (f *fakeNetworks) Remove(_ context.Context, id string) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if id == f.used {
		return errdefs.ErrConflict.WithMessage("network has containers")
	}
	delete(f.overlays, id)
	return nil
}

func (*fakeNetworks) Attachments(string) []network.Attachment {
	return []network.Attachment{{NetworkID: "n", Addr: netip.MustParsePrefix("10.0.0.2/24"), Gateway: netip.MustParseAddr("10.0.0.1")}}
}
func (f *fakeNetworks) Leave(_ context.Context, id, networkID string) error {
	f.j.add("leave %s %s", id, networkID)
	return nil
}
func (f *fakeNetworks) Detach(_ context.Context, id string) error {
	f.j.add("detach %s", id)
	return nil
}
func (*fakeNetworks) Sweep(context.Context, map[string]bool) error { return nil }
func (f *fakeNetworks) Ensure(_ context.Context, n network.Network) (network.Network, error) {
	if n.VNI != 0 {
		f.mu.Lock()
		defer f.mu.Unlock()
		for _, o := range f.overlays {
			if o.ID != n.ID && o.Subnet.Overlaps(n.Subnet) {
				if f.removedAtConflict {
					delete(f.overlays, o.ID)
				}
				return n, errdefs.ErrConflict.WithMessage("subnet overlaps that of " + o.ID)
			}
		}
		if f.overlays == nil {
			f.overlays = map[string]network.Network{}
		}
		f.overlays[n.ID] = n
	}
	return n, nil
}

func (*fakeNetworks) CheckPlaces(context.Context, []network.Place) error { return nil }
func (*fakeNetworks) Kept(string, network.Owner) netip.Addr              { return netip.Addr{} }
func (*fakeNetworks) CloseIdle(string)                                   {}
