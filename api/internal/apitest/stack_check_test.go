// SPDX-License-Identifier: BSD-2-Clause

package apitest

import (
	"strings"
	"testing"
)

// TestStackCheck checks stacks before anything of them exists (case clients-14).
func TestStackCheck(t *testing.T) {
	f := newFixture(t)
	f.must(t, 201, "POST", "/services/create", `{"Name":"old","TaskTemplate":{"ContainerSpec":{"Image":"bb:1"}},"EndpointSpec":{"Ports":[{"TargetPort":80,"PublishedPort":8080}]}}`)
	service := func(name, more string) string {
		return `{"Name":"shop_` + name + `","Labels":{"com.docker.stack.namespace":"shop"},"TaskTemplate":{"ContainerSpec":{"Image":"bb:1"},"Networks":[{"Target":"shop_back"}]` + more + `}`
	}
	const web, db, port = "web", "db", `},"EndpointSpec":{"Ports":[{"TargetPort":80,"PublishedPort":8081}]}`
	for _, c := range []struct{ name, networks, services, want string }{
		{"valid", `{"Name":"shop_back","Driver":"overlay"}`, service(web, port) + "," + service(db, "}"), ""},
		{"log driver", `{"Name":"shop_back","Driver":"overlay"}`, service(web, "}") + "," + service(db, `,"LogDriver":{"Name":"pigeon"}}`), `services.db.logging: logger: no log driver named 'pigeon'`},
		{"network driver", `{"Name":"shop_back","Driver":"weave","Labels":{"com.docker.stack.namespace":"shop"}}`, service(web, "}"), `networks.back: network driver \"weave\"`},
		{"missing network", ``, service(web, "}"), `services.web.networks: network shop_back not found`},
		{"port of another service", `{"Name":"shop_back","Driver":"overlay"}`, service(web, strings.Replace(port, "8081", "8080", 1)), `services.web.ports: port '8080' is already in use by service 'old'`},
		{"port of the same stack", `{"Name":"shop_back","Driver":"overlay"}`, service(web, port) + "," + service(db, port), `services.db.ports: port '8081' is already in use by service 'shop_web'`},
	} {
		t.Run(c.name, func(t *testing.T) {
			status, _, body := f.do(t, "POST", "/satl/v1/stacks/check", `{"Networks":[`+c.networks+`],"Services":[`+c.services+`]}`)
			if c.want == "" && status != 204 || c.want != "" && (status < 400 || !strings.Contains(body, c.want)) {
				t.Errorf("status %d, %s; want %q", status, body, c.want)
			}
		})
	}
}

// TestStartOrderCycle refuses services that would wait for each other.
func TestStartOrderCycle(t *testing.T) {
	f := newFixture(t)
	spec := func(name, after string) string {
		return `{"Name":"shop_` + name + `","Labels":{"com.docker.stack.namespace":"shop","satl.start.after":"` + after + `"},"TaskTemplate":{"ContainerSpec":{"Image":"bb:1"}}}`
	}
	f.must(t, 201, "POST", "/services/create", spec("web", "api"))
	f.must(t, 201, "POST", "/services/create", spec("api", "db,other"))
	const want = "services.db.deploy.labels: label satl.start.after: services would wait for each other: shop_db after shop_web after shop_api after shop_db"
	if status, _, body := f.do(t, "POST", "/services/create", spec("db", "web")); status != 400 || !strings.Contains(body, want) {
		t.Errorf("status %d, %s; want %q", status, body, want)
	}
	f.refused(t, 400, want, "POST", "/services/create", spec("db", "WEB")) // the store ignores the case of names
	f.must(t, 201, "POST", "/services/create", spec("db", "other"))
}

func TestInvalidRequestsForReleases(t *testing.T) {
	f := newFixture(t)
	const web = `"Spec":{"Name":"shop_web","Labels":{"com.docker.stack.namespace":"shop"},"TaskTemplate":{"ContainerSpec":{"Image":"bb:1"}}}`
	for _, c := range []struct {
		path, body string
		status     int
		want       string
	}{
		{"blog/deploy", `{"Services":[{` + web + `}]}`, 400, "must have the label com.docker.stack.namespace=blog"},
		{"shop/deploy", `{"Services":[{` + web + `}],"Remove":["SHOP_web"]}`, 400, "named twice"},
		{"shop/deploy", `{"Services":[{` + web + `,"RegistryAuth":"?"}]}`, 400, "invalid RegistryAuth"},
		{"shop/deploy", `{"Services":[{"Spec":{"Name":"a","Labels":{"com.docker.stack.namespace":"shop"}}}]}`, 400, "service a: "},
		{"shop/rollback", `{"Release":-1}`, 400, "Release"},
		{"shop/rollback", `{}`, 404, "stack shop not found"},
	} {
		if status, _, body := f.do(t, "POST", "/satl/v1/stacks/"+c.path, c.body); status != c.status || !strings.Contains(body, c.want) {
			t.Errorf("%+v: status %d, %s", c, status, body)
		}
	}
}
