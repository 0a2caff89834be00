// SPDX-License-Identifier: BSD-2-Clause

package seccomp

import (
	"reflect"
	"runtime"
	"slices"
	"testing"

	"github.com/moby/profiles/seccomp"
	specs "github.com/opencontainers/runtime-spec/specs-go"
)

// The builtin profile is Docker's, except for an architecture that the kernel lacks.
func TestBuiltinProfile(t *testing.T) {
	bundle := &specs.Spec{Process: &specs.Process{Capabilities: &specs.LinuxCapabilities{}}}
	want, err := seccomp.GetDefaultProfile(bundle)
	if err != nil {
		t.Fatal(err)
	}
	if runtime.GOARCH == "amd64" && lacksX32() {
		want.Architectures = []specs.Arch{specs.ArchX86_64, specs.ArchX86}
	}
	got, err := Config(Builtin, bundle)
	if err != nil {
		t.Fatal(err)
	}
	if !slices.Equal(got.Architectures, want.Architectures) || !reflect.DeepEqual(got, want) {
		t.Errorf("profile for %v differs from Docker's for %v", got.Architectures, want.Architectures)
	}
}
