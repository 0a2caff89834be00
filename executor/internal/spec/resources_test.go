// SPDX-License-Identifier: BSD-2-Clause

package spec

import (
	"reflect"
	"strings"
	"testing"

	"github.com/docker/docker/api/types/container"
)

func TestUpdatedResources(t *testing.T) {
	type res = container.Resources
	for _, c := range []struct {
		name         string
		have, change res
		want         res
		err          string
	}{
		{"zero keeps", res{Memory: 9, MemorySwap: 18, CPUShares: 5}, res{CPUShares: 6}, res{Memory: 9, MemorySwap: 18, CPUShares: 6}, ""},
		{"less memory keeps swap", res{Memory: 9, MemorySwap: 18}, res{Memory: 4}, res{Memory: 4, MemorySwap: 18}, ""},
		{"more memory than swap", res{Memory: 9, MemorySwap: 18}, res{Memory: 19}, res{}, "smaller than already set memoryswap limit"},
		{"both", res{Memory: 9, MemorySwap: 18}, res{Memory: 19, MemorySwap: 20}, res{Memory: 19, MemorySwap: 20}, ""},
		{"unlimited swap", res{Memory: 9, MemorySwap: -1}, res{Memory: 19}, res{Memory: 19, MemorySwap: -1}, ""},
		{"swap without memory", res{}, res{MemorySwap: 19}, res{}, "always set the Memory limit"},
		{"below the reservation", res{Memory: 9, MemorySwap: -1, MemoryReservation: 8}, res{Memory: 7}, res{}, "less than memory reservation"},
		{"CPUs and period", res{CPUPeriod: 1000}, res{NanoCPUs: 1}, res{}, "Nano CPUs cannot be updated as CPU Period has already been set"},
		{"CPUs and quota", res{CPUQuota: 1000}, res{NanoCPUs: 1}, res{}, "Nano CPUs cannot be updated as CPU Quota has already been set"},
		{"period and CPUs", res{NanoCPUs: 1}, res{CPUPeriod: 1000}, res{}, "CPU Period cannot be updated as NanoCPUs has already been set"},
		{"quota and CPUs", res{NanoCPUs: 1}, res{CPUQuota: 1000}, res{}, "CPU Quota cannot be updated as NanoCPUs has already been set"},
	} {
		got, err := UpdatedResources(c.have, c.change)
		if c.err != "" {
			if err == nil || !strings.Contains(err.Error(), c.err) {
				t.Errorf("%s: error %v, want %q", c.name, err, c.err)
			}
		} else if err != nil || !reflect.DeepEqual(Limits(got), Limits(c.want)) {
			t.Errorf("%s: %+v, %v, want %+v", c.name, got, err, c.want)
		}
	}
}
