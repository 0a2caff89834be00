// SPDX-License-Identifier: BSD-2-Clause

package probeoutput

import "testing"

func TestHTTPStatus(t *testing.T) {
	for output, want := range map[string]int{
		"curl: (22) The requested URL returned error: 500":            500,
		"wget: server returned error: HTTP/1.1 429 Too Many Requests": 429,
		"ERROR 404: Not Found.":                                       404,
		"HTTP Error 502: Bad Gateway":                                 502,
		"Error: 503":                                                  503,
		"error: 500 rows are left":                                    0,
		"ERROR 4031 (HY000)":                                          0,
	} {
		if got := HTTPStatus(output); got != want {
			t.Errorf("%q: got %d, want %d", output, got, want)
		}
	}
}
