// SPDX-License-Identifier: BSD-2-Clause

package operator

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/netip"

	"github.com/docker/docker/api/types/network"
	"github.com/docker/docker/api/types/swarm"

	"satld/internal/model/fixedaddr"
	"satld/test/internal/schedule"
)

// NetworkName returns that of a service's overlay network.
func NetworkName(s schedule.Service) string { return fmt.Sprint("net", s[schedule.Network]) }

// chosenSubnet is that of schedule.SubnetNetwork.
var chosenSubnet = netip.MustParsePrefix("10.77.0.0/24")

// FixedAddress returns the address that a service asks for. It is invalid if there is none.
func FixedAddress(s schedule.Service) netip.Addr {
	if !s.Has(schedule.Address) {
		return netip.Addr{}
	}
	addr := chosenSubnet.Addr().As4()
	addr[3] = byte(s[schedule.Address])
	return netip.AddrFrom4(addr)
}

// attach adds the network, secret and config that a service's settings name to its template.
func (o *Operator) attach(ctx context.Context, t *swarm.TaskSpec, s schedule.Service) error {
	if s.Has(schedule.Network) {
		name, options := NetworkName(s), network.CreateOptions{Driver: "overlay"}
		if s[schedule.Network] == schedule.SubnetNetwork {
			options.IPAM = &network.IPAM{Config: []network.IPAMConfig{{Subnet: chosenSubnet.String()}}}
		}
		id, err := o.ensure(ctx, "/networks/", name, network.CreateRequest{Name: name, CreateOptions: options})
		if err != nil {
			return err
		}
		t.Networks = []swarm.NetworkAttachmentConfig{{Target: id}}
		if addr := FixedAddress(s); addr.IsValid() {
			t.Networks[0].DriverOpts = map[string]string{fixedaddr.OptionIPv4: addr.String()}
		}
	}
	if !s.Has(schedule.Files) {
		return nil
	}
	name := fmt.Sprint("file", s[schedule.Files])
	secret, err := o.ensure(ctx, "/secrets/", name, swarm.SecretSpec{Annotations: swarm.Annotations{Name: name}, Data: []byte(name)})
	if err != nil {
		return err
	}
	config, err := o.ensure(ctx, "/configs/", name, swarm.ConfigSpec{Annotations: swarm.Annotations{Name: name}, Data: []byte(name)})
	file := &swarm.SecretReferenceFileTarget{Name: name, UID: "0", GID: "0", Mode: 0o444}
	t.ContainerSpec.Secrets = []*swarm.SecretReference{{SecretID: secret, SecretName: name, File: file}}
	t.ContainerSpec.Configs = []*swarm.ConfigReference{{ConfigID: config, ConfigName: name, File: (*swarm.ConfigReferenceFileTarget)(file)}}
	return err
}

// prune removes every secret, config and network that satld lets go.
func (o *Operator) prune(ctx context.Context) error {
	for _, path := range []string{"/secrets", "/configs"} {
		var objects []struct{ ID string }
		if err := o.call(ctx, http.MethodGet, path, nil, &objects); err != nil {
			return err
		}
		for _, object := range objects {
			err := o.call(ctx, http.MethodDelete, path+"/"+object.ID, nil, nil)
			if r, ok := errors.AsType[*Refusal](err); err != nil && (!ok || r.Status != http.StatusBadRequest) {
				return err
			}
		}
	}
	return o.call(ctx, http.MethodPost, "/networks/prune", nil, nil)
}

// ensure returns the ID of an object, which it creates if necessary.
func (o *Operator) ensure(ctx context.Context, path, name string, spec any) (id string, err error) {
	var object struct{ ID string }
	err = o.call(ctx, http.MethodGet, path+name, nil, &object)
	if notFound(err) {
		err = o.call(ctx, http.MethodPost, path+"create", spec, &object)
	}
	return object.ID, err
}
