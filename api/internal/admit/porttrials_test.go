// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/executor"
)

type emptyNode struct{}

func (emptyNode) List() []executor.Snapshot { return nil }

func (emptyNode) Get(string) (executor.Snapshot, error) {
	return executor.Snapshot{}, errors.ErrUnsupported
}

func TestPortTrialsLeaveTimeForTheRequest(t *testing.T) {
	spec := &api.ServiceSpec{Endpoint: &api.EndpointSpec{}}
	for port := uint32(20000); port < 30000; port++ {
		spec.Endpoint.Ports = append(spec.Endpoint.Ports, &api.PortConfig{PublishedPort: port, TargetPort: port})
	}
	for trial, want := range map[time.Duration]string{20 * time.Microsecond: "port 29999/tcp is in use", 5 * time.Millisecond: "too busy to check"} {
		synctest.Test(t, func(t *testing.T) {
			k := &Checker{Containers: emptyNode{}, PortBusy: func(_ string, port uint32) bool {
				time.Sleep(trial)
				return port == 29999
			}}
			begun := time.Now()
			if got := k.portWarnings(spec, nil); len(got) != 1 || !strings.Contains(got[0], want) || time.Since(begun) > portTrialsLimit+trial {
				t.Errorf("after %v: %q, want %q", time.Since(begun), got, want)
			}
		})
	}
}
