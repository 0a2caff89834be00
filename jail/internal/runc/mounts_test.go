// SPDX-License-Identifier: BSD-2-Clause

package runc

import (
	"slices"
	"strings"
	"testing"

	"github.com/containerd/errdefs"

	"satld/jail/internal/oci"
)

func TestReadOnlyBindMounts(t *testing.T) {
	for _, tc := range []struct {
		m        oci.Mount
		all      bool // hostFacts.readOnlyAll
		want     string
		isRefuse bool
	}{
		{oci.Mount{Type: "bind"}, true, "rbind rprivate", false},
		{oci.Mount{Type: "bind", ReadOnly: true}, true, "rbind rprivate ro rro", false},
		{oci.Mount{Type: "bind", ReadOnly: true}, false, "rbind rprivate ro", false},
		{oci.Mount{Type: "bind", ReadOnly: true, WritableBelow: true}, true, "rbind rprivate ro", false},
		{oci.Mount{Type: "bind", ReadOnly: true, ReadOnlyBelow: true}, true, "rbind rprivate ro rro", false},
		{oci.Mount{Type: "bind", ReadOnly: true, ReadOnlyBelow: true}, false, "rbind rprivate ro", true},
		{oci.Mount{Type: "tmpfs", ReadOnly: true}, true, "nosuid noexec nodev ro", false},
	} {
		h := hostFacts{readOnlyAll: tc.all}
		if got := strings.Join(h.mount(tc.m).Options, " "); got != tc.want {
			t.Errorf("%+v: options %q, want %q", tc.m, got, tc.want)
		}
		if err := h.checkMounts([]oci.Mount{tc.m}); errdefs.IsNotImplemented(err) != tc.isRefuse {
			t.Errorf("%+v: %v", tc.m, err)
		}
	}
}

func TestRootPropagation(t *testing.T) {
	for want, options := range map[string][]string{
		"": {"rprivate"}, "rslave": {"rprivate", "slave"}, "shared": {"rshared", "rslave"},
	} {
		var mounts []oci.Mount
		for _, o := range options {
			mounts = append(mounts, oci.Mount{Type: "bind", Options: []string{o}})
		}
		slices.Reverse(mounts)
		if got := rootPropagation(mounts); got != want {
			t.Errorf("%q: %q, want %q", options, got, want)
		}
	}
}
