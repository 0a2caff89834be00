// SPDX-License-Identifier: BSD-2-Clause

package build

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/containerd/log"
	docker "github.com/docker/docker/client"
	"github.com/moby/buildkit/session"
	logtest "github.com/sirupsen/logrus/hooks/test"
)

func TestSessionEndsWithItsClient(t *testing.T) {
	images, b := openBuilder(t, t.TempDir(), Config{Networks: noNetworks{}})
	defer closeBuilder(t, images, b)
	logger, logged := logtest.NewNullLogger()
	served := make(chan error, 1)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		served <- b.ServeSession(w, r.WithContext(log.WithLogger(r.Context(), logger.WithContext(r.Context()))))
	}))
	defer server.Close()
	client, err := docker.NewClientWithOpts(docker.WithHost(strings.Replace(server.URL, "http", "tcp", 1)))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	s, err := session.NewSession(t.Context(), "")
	if err != nil {
		t.Fatal(err)
	}
	err = s.Run(t.Context(), func(ctx context.Context, proto string, meta map[string][]string) (net.Conn, error) {
		conn, err := client.DialHijack(ctx, "/session", proto, meta)
		if err != nil {
			return nil, err
		}
		return conn, conn.Close()
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := <-served; err != nil {
		t.Error(err)
	}
	for _, entry := range logged.AllEntries() {
		t.Errorf("logged: %s", entry.Message)
	}
}
