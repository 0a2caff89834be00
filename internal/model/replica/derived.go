// SPDX-License-Identifier: BSD-2-Clause

package replica

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"path"
	"slices"
	"strings"
)

// derivedPrefix is no hexadecimal digit, so no other ID begins with it.
const derivedPrefix = "s"

// Derived returns the ID of a service that was given none. It is not stored, so clients get their spec back as they sent it.
func Derived(serviceID string) ID { return derivedPrefix + digestOf(serviceID) }

func digestOf(text string) ID {
	sum := sha256.Sum256([]byte(text))
	return ID(hex.EncodeToString(sum[:idLength/2])[1:])
}

// OfService returns the ID that the unnamed volumes of a service have, if it keeps any.
func OfService(serviceID string, labels map[string]string) ID {
	return cmp.Or(In(labels), Derived(serviceID))
}

// IsDerived reports whether it belongs to a service with a Derived ID.
func (id ID) IsDerived() bool { return strings.HasPrefix(string(id), derivedPrefix) }

// IsGiven reports whether `satl compose` has given it to a service.
func (id ID) IsGiven() bool { return id != "" && !id.IsDerived() }

// NamesHost reports whether it is the host name even of a task without unnamed volumes.
func (id ID) NamesHost() bool { return id.IsGiven() && id.IsFirst() }

// temporaryDirs have no data by the definition of hier(7). Many images of web applications declare a VOLUME there.
var temporaryDirs = []string{"/tmp", "/var/tmp", "/run", "/var/run"}

// Keeps reports whether an unnamed volume at a target counts as data. In a Compose project each does, as in Docker Compose.
func (id ID) Keeps(target string) bool {
	target = path.Clean(target)
	temporary := slices.Contains(temporaryDirs, target) || strings.HasPrefix(target+"/", "/var/cache/")
	return id.IsGiven() || !temporary
}
