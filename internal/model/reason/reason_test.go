// SPDX-License-Identifier: BSD-2-Clause

package reason

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"os"
	"slices"
	"syscall"
	"testing"
)

// TestMessages has messages as releases and libraries write them, with all reasons that each gives.
func TestMessages(t *testing.T) {
	root, err := os.OpenRoot(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer root.Close()
	_, escapes := root.Stat("..")
	_, _, noPort := net.SplitHostPort("host")
	seen := map[Reason]bool{}
	for message, want := range map[string][]Reason{
		"": nil,
		"unhealthy: the machine restarted (restart budget exhausted: 1 attempt)":     {BudgetExhausted},
		"cannot lower the memory limit of the running task: busy":                    {MemoryRefused},
		"rpc error: code = Unknown desc = update out of sequence":                    {SequenceConflict},
		"remote CA does not match fingerprint. Expected: 00":                         {FingerprintMismatch},
		`connection error: desc = "transport: refused"`:                              {ConnectionFailed},
		"read: wguser: errno=-98":                                                    {UAPIPortInUse},
		"step: " + context.Canceled.Error():                                          {Canceled},
		escapes.Error():                                                              {PathEscapes},
		"no address is left in network ingress":                                      {NoAddressLeft},
		"Error response from daemon: too many requests: web:1: toomanyrequests":      {RateLimited},
		"withdrawn: its container was stopped":                                       {ContainerStopped, Withdrawn},
		"the unnamed volume at /a has data, and would hide the image's new /a/b":     {HiddenFile},
		"network lan: address 192.0.2.7: Address already in use, by this host":       {AddressTaken},
		"pf drops connections to 8080/tcp":                                           {PortsBlocked},
		"no such image; the digest differs: on this node, web:1 is image sha256:00":  {OtherDigest},
		"no matching manifest for linux/amd64 in the manifest list entries of web:1": {NoMatchingManifest},
		syscall.ENOSPC.Error():                                                       {NoSpace},
		new(tls.CertificateVerificationError).Error():                                {BadCertificate},
		noPort.Error(): {MissingPort},
	} {
		for r := range Reason(len(table)) {
			gives := slices.Contains(want, r)
			seen[r] = seen[r] || gives
			if r.In(message) != gives || r.Caused(errors.New(message)) != gives {
				t.Errorf("%q in %q: want %v", r, message, gives)
			}
		}
	}
	for r, ok := range seen {
		if !ok || r.Caused(nil) {
			t.Errorf("%q has no message here, or causes no error", r)
		}
	}
}
