// SPDX-License-Identifier: BSD-2-Clause

package harness

import (
	"context"
	"errors"
	"net"
	"net/http"
	"strings"
	"time"

	"satld/test/testutil"
)

// Port returns the i-th port that is reserved for this test.
func (d *Daemon) Port(i int) int { return 20000 + (ProcessOffset()*100+d.N*7+i+5000)%10000 }

// Fetch sends a GET request over a new connection and returns the start of the
// body.
func Fetch(url string) (string, error) { return fetchVia(new(net.Dialer).DialContext, url) }

// fetchVia is fetch with a dialer. The kernel accepts a connection however busy the machine is, so only
// the time for the answer grows with the load.
func fetchVia(dial func(ctx context.Context, network, addr string) (net.Conn, error), url string) (string, error) {
	const limit = 3 * time.Second
	client := http.Client{Timeout: testutil.Scaled(limit), Transport: &http.Transport{DisableKeepAlives: true,
		DialContext: func(ctx context.Context, network, addr string) (net.Conn, error) {
			ctx, cancel := context.WithTimeout(ctx, testutil.Stretched(limit))
			defer cancel()
			return dial(ctx, network, addr)
		}}}
	resp, err := client.Get(url)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	data := make([]byte, 256)
	n, _ := resp.Body.Read(data)
	if resp.StatusCode != http.StatusOK {
		return "", errors.New(resp.Status)
	}
	return strings.TrimSpace(string(data[:n])), nil
}
