// SPDX-License-Identifier: BSD-2-Clause

package harness

import (
	"net"
	"net/http"
	"net/http/httptest"

	"satld/test/nettest"
)

// SiteRegistry is an address for a registry in the client's namespace.
const SiteRegistry = "10.77.0.100:5000"

// Serve runs a server in the client's namespace until the test ends.
func (s *Site) Serve(network, addr string, h http.Handler) {
	server := &httptest.Server{Config: &http.Server{Handler: h}}
	nettest.Must(s.T, nettest.Open(s.T, NetnsDir+s.ClientNS()).Do(func() (err error) {
		server.Listener, err = net.Listen(network, addr)
		return err
	}))
	server.Start()
	s.T.Cleanup(func() { server.CloseClientConnections(); server.Close() })
}
