// SPDX-License-Identifier: BSD-2-Clause

package ocijail

import (
	"context"
	"net/netip"
	"strings"
	"testing"

	"github.com/containerd/errdefs"

	"satld/internal/host/finding"
	"satld/jail/internal/oci"
)

func TestOcijailVersions(t *testing.T) {
	labelled := oci.Spec{JailParams: map[string]string{"sysvshm": "new"}}
	for _, c := range []struct {
		printed       string
		plain, params bool   // which containers are accepted
		says          string // in errors and in the warning
	}{
		{"ocijail version 0.6.0-dev\n", true, true, ""},
		{"ocijail version 0.10.1\n", true, true, ""},
		{"ocijail version 1.0.0\n", true, true, ""},
		{"ocijail version 0.5.0-dev\n", true, false, "0.6 or later, and /bin/ocijail is version 0.5"},
		{"ocijail version 0.1rc2\n", false, false, "is version 0.1"},
		{"runc version 1.1.5\n", false, false, `printed "runc version 1.1.5"`},
	} {
		printed := c.printed
		r := newOcijailRelease(t.Context(), "/bin/ocijail", func(context.Context, ...string) ([]byte, error) { return []byte(printed), nil })
		check := func(spec oci.Spec, accepted bool) {
			err := r.supports(t.Context(), spec)
			if accepted != (err == nil) || err != nil && !(errdefs.IsNotImplemented(err) && strings.Contains(err.Error(), c.says)) {
				t.Errorf("%q with the parameters %v: %v", printed, spec.JailParams, err)
			}
		}
		check(oci.Spec{}, c.plain)
		check(labelled, c.params)
		if w := strings.Join(finding.Warnings(r.finding()), "\n"); (w == "") != c.params || !strings.Contains(w, c.says) {
			t.Errorf("%q: the warning is %q", printed, w)
		}
		printed = "ocijail version 0.6.0\n" // an upgrade needs no restart
		check(labelled, true)
	}
}

func TestEachParameterHasItsVersion(t *testing.T) {
	versions := []string{"0.2.0", "0.4.0", "0.5.0-dev", "0.5.0", "0.5.1", "0.6.0-dev"}
	for _, c := range []struct {
		first string
		spec  oci.Spec
	}{
		{"0.4.0", oci.Spec{JailParams: map[string]string{"vnet": "new"}}},
		{"0.5.0", oci.Spec{JailParams: map[string]string{"allow.mlock": "true"}}},
		{"0.5.0", oci.Spec{HostNetwork: true, Address: netip.MustParseAddr("192.0.2.1")}},
		{"0.6.0-dev", oci.Spec{JailParams: map[string]string{"allow.mlock": "true", "sysvshm": "new", "vnet": "new"}}},
	} {
		accepted := false
		for _, version := range versions {
			accepted = accepted || version == c.first
			prints := func(context.Context, ...string) ([]byte, error) { return []byte("ocijail version " + version), nil }
			if err := newOcijailRelease(t.Context(), "ocijail", prints).supports(t.Context(), c.spec); accepted != (err == nil) {
				t.Errorf("%s with %v, which needs %s: %v", version, c.spec.JailParams, c.first, err)
			}
		}
	}
}
