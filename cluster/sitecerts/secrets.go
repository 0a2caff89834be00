// SPDX-License-Identifier: BSD-2-Clause

package sitecerts

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/route"
	"satld/internal/store/storepeek"
)

// supplied is a certificate that a user has put into a secret.
type supplied struct {
	Certificate
	leaf *x509.Certificate
}

// CheckSecret returns an error if a secret is labelled as a certificate, but is none that a gateway could use.
func CheckSecret(labels map[string]string, data []byte) error {
	for name := range labels {
		if strings.HasPrefix(name, route.Label) && name != route.LabelCertificate {
			return fmt.Errorf("unknown label %q: did you mean %s?", name, route.LabelCertificate) //nolint:staticcheck // a question, as for services
		}
	}
	value, labelled := labels[route.LabelCertificate]
	if !labelled {
		return nil
	}
	if value != "true" {
		return fmt.Errorf("label %s must be true, not %q", route.LabelCertificate, value)
	}
	s, err := parse(data)
	switch {
	case err != nil:
		return fmt.Errorf("a secret with the label %s must hold a certificate, its chain and its key, in PEM: %w", route.LabelCertificate, err)
	case len(s.leaf.DNSNames)+len(s.leaf.IPAddresses) == 0:
		return errors.New("the certificate has no subject alternative name, so no client would accept it")
	case time.Now().After(s.NotAfter):
		return fmt.Errorf("the certificate expired on %s", s.NotAfter.Format(time.DateOnly))
	}
	return nil
}

// parse reads a chain and its key.
func parse(data []byte) (supplied, error) {
	pair, err := tls.X509KeyPair(data, data)
	if err != nil {
		return supplied{}, err
	}
	return supplied{Certificate{PEM: data, NotBefore: pair.Leaf.NotBefore, NotAfter: pair.Leaf.NotAfter}, pair.Leaf}, nil
}

func isCertificate(s *api.Secret) bool {
	return s.Spec.Annotations.Labels[route.LabelCertificate] == "true"
}

// readSupplied returns the certificates in secrets that are valid now, the one that lasts longest first.
func readSupplied(tx store.ReadTx, now time.Time) (all []supplied) {
	for _, secret := range storepeek.Secrets(tx) {
		if !isCertificate(secret) {
			continue
		}
		s, err := parse(secret.Spec.Data)
		if err == nil && !now.Before(s.NotBefore) && now.Before(s.NotAfter) { // CheckSecret has told the user about the rest
			s.Source, s.Origin = FromSecret, secret.Spec.Annotations.Name
			all = append(all, s)
		}
	}
	slices.SortFunc(all, func(a, b supplied) int {
		return cmp.Or(b.NotAfter.Compare(a.NotAfter), cmp.Compare(a.Origin, b.Origin))
	})
	return all
}
