// SPDX-License-Identifier: BSD-2-Clause

package swarmspec

import (
	"net/netip"
	"slices"
	"strconv"

	"github.com/moby/swarmkit/v2/api"
)

const (
	overlayDriver = "overlay"
	// VNIOption is Docker's option for the VXLAN number of an overlay network.
	VNIOption = "com.docker.network.driver.overlay.vxlanid_list"
	// encryptedVNIOption has the VXLAN number of an encrypted network. Versions of satld that do not
	// encrypt do not find it, so they do not join the network.
	encryptedVNIOption = "satl.encrypted.vxlanid"
	// EncryptedOption is Docker's option to encrypt an overlay network, whatever its value is.
	EncryptedOption = "encrypted"
	// MTUOption is Docker's option for the MTU of a bridge network, or of the path below an overlay network.
	MTUOption = "com.docker.network.driver.mtu"
)

// IsOverlay reports whether a network spans all nodes.
func IsOverlay(n *api.Network) bool {
	return n.Spec.Ingress || n.Spec.DriverConfig != nil && n.Spec.DriverConfig.Name == overlayDriver
}

// IsEncrypted reports whether the traffic of a network between nodes is encrypted.
func IsEncrypted(n *api.Network) bool {
	if n.Spec.DriverConfig == nil || !IsOverlay(n) {
		return false
	}
	_, ok := n.Spec.DriverConfig.Options[EncryptedOption]
	return ok
}

// MTUOf returns the value of a network's MTUOption, which was checked at its creation, or 0.
func MTUOf(n *api.Network) int {
	if n.Spec.DriverConfig == nil {
		return 0
	}
	mtu, _ := strconv.Atoi(n.Spec.DriverConfig.Options[MTUOption])
	return mtu
}

// vniOption returns the option with the VXLAN number of an overlay network.
func vniOption(n *api.Network) string {
	if IsEncrypted(n) {
		return encryptedVNIOption
	}
	return VNIOption
}

// SetVNI sets the VXLAN number of an overlay network.
func SetVNI(n *api.Network, vni uint32) {
	n.DriverState = &api.Driver{Name: overlayDriver, Options: map[string]string{vniOption(n): strconv.FormatUint(uint64(vni), 10)}}
}

// OverlayOf returns a network's subnet and VXLAN number. ok is false if it is not an overlay,
// or not allocated yet.
func OverlayOf(n *api.Network) (subnet netip.Prefix, vni uint32, ok bool) {
	if !IsOverlay(n) || n.DriverState == nil || n.IPAM == nil || len(n.IPAM.Configs) == 0 {
		return netip.Prefix{}, 0, false
	}
	id, err := strconv.ParseUint(n.DriverState.Options[vniOption(n)], 10, 24)
	if err != nil {
		return netip.Prefix{}, 0, false
	}
	subnet, err = netip.ParsePrefix(n.IPAM.Configs[0].Subnet)
	return subnet.Masked(), uint32(id), err == nil
}

// SubnetsOf returns the IPv4 and the IPv6 subnet in a network's settings, which may be nil.
// A missing one is invalid.
func SubnetsOf(ipam *api.IPAMOptions) (v4, v6 netip.Prefix) {
	if ipam == nil {
		return v4, v6
	}
	for _, c := range ipam.Configs {
		if p, err := netip.ParsePrefix(c.Subnet); err == nil && p.Addr().Is4() {
			v4 = p.Masked()
		} else if err == nil {
			v6 = p.Masked()
		}
	}
	return v4, v6
}

// AttachmentAddr returns the address of an attachment, and whether it has one yet.
func AttachmentAddr(at *api.NetworkAttachment) (netip.Prefix, bool) {
	if len(at.Addresses) == 0 {
		return netip.Prefix{}, false
	}
	p, err := netip.ParsePrefix(at.Addresses[0])
	return p, err == nil
}

// Publishes reports whether the endpoint of a service or a task, which may be nil, has a port
// that is published in a mode.
func Publishes(e *api.Endpoint, mode api.PortConfig_PublishMode) bool {
	return e != nil && slices.ContainsFunc(e.Ports, func(p *api.PortConfig) bool { return p.PublishMode == mode })
}

// InOverlay reports whether a task is in a network that spans all nodes.
func InOverlay(t *api.Task) bool {
	return slices.ContainsFunc(t.Networks, func(at *api.NetworkAttachment) bool { return at.Network != nil && IsOverlay(at.Network) })
}
