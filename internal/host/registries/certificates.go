// SPDX-License-Identifier: BSD-2-Clause

package registries

import (
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// trust identifies a TLS configuration. Hosts with the same one share a pool of connections.
type trust struct {
	insecure bool
	files    [sha256.Size]byte
}

// connections returns the pool of connections for HOST[:PORT], which is a registry or a server that it refers to.
func (c *Client) connections(registry, host string, insecure bool) (http.RoundTripper, error) {
	if t := c.cfg.Load().Transport; t != nil {
		return t, nil
	}
	files, err := c.certificatesFor(registry, host)
	if err != nil {
		return nil, fmt.Errorf("read the certificates for %s: %w", host, err)
	}
	c.dropStalePools()
	key := trust{insecure, sha256.Sum256(fmt.Append(nil, files))}
	c.mu.Lock()
	defer c.mu.Unlock()
	if t, ok := c.transports[key]; ok {
		return t, nil
	}
	config, err := files.tlsConfig()
	if err != nil {
		return nil, err
	}
	config.InsecureSkipVerify = key.insecure //nolint:gosec // only for loopback, and for insecure_registries
	c.transports[key] = &http.Transport{
		Proxy: http.ProxyFromEnvironment, DialContext: c.connect, TLSClientConfig: config, TLSHandshakeTimeout: tlsTimeout, ForceAttemptHTTP2: true,
		MaxIdleConns: 32, MaxIdleConnsPerHost: 8, IdleConnTimeout: 30 * time.Second, ExpectContinueTimeout: time.Second,
		// Without pings, the retry of a stalled download would use the same dead connection.
		HTTP2: &http.HTTP2Config{SendPingTimeout: 30 * time.Second},
	}
	return c.transports[key], nil
}

// pemFiles has the contents of files by their paths.
type pemFiles map[string]string

// certificatesFor adds the files of a registry to those of its token server or storage. A client certificate
// of that host replaces the registry's.
func (c *Client) certificatesFor(registry, host string) (pemFiles, error) {
	own, err := c.readCertificates(host)
	if err != nil || host == registry {
		return own, err
	}
	files, err := c.readCertificates(registry)
	if len(files) == 0 {
		return own, err
	}
	for path := range own {
		if filepath.Ext(path) != ".crt" {
			maps.DeleteFunc(files, func(path, _ string) bool { return filepath.Ext(path) != ".crt" })
		}
	}
	maps.Copy(files, own)
	return files, nil
}

func (c *Client) readCertificates(host string) (pemFiles, error) {
	certs := c.cfg.Load().CertsDir
	if certs == "" || !hostPort.MatchString(host) { // a redirect chooses the host
		return nil, nil
	}
	dir := filepath.Join(certs, host)
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	files := make(pemFiles)
	for _, e := range entries {
		if path := filepath.Join(dir, e.Name()); slices.Contains([]string{".crt", ".cert", ".key"}, filepath.Ext(path)) {
			data, err := os.ReadFile(filepath.Clean(path))
			if err != nil {
				return nil, err
			}
			files[path] = string(data)
		}
	}
	return files, nil
}

// tlsConfig trusts the authorities in the files besides those of the system.
func (files pemFiles) tlsConfig() (config *tls.Config, err error) {
	config = &tls.Config{MinVersion: tls.VersionTLS12}
	for _, path := range slices.Sorted(maps.Keys(files)) {
		if filepath.Ext(path) == ".crt" {
			if config.RootCAs == nil {
				if config.RootCAs, err = x509.SystemCertPool(); err != nil {
					return nil, err
				}
			}
			if !config.RootCAs.AppendCertsFromPEM([]byte(files[path])) {
				return nil, fmt.Errorf("%s has no certificate in PEM format", path)
			}
			continue
		}
		base := strings.TrimSuffix(path, filepath.Ext(path))
		pair, err := tls.X509KeyPair([]byte(files[base+".cert"]), []byte(files[base+".key"]))
		if err != nil {
			return nil, fmt.Errorf("%s.cert and %[1]s.key must be a client certificate and its key (authorities end in .crt): %w", base, err)
		}
		if filepath.Ext(path) == ".cert" {
			config.Certificates = append(config.Certificates, pair)
		}
	}
	return config, nil
}
