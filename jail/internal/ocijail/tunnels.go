// SPDX-License-Identifier: BSD-2-Clause

package ocijail

import (
	"context"
	"fmt"
	"path"
	"regexp"
	"slices"
	"time"

	"satld/internal/util/loop"
	"satld/jail/internal/oci"
)

var tunnelDevice = regexp.MustCompile(`^/dev/(tun|tap)[0-9]+$`)

// tunnelWait is how long a start waits for a dying jail, such as its previous run, to release a tunnel.
const tunnelWait = 30 * time.Second

// tunnelsOf returns the names of the tun(4) and tap(4) devices that belong in a jail's own network stack.
func tunnelsOf(spec oci.Spec) (names []string) {
	if spec.HostNetwork {
		return nil
	}
	for _, d := range spec.Devices {
		device := path.Clean(d.Host)
		if name := path.Base(device); tunnelDevice.MatchString(device) && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

// createTunnels creates a jail's tunnels, which the kernel destroys with the jail. The jail could create
// one by opening it, but that device would hold the jail's credentials, and keep it dying forever.
func (h *freebsdHost) createTunnels(ctx context.Context, spec oci.Spec) error {
	for _, name := range tunnelsOf(spec) {
		if err := h.createTunnel(ctx, spec.ID, name); err != nil {
			return fmt.Errorf("create device /dev/%s, whose number the host and other jails must not use: %w", name, err)
		}
	}
	return nil
}

func (h *freebsdHost) createTunnel(ctx context.Context, jail, name string) error {
	waiting, cancel := context.WithTimeout(ctx, tunnelWait)
	defer cancel()
	var refusal error
	// The kernel destroys a jail's interfaces shortly after it has stopped listing the jail.
	const attemptsWithoutDying = 3
	attempts := 0
	for range loop.Attempts(waiting, 250*time.Millisecond, time.Second) {
		if _, refusal = h.tool(ctx, "ifconfig", "-j", jail, name, "create"); refusal == nil {
			return nil
		}
		dying, err := h.hasDying(ctx)
		if err != nil {
			return fmt.Errorf("%w; look for dying jails: %w", refusal, err)
		}
		if !dying {
			attempts++
		}
		if attempts == attemptsWithoutDying {
			break
		}
	}
	return refusal
}
