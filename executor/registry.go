// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"

	cerrdefs "github.com/containerd/errdefs"
	"github.com/docker/docker/pkg/namesgenerator"

	"satld/executor/internal/spec"
	"satld/internal/host/platform"
	"satld/internal/util/fault"
	"satld/swarmspec"
	"satld/traffic/redirect"
)

// registry holds the containers of this node. Their names and published ports are unique.
type registry struct {
	mu         sync.Mutex
	containers map[string]*Container // by ID
}

func newRegistry() *registry { return &registry{containers: make(map[string]*Container)} }

// create adds a new container. It picks a random name if there is none, and returns an error
// if the name is in use.
func (reg *registry) create(c *Container) error {
	reg.mu.Lock()
	defer reg.mu.Unlock()
	name := c.record().Name
	if id, used := reg.named(name); used && name != "" {
		return fault.Conflict("Conflict. The container name %q is already in use by container %q. You have to remove (or rename) that container to be able to reuse that name", "/"+name, id)
	}
	for try := 0; name == ""; try++ {
		random := namesgenerator.GetRandomName(try)
		if _, used := reg.named(random); !used {
			name = random
		}
	}
	c.change(func(r *Record) { r.Name = name })
	reg.containers[c.id] = c
	return nil
}

// rename gives a container another name and returns the old one. It returns an error if the
// name is in use.
func (reg *registry) rename(c *Container, name string) (old string, err error) {
	reg.mu.Lock()
	defer reg.mu.Unlock()
	if id, used := reg.named(name); used && id != c.id {
		return "", fault.Conflict("Conflict. The container name %q is already in use by container %q", "/"+name, id)
	}
	c.change(func(r *Record) { old, r.Name = r.Name, name })
	return old, nil
}

// named returns the ID of the container with that name. The caller holds the lock.
func (reg *registry) named(name string) (id string, used bool) {
	for _, c := range reg.containers {
		if c.record().Name == name {
			return c.id, true
		}
	}
	return "", false
}

// reservePorts reserves the ports that a container of `run` publishes, and picks free ones
// where none are named. A start calls it; the end of the run frees the ports. It does nothing
// for tasks, whose ports the cluster allocates.
func (reg *registry) reservePorts(c *Container) error {
	reg.mu.Lock()
	defer reg.mu.Unlock()
	rec := c.record()
	if rec.TaskID != "" {
		return nil
	}
	wanted, err := spec.RequestedPorts(rec.Config, rec.HostConfig)
	if err != nil {
		return err
	}
	var taken []redirect.Port
	for _, other := range reg.containers {
		if other != c {
			taken = append(taken, other.record().ReservedPorts()...)
		}
	}
	ports, err := spec.AllocatePorts(wanted, taken, checkHostPort)
	if err != nil {
		// Docker's wording, which clients look for.
		return fmt.Errorf("driver failed programming external connectivity on endpoint %s: %w", rec.Name, err)
	}
	c.change(func(r *Record) { r.Ports = ports })
	return nil
}

// find returns the container with that ID, name, alias (web.1, shop-web-1, a container_name, or web if one task of it runs
// here), or unique prefix of the ID. As in Docker a name comes before a prefix: a service may be
// called "cafe". A task's ID finds nothing, or `docker inspect TASK` would show the container.
func (reg *registry) find(ref string) (*Container, error) {
	ref = strings.TrimPrefix(ref, "/")
	reg.mu.Lock()
	defer reg.mu.Unlock()
	if c, ok := reg.containers[ref]; ok {
		return c, nil
	}
	var byPrefix, bySlot, byService, byComposeName []*Container
	for _, c := range reg.containers {
		rec := c.record()
		switch {
		case rec.Name == ref:
			return c, nil
		case rec.TaskID != "" && rec.SlotName() == ref, ref != "" && string(rec.Replica) == ref: // programs inspect their host name
			bySlot = append(bySlot, c)
		case rec.TaskID != "" && rec.ServiceName == ref && rec.State.Live():
			byService = append(byService, c)
		case slices.Contains(rec.Compose().Names(), ref):
			byComposeName = append(byComposeName, c)
		case ref != "" && strings.HasPrefix(c.id, ref):
			byPrefix = append(byPrefix, c)
		}
	}
	switch {
	case len(bySlot) > 0:
		return newest(bySlot), nil
	case len(byService) == 1:
		return byService[0], nil
	case len(byComposeName) > 0:
		return ofOneService(ref, byComposeName)
	case len(byPrefix) == 1:
		return byPrefix[0], nil
	case len(byPrefix) > 1:
		return nil, fault.Invalid("multiple IDs found with provided prefix: %s", ref)
	case len(byService) > 1:
		return nil, severalTasks(ref, byService)
	}
	return nil, cerrdefs.ErrNotFound.WithMessage("No such container: " + ref)
}

// ofOneService returns the newest of the containers with a name of Docker Compose. Two projects that come from one file
// have the same container_name, and a guess could stop the wrong one.
func ofOneService(name string, named []*Container) (*Container, error) {
	found := newest(named)
	chosen := found.record()
	for _, c := range named {
		if other := c.record(); other.ServiceName != chosen.ServiceName && other.State.Live() == chosen.State.Live() {
			return nil, fault.Invalid("several services have the container name %s: name one of their tasks, such as %s or %s", name, chosen.SlotName(), other.SlotName())
		}
	}
	return found, nil
}

// severalTasks returns the error for a service's name that several containers have.
func severalTasks(service string, tasks []*Container) error {
	var names []string
	for _, c := range tasks {
		names = append(names, c.record().SlotName())
	}
	slices.Sort(names)
	if len(names) > 3 {
		names = append(names[:2], "...")
	}
	return cerrdefs.ErrNotFound.WithMessage(fmt.Sprintf("No such container: %s: it is a service with %d tasks on this node; use \"service logs %s\" for the output of all, or name one task: %s",
		service, len(tasks), service, strings.Join(names, ", ")))
}

// add adds a container whose name is known to be unique: that of a task, or one that an
// earlier daemon created.
func (reg *registry) add(c *Container) {
	reg.mu.Lock()
	defer reg.mu.Unlock()
	reg.containers[c.id] = c
}

// remove removes a container from the registry.
func (reg *registry) remove(c *Container) {
	reg.mu.Lock()
	defer reg.mu.Unlock()
	delete(reg.containers, c.id)
}

func (reg *registry) byID(id string) (*Container, bool) {
	reg.mu.Lock()
	defer reg.mu.Unlock()
	c, ok := reg.containers[id]
	return c, ok
}

func (reg *registry) all() []*Container {
	reg.mu.Lock()
	defer reg.mu.Unlock()
	return slices.AppendSeq(make([]*Container, 0, len(reg.containers)), maps.Values(reg.containers))
}

// newest returns the running container of a slot, or else the latest one.
func newest(list []*Container) *Container {
	best := list[0]
	for _, c := range list[1:] {
		a, b := c.record(), best.record()
		if live := a.State.Live(); live && !b.State.Live() || live == b.State.Live() && a.Created.After(b.Created) {
			best = c
		}
	}
	return best
}

// newContainerID returns the ID of a container of `run`.
func newContainerID() string {
	var raw [32]byte
	_, _ = rand.Read(raw[:]) // never fails
	return swarmspec.WithLetter(hex.EncodeToString(raw[:]))
}

// idOfTask returns the ID that a task's container has on this node, or will get.
func (reg *registry) idOfTask(taskID string) string {
	if c, ok := reg.byID(swarmspec.TaskHash(taskID)); ok {
		return c.id
	}
	return swarmspec.ContainerID(taskID)
}

// CheckHostPort returns an error if a process of this host listens on the port, or the host
// does not have the address (EADDRNOTAVAIL). It tries to listen there itself. An empty host
// means all addresses, including IPv6. It returns nil if it cannot test the port (no
// permission, sctp).
func CheckHostPort(proto, host string, port uint32) error {
	network := proto
	if strings.Contains(host, ":") {
		network += "6"
	} else if host != "" {
		network += "4"
	}
	addr := net.JoinHostPort(host, strconv.FormatUint(uint64(port), 10))
	var l io.Closer
	var err error
	switch proto {
	case "tcp":
		l, err = net.Listen(network, addr)
	case "udp":
		var lc net.ListenConfig
		if port == 53 && runtime.GOOS == "freebsd" {
			lc.Control = reuseAddr // our DNS on the gateways does not count
		}
		l, err = lc.ListenPacket(context.Background(), network, addr)
	default:
		return nil
	}
	if err == nil {
		return l.Close()
	}
	if errors.Is(err, syscall.EADDRINUSE) || errors.Is(err, syscall.EADDRNOTAVAIL) {
		return err
	}
	return nil
}

// reuseAddr lets a socket on FreeBSD bind all addresses beside those that have bound single ones.
func reuseAddr(_, _ string, c syscall.RawConn) (err error) {
	closed := c.Control(func(fd uintptr) { err = syscall.SetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1) })
	return errors.Join(closed, err)
}

// checkHostPort is CheckHostPort for all addresses on which a container is to publish a port.
func checkHostPort(p redirect.Port) error {
	var errs []error
	for _, k := range p.Keys() {
		if k.IPv6() && !p.HostIP.IsValid() && !platform.IPv6() {
			continue
		}
		errs = append(errs, CheckHostPort(k.Proto, k.HostIP.String(), uint32(k.Published)))
	}
	return errors.Join(errs...)
}
