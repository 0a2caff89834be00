// SPDX-License-Identifier: BSD-2-Clause

// Package apitest tests the API through its server, with fakes of what is below it. The tests share one
// binary, because it takes long to link.
package apitest

import (
	"cmp"
	"context"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	engine "satld/api"
	"satld/api/history"
	"satld/api/satl"
	"satld/cluster/imagecopy"
	"satld/cluster/networkops"
	"satld/cluster/peers"
	"satld/cluster/volumeops"
	"satld/healthcheck"
	"satld/internal/host/imageuse"
	"satld/internal/host/registries"
	"satld/internal/model/events"
	"satld/volume"
)

// fixture is a server with fake dependencies that listens on loopback.
type fixture struct {
	*httptest.Server
	server     *engine.Server
	cluster    *fakeCluster
	containers *fakeContainers
	images     *fakeImages
	networks   *fakeNetworks
	volumes    *volume.Store
	events     *events.Log
	networkOps *networkops.Operator
	portBusy   func(proto string, port uint32) bool // nil: all ports are free
}

// newFixture starts a server with fake dependencies. change can adjust its Config.
func newFixture(t testing.TB, change ...func(*engine.Config)) *fixture {
	t.Helper()
	f := &fixture{cluster: newFakeCluster(t), containers: &fakeContainers{}, images: &fakeImages{},
		networks: &fakeNetworks{}, events: new(events.Log)}
	var err error
	if f.volumes, err = volume.Open(volume.Config{StateDir: t.TempDir(), Events: f.events}); err != nil {
		t.Fatal(err)
	}
	f.containers.volumes = f.volumes
	cfg := engine.Config{Cluster: f.cluster, Containers: f.containers, Images: f.images, Volumes: f.volumes, Events: f.events, Builder: &fakeBuilder{},
		Version: "0.1.0", BuildTime: "2026-11-29T00:00:00Z", Root: t.TempDir(), NodeName: "vm", Runtime: "runc", Redirect: "nft"}
	quietNode(&cfg)
	cfg.PortBusy = func(proto string, port uint32) bool { return f.portBusy != nil && f.portBusy(proto, port) }
	for _, c := range change {
		c(&cfg)
	}
	log := cmp.Or(cfg.Logger, slog.Default())
	f.networkOps = networkops.New(cfg.Cluster, f.networks, cfg.Containers, "satl0", log)
	cfg.NetworkOps = f.networkOps
	cfg.VolumeOps = &volumeops.Operator{Cluster: cfg.Cluster, CopyImage: imagecopy.New(cfg.Cluster, log).Copy}
	cfg.VolumeCatalog = &volumeops.Catalog{Cluster: cfg.Cluster, Volumes: cfg.Volumes, Containers: cfg.Containers, NodeName: cfg.NodeName, Log: log}
	f.server = engine.New(cfg)
	f.Server = httptest.NewServer(f.server)
	t.Cleanup(f.Close)
	return f
}

// quietNode gives a Config a node that has no problems, and knows nothing about tasks.
func quietNode(c *engine.Config) {
	c.History, c.Deploys, c.ImageUse, c.Registries = new(history.Recorder), new(history.Deploys), new(imageuse.Ledger), registries.New(registries.Config{})
	c.Apps, c.Routes, c.Choice = fakeApps{}, fakeFilter{}, fakeFilter{}.Choice
	c.Observed = func(string) peers.Verdict { return "" }
	c.PeerHealth = func(context.Context, string, string) ([]satl.TaskHealth, error) { return nil, nil }
	c.Evidence = func(context.Context, []string) map[string]healthcheck.Evidence { return nil }
	c.Warnings = func() []string { return nil }
	c.FilterProblem = func() string { return "" }
	c.TrafficStatus = func() string { return "" }
}

// sweep removes the bridges of deleted networks, as networkops.Operator.Run does from time to time.
func (f *fixture) sweep(t testing.TB) { f.networkOps.Sweep(t.Context()) }

// record serves a request without a connection, so that it can run in virtual time.
func (f *fixture) record(t testing.TB, method, path string) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	f.server.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), method, path, nil))
	return w
}

// do sends a request, with body as JSON unless it is empty, and returns status,
// headers and body.
func (f *fixture) do(t testing.TB, method, path, body string) (int, http.Header, string) {
	t.Helper()
	var rd io.Reader
	if body != "" {
		rd = strings.NewReader(body)
	}
	req, err := http.NewRequestWithContext(t.Context(), method, f.URL+path, rd)
	if err != nil {
		t.Fatal(err)
	}
	if body != "" {
		req.Header.Set("Content-Type", "application/json")
	}
	resp, err := f.Client().Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return resp.StatusCode, resp.Header, string(b)
}
