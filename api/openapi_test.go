// SPDX-License-Identifier: BSD-2-Clause

package api

import (
	"bytes"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"satld/api/internal/httpx"
	"satld/cluster/networkops"
	"satld/cluster/volumeops"
	"satld/test/openapi"
)

const openAPIFile = "../docs/reference/openapi.yaml"

func TestDocsOpenAPI(t *testing.T) {
	want, err := openapi.Generate()
	if err != nil {
		t.Fatal(err)
	}
	if os.Getenv("SATL_TEST_UPDATE") != "" {
		if err := os.WriteFile(openAPIFile, want, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	got, err := os.ReadFile(openAPIFile)
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(got, want) {
		t.Errorf("%s is outdated: run this test with SATL_TEST_UPDATE=1", openAPIFile)
	}
}

func loadOpenAPI(t *testing.T) *openapi.Checker {
	t.Helper()
	file, err := openapi.Load(openAPIFile)
	if err != nil {
		t.Fatal(err)
	}
	return file
}

func TestOpenAPIHasTheMountedRoutes(t *testing.T) {
	server := New(Config{ // no request reaches these
		Cluster: struct{ Cluster }{}, Containers: struct{ Containers }{}, Images: struct{ Images }{}, Volumes: struct{ Volumes }{},
		NetworkOps: new(networkops.Operator), VolumeOps: new(volumeops.Operator), VolumeCatalog: new(volumeops.Catalog),
	})
	variable := regexp.MustCompile(`\{.*?\}`)
	var mounted, described []string
	for _, route := range server.handler.(httpx.Router).Mounted() {
		if !strings.Contains(route, " "+openapi.Prefix) {
			continue
		}
		mounted = append(mounted, variable.ReplaceAllString(route, "*"))
		if port := "{port:.+}"; strings.Contains(route, port) { // in OpenAPI, no variable can match 53/udp
			mounted = append(mounted, strings.Replace(route, port, "*/*", 1))
		}
	}
	for _, name := range loadOpenAPI(t).Operations() {
		described = append(described, variable.ReplaceAllString(name, "*"))
	}
	for _, route := range mounted {
		if !slices.Contains(described, route) {
			t.Errorf("%s is not in the OpenAPI file: add it to test/openapi/routes.go", route)
		}
	}
	for _, route := range described {
		if !slices.Contains(mounted, route) {
			t.Errorf("%s is in the OpenAPI file, but is not mounted", route)
		}
	}
}

func TestOpenAPICheckIsStrict(t *testing.T) {
	const (
		drain = "POST /nodes/n1/drain"
		valid = `{"NodeID": "1", "Node": "n1", "State": "draining", "Left": 0, "KeepsQuorum": false, "Vacant": null,
			"Tasks": [{"ID": "2", "Name": "web.1", "Step": "moving"}]}`
	)
	with := func(from, to string) string { return strings.Replace(valid, from, to, 1) }
	file := loadOpenAPI(t)
	for _, c := range []struct {
		request, sent  string
		status         int
		received, want string // want is a part of the error
	}{
		{drain, "", 200, valid, ""},
		{drain, `{"Deadline": "1m"}`, 400, `{"message": "no"}`, ""},
		{drain, `{"Deadline": "1m"}`, 200, valid, "want integer"},
		{drain, "", 200, with(`"ID"`, `"Extra": 1, "ID"`), "'Extra' not allowed"},
		{drain, "", 200, with(`"Left": 0,`, ""), "missing property 'Left'"},
		{drain, "", 200, with(`"n1"`, "null"), "want string"},
		{drain, "", 200, with("draining", "leaking"), "must be one of"},
		{drain, "", 200, "", "invalid JSON"},
		{drain, "", 201, valid, "unknown status"},
		{drain, "", 404, `{}`, "missing property 'message'"},
		{drain + "?fast=1", "", 200, valid, "unknown parameter"},
		{"PUT /nodes/n1/drain", "", 200, valid, "unknown operation"},
		{"POST /nodes/n1/ready", "", 200, "{}", "unexpected body"},
		{"GET /volumes/v/snapshots", "", 200, `[{"Name": "s", "Created": "today"}]`, "date-time"},
		{"POST /volumes/v/move", "{}", 200, "{}\n" + `{"Done": 1}`, "want boolean"},
	} {
		method, path, _ := strings.Cut(c.request, " ")
		req := httptest.NewRequest(method, openapi.Prefix+path, nil)
		req.Header.Set("Content-Type", "application/json")
		resp := &http.Response{StatusCode: c.status, Header: req.Header}
		err := file.Check(openapi.Exchange{Request: req, Response: resp, Sent: []byte(c.sent), Received: []byte(c.received)})
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
