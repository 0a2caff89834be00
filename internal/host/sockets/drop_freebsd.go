// SPDX-License-Identifier: BSD-2-Clause

package sockets

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"

	"github.com/moby/sys/reexec"
	"golang.org/x/sys/unix"

	"satld/internal/host/bsdsys"
	"satld/internal/host/priority"
)

// dropName is the name under which this program resets connections in a jail, which a process cannot leave again. The
// jail need not have tcpdrop(8).
const dropName = "drop"

// dropOrder is the input of that process.
type dropOrder struct {
	Jail  int
	Conns []Conn
}

func init() {
	reexec.Register(dropName, func() {
		if err := dropMain(); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
	})
}

func dropMain() error {
	var o dropOrder
	if err := json.NewDecoder(os.Stdin).Decode(&o); err != nil {
		return err
	}
	if err := bsdsys.EnterJail(o.Jail); err != nil {
		return err
	}
	for _, c := range o.Conns {
		if err := bsdsys.DropConnection(c.Local, c.Remote); err != nil && !errors.Is(err, unix.ESRCH) {
			return err
		}
	}
	return nil
}

// DropInJail resets connections of a sample of a jail, unless they have ended since. The program must call reexec.Init.
func DropInJail(ctx context.Context, jail string, conns []Conn) error {
	jid, err := bsdsys.JailID(jail)
	if err != nil {
		return fmt.Errorf("find jail %s: %w", jail, err)
	}
	input, err := json.Marshal(dropOrder{jid, conns})
	if err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, reexec.Self())
	// The jail can see the process, so it inherits no environment.
	cmd.Args, cmd.Stdin, cmd.Env = []string{dropName}, bytes.NewReader(input), []string{"GOGC=off", "GOMAXPROCS=1"}
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	if err := priority.RunTool(ctx, cmd); err != nil {
		return fmt.Errorf("reset connections of jail %s: %w: %s", jail, err, bytes.TrimSpace(stderr.Bytes()))
	}
	return nil
}

// jailPorts reads the open files of a jail's processes: the kernel lists sockets only to those inside.
type jailPorts struct {
	jid     int
	servers []int // for each port, a process that listened on it at the last search
}

// PortsOfJail returns the Ports of a jail.
func PortsOfJail(jail string) (Ports, error) {
	jid, err := bsdsys.JailID(jail)
	if err != nil {
		return nil, fmt.Errorf("find jail %s: %w", jail, err)
	}
	return &jailPorts{jid: jid}, nil
}

func (j *jailPorts) Listening(expected []uint16) ([]uint16, error) {
	if ports, err := j.search(j.servers); err != nil || hasAll(ports, expected) {
		return ports, err
	}
	all, err := bsdsys.Host.Processes(context.Background(), j.jid)
	if err != nil {
		return nil, err
	}
	return j.search(all)
}

// search returns the ports that some processes listen on.
func (j *jailPorts) search(pids []int) (ports []uint16, _ error) {
	j.servers = nil
	for _, pid := range pids {
		addrs, err := bsdsys.Listeners(pid)
		if err != nil && !errors.Is(err, unix.ESRCH) {
			return nil, err
		}
		for _, a := range addrs {
			if !a.Addr().IsLoopback() && !slices.Contains(ports, a.Port()) {
				ports, j.servers = append(ports, a.Port()), slices.Compact(append(j.servers, pid))
			}
		}
	}
	return ports, nil
}

func (*jailPorts) Close() error { return nil }

// CheckDrop returns nil: every kernel can reset connections.
func CheckDrop() error { return nil }
