// SPDX-License-Identifier: BSD-2-Clause

package peertraffic

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"satld/cluster/peers"
	"satld/traffic"
)

// After any changes, the index of names finds what a search of all services does.
func TestServicesNamed(t *testing.T) {
	names := []string{"web", "Web", "db", "DB", "cache"}
	rapid.Check(t, func(t *rapid.T) {
		var e Exchange
		e.held.init()
		directory, name := make(peers.Items), rapid.SampledFrom(names)
		for range 10 {
			k := peers.Key{Kind: peers.KindService, ID: rapid.SampledFrom([]string{"a", "b", "c"}).Draw(t, "id")}
			var v peers.Value
			if rapid.Bool().Draw(t, "exists") {
				aliases := rapid.SliceOfN(name, 0, 2).Draw(t, "aliases")
				v.Service = &traffic.Backend{ServiceID: k.ID, ServiceName: name.Draw(t, "name"), Endpoints: []traffic.Endpoint{{Aliases: aliases}}}
			}
			directory.Set(k, v)
			e.held.take("self", peers.Items{k: v})
			for _, asked := range names {
				is := func(name string) bool { return strings.EqualFold(name, asked) }
				var want []traffic.Backend
				for _, b := range directory.Page().Services {
					if is(b.ServiceName) || slices.ContainsFunc(b.Endpoints[0].Aliases, is) {
						want = append(want, b)
					}
				}
				if got := e.ServicesNamed(asked); !reflect.DeepEqual(got, want) {
					t.Fatalf("%s: got %+v, want %+v", asked, got, want)
				}
			}
		}
	})
}
