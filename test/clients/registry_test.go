// SPDX-License-Identifier: BSD-2-Clause

//go:build linux

package clients

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"io"
	"log"
	"math/big"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/registry"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/remote"
)

// hub are the names of Docker Hub's registry, which the tests serve. Clients use
// either.
var hub = []string{"registry-1.docker.io", "index.docker.io"}

// download is a file for ADD.
const download = "#!/bin/sh\necho 'a tool from the network'\n"

// newRegistry returns a registry with the given images, as Docker Hub
// would serve them. Below /files/ it serves download.
func newRegistry(list map[string]v1.Image) (http.Handler, error) {
	stored := registry.New(registry.Logger(log.New(io.Discard, "", 0)))
	known := map[string]bool{}
	for ref, img := range list {
		tag, err := name.NewTag(ref)
		if err != nil {
			return nil, err
		}
		known[tag.RepositoryStr()] = true
		if err := remote.Write(tag, img, remote.WithTransport(transport{stored})); err != nil {
			return nil, err
		}
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.URL.Path, "/files/") {
			http.ServeContent(w, r, "", contextTime, strings.NewReader(download))
			return
		}
		repository, _, manifest := strings.Cut(strings.TrimPrefix(r.URL.Path, "/v2/"), "/manifests/")
		if manifest && !known[repository] {
			// Docker Hub does not tell whether a repository exists.
			http.Error(w, `{"errors":[{"code":"DENIED","message":"requested access to the resource is denied"}]}`, http.StatusUnauthorized)
			return
		}
		stored.ServeHTTP(w, r)
	}), nil
}

// transport sends requests to a handler in this process.
type transport struct{ http.Handler }

// RoundTrip implements http.RoundTripper.
func (t transport) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Body == nil {
		r.Body = http.NoBody
	}
	w := httptest.NewRecorder()
	t.ServeHTTP(w, r)
	resp := w.Result()
	resp.Request = r
	return resp, nil
}

// certificate returns a new certificate for hub, and writes it to file.
func certificate(file string) (tls.Certificate, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return tls.Certificate{}, err
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), DNSNames: hub, NotAfter: time.Now().AddDate(0, 0, 2),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageDigitalSignature,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return tls.Certificate{}, err
	}
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key},
		os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), 0o644)
}
