// SPDX-License-Identifier: BSD-2-Clause

package httpx

import (
	"net/http"
	"strings"
)

// Client is the kind of program that has sent a request.
type Client int

// The kinds of clients.
const (
	OtherClient Client = iota
	DockerCLI
	Satl
)

// ClientOf returns what the client of a request calls itself.
func ClientOf(r *http.Request) Client {
	switch product, _, _ := strings.Cut(r.UserAgent(), "/"); product {
	case "Docker-Client":
		return DockerCLI
	case "satl":
		return Satl
	}
	return OtherClient
}
