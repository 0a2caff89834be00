// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/containerd/errdefs"
)

// maxIfName is the maximum length of an interface's name on Linux and FreeBSD.
const maxIfName = 15

// mark identifies this daemon's interfaces and namespaces. It is a hash of the
// state directory, which no two daemons share.
type mark string

func markOf(stateDir string) mark {
	if real, err := filepath.EvalSymlinks(stateDir); err == nil {
		stateDir = real
	}
	return mark(hash(8, stateDir))
}

// label returns the text that marks an interface. For kind see ownedLink.
func (m mark) label(kind, id string) string { return "satl:" + string(m) + ":" + kind + ":" + id }

// parse parses a label. ok is false if it is not ours.
func (m mark) parse(label string) (kind, id string, ok bool) {
	rest, ok := strings.CutPrefix(label, "satl:"+string(m)+":")
	if !ok {
		return "", "", false
	}
	kind, id, ok = strings.Cut(rest, ":")
	return kind, id, ok && id != ""
}

// nsPrefix returns the start of our network namespaces' names. The container's ID
// follows.
func (m mark) nsPrefix() string { return "satl-" + string(m) + "-" }

// veth returns the name of the host's end of a container's link.
func (m mark) veth(containerID, inside string) string {
	return "sv" + hash(12, string(m), containerID, inside)
}

// inner returns the name of the container's end of a link on FreeBSD. It is
// unique on the host, to which the end returns when its jail ends.
func (m mark) inner(containerID, inside string) string {
	return "se" + strings.TrimPrefix(m.veth(containerID, inside), "sv")
}

// unit returns the number under which an interface is created before it gets its
// name. It avoids low numbers, which the system assigns. attempt is above 0 after
// a collision.
func (m mark) unit(u unfinished, attempt int) int {
	const first, last = 1000, 32767 // the range of if_clone(9)
	v, _ := strconv.ParseUint(hash(8, string(m), u.For, u.As, strconv.Itoa(attempt)), 16, 32)
	return first + int(v%(last-first))
}

// group returns the interface group of everything that has the mark. It ends in
// a letter because the name of a group must not end in a digit (ifconfig(8)).
func (m mark) group() string { return "satl" + string(m) + "g" }

// PortGroup returns the interface group of a bridge's ports on FreeBSD. A frame that is addressed
// to a port arrives there instead of on the bridge, so a packet filter must match both.
func PortGroup(bridge string) string { return "sp" + hash(12, bridge) + "g" }

// bridgePrefix begins the names of all bridges but the default network's.
const bridgePrefix = "sb"

// bridge returns the name of a network's bridge. attempt is above 0 after a
// collision.
func (m mark) bridge(networkID string, attempt int) string {
	return bridgePrefix + hash(10, string(m), networkID, fmt.Sprint(attempt))
}

// tunnel returns the name of the link that connects a network to other nodes.
func (m mark) tunnel(networkID string) string { return "sx" + hash(10, string(m), networkID, "vxlan") }

// linkGroup returns the mark as the number of a link group on Linux.
func (m mark) linkGroup() uint32 {
	v, _ := strconv.ParseUint(string(m), 16, 32)
	return uint32(v)
}

func hash(n int, parts ...string) string {
	sum := sha256.Sum256([]byte(strings.Join(parts, "\x00")))
	return hex.EncodeToString(sum[:])[:n]
}

// checkID returns an error for IDs that cannot be part of a file name or label.
func checkID(what, id string) error {
	if id == "" || len(id) > 128 || id[0] == '.' || id[0] == '-' {
		return fmt.Errorf("%s ID %q: %w", what, id, errdefs.ErrInvalidArgument)
	}
	for _, c := range []byte(id) {
		ok := c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9' || c == '_' || c == '-' || c == '.'
		if !ok {
			return fmt.Errorf("%s ID %q: only letters, digits, '_', '-' and '.': %w", what, id, errdefs.ErrInvalidArgument)
		}
	}
	return nil
}

// checkIfName returns an error for bridge names that the kernel would refuse or
// that would need quoting in packet filter rules.
func checkIfName(name string) error {
	if name == "" || len(name) > maxIfName {
		return fmt.Errorf("network name %q: must have 1 to %d characters, because it is also the bridge's name: %w", name, maxIfName, errdefs.ErrInvalidArgument)
	}
	if err := checkID("network", name); err != nil {
		return fmt.Errorf("network name %q: only letters, digits, '_', '-' and '.': %w", name, errdefs.ErrInvalidArgument)
	}
	return nil
}
