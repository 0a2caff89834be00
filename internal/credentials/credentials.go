// SPDX-License-Identifier: BSD-2-Clause

// Package credentials has the logins that the daemon and the clients of its builder share.
package credentials

// Registry holds credentials for a registry. The zero value is anonymous.
type Registry struct {
	Username, Password, IdentityToken, RegistryToken string
}
