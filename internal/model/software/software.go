// SPDX-License-Identifier: BSD-2-Clause

// Package software guesses whether containers run the same software, and so may be peers in one replicated system.
// Peers pass each other's addresses on, so a virtual IP must not stand between them.
package software

import (
	"path"
	"regexp"
	"strings"
)

// ID identifies what a container runs. The zero value has no peers. Nodes exchange it as JSON.
type ID struct {
	Image string `json:",omitzero"` // without its registry, version and number: "node" for example.com/node2:1.0
	Redis bool   `json:",omitzero"` // Redis, a fork, or Sentinel, which often has an image of its own
}

var (
	redisImage   = regexp.MustCompile(`redis|valkey|keydb|sentinel`)
	redisCommand = regexp.MustCompile(`\b(redis|valkey|keydb)-(server|sentinel)\b`)
	// These resolve a name only once, which is what the virtual IP is for.
	proxy = regexp.MustCompile(`nginx|openresty|haproxy|varnish|httpd|apache2`)
)

// Of returns the ID for an image's reference and a command line, which may be empty.
func Of(image string, argv []string) ID {
	name, command := imageName(image), strings.Join(argv, " ")
	if proxy.MatchString(name) || proxy.MatchString(command) {
		return ID{}
	}
	return ID{Image: name, Redis: redisImage.MatchString(name) || redisCommand.MatchString(command)}
}

// Same reports whether both may be peers.
func (id ID) Same(other ID) bool {
	if id.Redis && other.Redis {
		return true
	}
	return id.Image != "" && id.Image == other.Image
}

func imageName(reference string) string {
	if reference == "" || strings.HasPrefix(reference, "sha256:") {
		return reference
	}
	name, _, _ := strings.Cut(reference, "@")
	name, _, _ = strings.Cut(path.Base(name), ":")
	return Unnumbered(name) // Compose names what it builds after each service
}

// Unnumbered returns a name without the number at its end: "etcd" for etcd-1.
func Unnumbered(name string) string { return strings.TrimRight(name, "0123456789-_") }
