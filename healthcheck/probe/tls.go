// SPDX-License-Identifier: BSD-2-Clause

package probe

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"time"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"satld/internal/util/textfile"
)

// MaxCA is the largest file of CA certificates, in bytes. A system's whole bundle fits.
const MaxCA = 1 << 20

// The outcomes of a TLS connection that fails.
const (
	NotTLS      = "not_tls"
	TLSFailed   = "tls_failed" // for another reason than the others
	UnknownCA   = "unknown_ca"
	WrongName   = "wrong_name"
	CertExpired = "certificate_expired" // or not valid yet
	InvalidCA   = "invalid_ca_file"
)

// TLS is how a probe secures its connection.
//
// Rules: docs/reference/health/probes.md, "TLS".
type TLS struct {
	CA         string // a file of certificates, as the task sees it; "" verifies nothing
	ServerName string // is sent, and verified if there is a CA; "" is neither
}

// secure makes the handshake over a connection to the target, whose deadline follows ctx.
func (c *TLS) secure(ctx context.Context, t Target, plain net.Conn, timeout time.Duration, protocols []string) (_ net.Conn, failure *Result) {
	conn := tls.Client(plain, &tls.Config{
		ServerName: c.ServerName, NextProtos: protocols,
		InsecureSkipVerify: true, //nolint:gosec // verify does it, because crypto/tls cannot verify without a name
	})
	if err := conn.Handshake(); err != nil {
		return nil, new(t.handshakeFailure(err, timeout))
	}
	if c.CA == "" {
		return conn, nil
	}
	return conn, c.verify(ctx, t, conn.ConnectionState().PeerCertificates, timeout)
}

// handshakeFailure returns the result of a handshake that failed with err.
func (t Target) handshakeFailure(err error, timeout time.Duration) Result {
	var record tls.RecordHeaderError
	switch {
	case errors.As(err, &record) && bytes.HasPrefix(record.RecordHeader[:], []byte("HTTP/")):
		return t.rejected(PhaseTLS, NotTLS, "the port speaks plain HTTP, not TLS")
	case errors.As(err, &record):
		return t.rejected(PhaseTLS, NotTLS, "the port does not speak TLS")
	case connectionOutcome(err) == "failed":
		return t.rejected(PhaseTLS, TLSFailed, "TLS handshake: %v", err)
	}
	return broken(PhaseTLS, err, timeout, "TLS handshake")
}

// verify checks the chain of a server, which a handshake never leaves empty. It returns nil if it is valid.
func (c *TLS) verify(ctx context.Context, t Target, chain []*x509.Certificate, timeout time.Duration) *Result {
	options := x509.VerifyOptions{DNSName: c.ServerName, Intermediates: x509.NewCertPool()}
	for _, cert := range chain[1:] {
		options.Intermediates.AddCert(cert)
	}
	rereads, cancel := context.WithTimeout(ctx, timeout/2)
	defer cancel()
	var err error
	reread(rereads, func() bool {
		options.Roots, err = readCA(t.Root(), c.CA)
		return errors.Is(err, errNoCertificate)
	})
	if err != nil {
		return new(t.rejected(PhaseTLS, InvalidCA, "CA file %s: %s", c.CA, reasonOf(err)))
	}
	if _, err = chain[0].Verify(options); err == nil {
		return nil
	}
	var invalid x509.CertificateInvalidError
	switch {
	case errors.As(err, &invalid) && invalid.Reason == x509.Expired:
		return new(t.rejected(PhaseTLS, CertExpired, "the certificate of %q has expired or is not valid yet: %s", invalid.Cert.Subject, invalid.Detail))
	case errors.As(err, new(x509.UnknownAuthorityError)):
		return new(t.rejected(PhaseTLS, UnknownCA, "unknown CA: the certificate is issued by %q, which %s does not verify", chain[len(chain)-1].Issuer, c.CA))
	case errors.As(err, new(x509.HostnameError)):
		return new(t.rejected(PhaseTLS, WrongName, "wrong server name: %v", err))
	}
	return new(t.rejected(PhaseTLS, TLSFailed, "invalid certificate: %v", err))
}

var errNoCertificate = errors.New("it has no certificate in PEM or DER")

// readCA reads a file of certificates below root. Errors do not quote it, because a link may lead to a secret.
func readCA(root, name string) (*x509.CertPool, error) {
	data, err := readIn(root, name, MaxCA+1)
	if err != nil {
		return nil, err
	}
	if len(data) > MaxCA {
		return nil, fmt.Errorf("it is longer than %d bytes", MaxCA)
	}
	pool := x509.NewCertPool()
	if cert, err := x509.ParseCertificate(data); err == nil {
		pool.AddCert(cert)
		return pool, nil
	}
	text, _, err := transform.Bytes(unicode.BOMOverride(transform.Nop), data) // comments may be in any encoding
	if err != nil {
		return nil, err
	}
	var trimmed []byte // package pem skips indented blocks, as they are pasted from YAML
	for line := range bytes.Lines(textfile.UnixLines(text)) {
		trimmed = append(append(trimmed, bytes.TrimSpace(line)...), '\n')
	}
	if !pool.AppendCertsFromPEM(trimmed) {
		return nil, errNoCertificate
	}
	return pool, nil
}

// isAlert reports whether err is an alert of a TLS server. In TLS 1.3 the one that demands a
// client certificate arrives after the handshake.
func isAlert(err error) bool {
	var op *net.OpError
	return errors.As(err, &op) && op.Op == "remote error"
}

// beginsTLS reports whether data is the beginning of an alert, which is how a TLS server answers plain text.
func beginsTLS(data []byte) bool { return bytes.HasPrefix(data, []byte{21, 3}) }
