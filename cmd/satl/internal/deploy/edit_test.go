// SPDX-License-Identifier: BSD-2-Clause

package deploy

import (
	"strings"
	"testing"

	"github.com/docker/docker/api/types/swarm"
)

func TestStopOrder(t *testing.T) {
	var services []swarm.Service
	for _, s := range [][2]string{{"db", ""}, {"web", "api,db"}, {"api", "db,elsewhere"}, {"mail", ""}} {
		named := swarm.Annotations{Name: "shop_" + s[0], Labels: map[string]string{labelAfter: s[1]}}
		services = append(services, swarm.Service{Spec: swarm.ServiceSpec{Annotations: named}})
	}
	var got []string
	for _, group := range NewEdit(Daemon{}, "shop", services).StopOrder() {
		for _, s := range group {
			got = append(got, s.Name)
		}
		got = append(got, "|")
	}
	if want := "shop_web shop_mail | shop_api | shop_db |"; strings.Join(got, " ") != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
