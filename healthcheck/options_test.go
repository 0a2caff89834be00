// SPDX-License-Identifier: BSD-2-Clause

package healthcheck

import (
	"strings"
	"testing"

	"github.com/containerd/errdefs"
)

func TestOptionsOfKinds(t *testing.T) {
	for labels, want := range map[string]string{
		"https=/up":              "GET /up on port 8443 over TLS (not verified), 200-399 passes",
		"https=/up profile=gate": "GET /up on port 8443 over TLS (not verified), 200 passes",
		"https=/ https.port=1 pass=204 header.host=a.b:1 tls.ca=/ca": "GET / on port 1 over TLS to a.b (verified by /ca), 204 passes",
		"https=/ header.host=a.b tls.server-name=c.d":                "GET / on port 8443 over TLS to c.d (not verified), 200-399 passes",
		"http=/ http.body=ok http.body-regex=^a":                     "GET / on port 8443, 200-399 passes if the body contains \"ok\" and matches `^a`",
		"grpc=9 grpc.tls=false grpc.service=":                        "gRPC health check on port 9, SERVING passes",
		"grpc=9 grpc.tls=true grpc.service=a.B":                      `gRPC health check on port 9 over TLS (not verified), SERVING passes for service "a.B"`,
		"inherit=true":                                               "exit code 0 of the image's HEALTHCHECK",
		"inherit=false":                                              "",
	} {
		if p, err := Resolve(Spec{Labels: labelsOf(labels), TargetPort: 8443}); err != nil || p.Text != want {
			t.Errorf("%s: %q, %v; want %q", labels, p.Text, err, want)
		}
	}
}

func TestOptionsRefused(t *testing.T) {
	for labels, want := range map[string]string{
		"http=/ https=/":                     "~https contradicts ~http",
		"grpc=1 inherit=true":                "~inherit contradicts ~grpc",
		"https=/ http.port=1 https.port=1":   "~https.port duplicates ~http.port",
		"http=/ https.port=1":                "~https.port needs ~https, but the probe is ~http",
		"http=/ tls.ca=/ca":                  "~tls.ca needs ~https, or ~grpc with ~grpc.tls=true, but the probe is ~http",
		"grpc=1 tls.server-name=a":           "~grpc.tls=true",
		"grpc=1 http.body=ok":                "~http.body needs ~http or ~https, but the probe is ~grpc",
		"tcp=1 grpc.service=a":               "~grpc.service needs ~grpc, but the probe is ~tcp",
		"https=/":                            "~http.port is needed",
		"grpc=/health":                       "~grpc must be a port",
		"grpc=1 grpc.tls=yes":                "must be true or false",
		"https=/ tls.ca=ca.pem":              "must start with /",
		"https=/ tls.server-name=a:443":      "without a port",
		"http=/ http.body=":                  "must be 1 to 1024 bytes",
		"http=/ http.body-regex=(":           "missing closing )",
		"http=/ http.body-regex=(a?b?){900}": "too complex",
	} {
		_, err := Resolve(Spec{Labels: labelsOf(labels)})
		if want = strings.ReplaceAll(want, "~", LabelPrefix); !errdefs.IsInvalidArgument(err) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", labels, err, want)
		}
	}
}
