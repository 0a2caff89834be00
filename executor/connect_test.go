// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"errors"
	"net/netip"
	"slices"
	"strings"
	"testing"

	cerrdefs "github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/container"
	"github.com/docker/go-connections/nat"

	"satld/executor/internal/spec"
	"satld/network"
)

// TestConnect changes the networks of a container that was created, then runs, then is stopped.
func TestConnect(t *testing.T) {
	b := newBench(t)
	defer b.close()
	id, _, err := b.node.Create(t.Context(), CreateRequest{Name: "one", Config: &container.Config{Image: "app:1"}})
	if err != nil {
		t.Fatal(err)
	}
	check := func(want ...string) {
		t.Helper()
		var got []string
		for _, e := range b.record(id).Endpoints {
			got = append(got, e.NetworkID)
		}
		if !slices.Equal(got, want) {
			t.Errorf("in networks %v, want %v", got, want)
		}
	}
	connect := func(e Endpoint) error { return b.node.Connect(t.Context(), "one", e) }
	if err := connect(Endpoint{NetworkID: "a", Aliases: []string{"x"}}); err != nil {
		t.Fatal(err)
	}
	check(network.DefaultID, "a")
	if err := connect(Endpoint{NetworkID: "a"}); !cerrdefs.IsPermissionDenied(err) || err.Error() != "endpoint with name one already exists in network " {
		t.Errorf("connected twice: %v", err)
	}
	if err := connect(Endpoint{NetworkID: network.NoneID}); !cerrdefs.IsInvalidArgument(err) {
		t.Errorf("connected to none: %v", err)
	}
	if err := b.node.Start(t.Context(), id); err != nil {
		t.Fatal(err)
	}
	if err := connect(Endpoint{NetworkID: "b", Wanted: netip.MustParseAddr("10.0.0.9")}); err != nil {
		t.Fatal(err)
	}
	o := network.Owner{ContainerID: id, Container: "one"}
	want := []network.Place{{NetworkID: network.DefaultID, Owner: o}, {NetworkID: "a", Owner: o}, {NetworkID: "b", Addr: netip.MustParseAddr("10.0.0.9"), Owner: o}}
	if got := b.nets.places[b.record(id).RuntimeID()]; !slices.Equal(got, want) {
		t.Errorf("attached with %v, want %v", got, want)
	}
	b.nets.attachErr = errors.New("no more veth")
	if err := connect(Endpoint{NetworkID: "c"}); !errors.Is(err, b.nets.attachErr) {
		t.Errorf("failed connection: %v", err)
	}
	check(network.DefaultID, "a", "b")
	b.nets.attachErr = nil
	if err := b.node.Disconnect(t.Context(), id, "a"); err != nil {
		t.Fatal(err)
	}
	if err := b.node.Disconnect(t.Context(), id, "a"); err == nil || !strings.Contains(err.Error(), "is not connected to network") {
		t.Errorf("disconnected twice: %v", err)
	}
	check(network.DefaultID, "b")
}

// Networks of a container whose network is that of the host or of another container cannot change.
func TestConnectShared(t *testing.T) {
	for _, r := range []Record{
		{Host: true, HostConfig: &container.HostConfig{}},
		{HostConfig: &container.HostConfig{NetworkMode: "container:x"}},
	} {
		if err := checkConnect(r, Endpoint{NetworkID: "a"}, "a"); !cerrdefs.IsInvalidArgument(err) {
			t.Errorf("%+v: %v", r, err)
		}
	}
}

// TestSharedNetwork checks what `--network container:X` needs of X.
func TestSharedNetwork(t *testing.T) {
	b := newBench(t)
	defer b.close()
	owner, _, err := b.node.Create(t.Context(), CreateRequest{Name: "owner", Config: &container.Config{Image: "app:1", Hostname: "o", Domainname: "ex.org"}})
	if err != nil {
		t.Fatal(err)
	}
	id, _, err := b.node.Create(t.Context(), CreateRequest{
		Name: "shares", Config: &container.Config{Image: "app:1"}, HostConfig: &container.HostConfig{NetworkMode: container.NetworkMode("container:" + owner)},
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := b.node.Start(t.Context(), id); !cerrdefs.IsConflict(err) || err.Error() != "cannot join network of a non running container: "+owner {
		t.Errorf("started without the other container: %v", err)
	}
	if err := b.node.Start(t.Context(), owner); err != nil {
		t.Fatal(err)
	}
	if err := b.node.Start(t.Context(), id); err != nil {
		t.Fatal(err)
	}
	if r := b.record(id); r.Config.Hostname != "o" || r.Config.Domainname != "ex.org" || len(r.Endpoints) != 0 {
		t.Errorf("config %+v, endpoints %v", r.Config, r.Endpoints)
	}
	if _, attached := b.nets.places[id]; attached {
		t.Error("it has a network namespace of its own")
	}
}

// The variables are those of Docker 20.10 for `--link lt:db`.
func TestLinkVariables(t *testing.T) {
	to := Record{
		Config:     &container.Config{Env: []string{"PATH=/bin", "FOO=bar"}, ExposedPorts: nat.PortSet{"90/tcp": {}}},
		HostConfig: &container.HostConfig{PortBindings: nat.PortMap{"80/tcp": nil}},
	}
	got := strings.Join(spec.LinkVariables("/lk/db", "db", "172.17.0.2", to), " ")
	want := "DB_PORT=tcp://172.17.0.2:80 DB_PORT_80_TCP=tcp://172.17.0.2:80 DB_PORT_80_TCP_ADDR=172.17.0.2 DB_PORT_80_TCP_PORT=80 DB_PORT_80_TCP_PROTO=tcp " +
		"DB_PORT_90_TCP=tcp://172.17.0.2:90 DB_PORT_90_TCP_ADDR=172.17.0.2 DB_PORT_90_TCP_PORT=90 DB_PORT_90_TCP_PROTO=tcp DB_NAME=/lk/db DB_ENV_FOO=bar"
	if got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}
