// SPDX-License-Identifier: BSD-2-Clause

// Package credentials has the logins that the daemon and the clients of its builder share.
package credentials

import (
	"encoding/base64"
	"strings"

	"github.com/docker/docker/api/types/registry"
)

// Registry holds credentials for a registry. The zero value is anonymous.
type Registry struct {
	Username, Password, IdentityToken, RegistryToken string
}

// FromDocker converts the credentials of Docker's API.
func FromDocker(a registry.AuthConfig) Registry {
	out := Registry{a.Username, a.Password, a.IdentityToken, a.RegistryToken}
	if out.Username == "" && a.Auth != "" {
		if raw, err := base64.StdEncoding.DecodeString(a.Auth); err == nil {
			out.Username, out.Password, _ = strings.Cut(string(raw), ":")
		}
	}
	return out
}
