// SPDX-License-Identifier: BSD-2-Clause

package sitecerts

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/mholt/acmez/v3"
	"github.com/mholt/acmez/v3/acme"

	"satld/internal/util/fault"
	"satld/internal/util/release"
)

const (
	orderTimeout = 2 * time.Minute
	// maxFailure bounds the text of a failure in bytes. It comes from outside, and every manager stores it.
	maxFailure = 500
)

// obtainer gets a certificate for a host from a CA.
type obtainer func(ctx context.Context, account acme.Account, host string) (Certificate, error)

// acmeCA is a CA that speaks ACME.
type acmeCA struct {
	client acmez.Client

	mu      sync.Mutex
	account acme.Account // it has a location once the CA knows it
}

func newACME(directory string) *acmeCA {
	return &acmeCA{client: acmez.Client{
		Client:           &acme.Client{Directory: directory, UserAgent: "satld/" + release.Version},
		ChallengeSolvers: map[string]acmez.Solver{acme.ChallengeTypeHTTP01: answeredByGateways{}},
	}}
}

// answeredByGateways is an acmez.Solver with nothing to do: gateways derive each answer from its token.
type answeredByGateways struct{}

// Present implements acmez.Solver.
func (answeredByGateways) Present(context.Context, acme.Challenge) error { return nil }

// CleanUp implements acmez.Solver.
func (answeredByGateways) CleanUp(context.Context, acme.Challenge) error { return nil }

// obtain is an obtainer.
func (ca *acmeCA) obtain(ctx context.Context, account acme.Account, host string) (Certificate, error) {
	ctx, cancel := context.WithTimeout(ctx, orderTimeout)
	defer cancel()
	account, err := ca.register(ctx, account)
	if err != nil {
		return Certificate{}, err
	}
	key, keyDER, err := newKey()
	if err != nil {
		return Certificate{}, err
	}
	chains, err := ca.client.ObtainCertificateForSANs(ctx, account, key, []string{host})
	if problem, ok := errors.AsType[acme.Problem](err); ok && problem.Type == acme.ProblemTypeAccountDoesNotExist {
		ca.forgetAccount()
	}
	if err != nil {
		return Certificate{}, err
	}
	if len(chains) == 0 {
		return Certificate{}, errors.New("the CA has sent no certificate")
	}
	issued, err := parse(withKey(chains[0].ChainPEM, keyDER))
	if err != nil {
		return Certificate{}, fmt.Errorf("the CA has sent an unusable certificate: %w", err)
	}
	issued.Source, issued.Origin = FromACME, ca.client.Directory
	return issued.Certificate, nil
}

// register returns the account as the CA knows it. For a key that it knows already, a CA creates no new one.
func (ca *acmeCA) register(ctx context.Context, account acme.Account) (acme.Account, error) {
	ca.mu.Lock()
	defer ca.mu.Unlock()
	if ca.account.Location != "" {
		return ca.account, nil
	}
	account, err := ca.client.NewAccount(ctx, account)
	if err == nil {
		ca.account = account
	}
	return account, err
}

func (ca *acmeCA) forgetAccount() {
	ca.mu.Lock()
	defer ca.mu.Unlock()
	ca.account = acme.Account{}
}

// isUnreached reports whether the CA has found no gateway of this cluster under a name.
func isUnreached(err error) bool {
	problem, _ := errors.AsType[acme.Problem](err)
	types := []string{acme.ProblemTypeDNS, acme.ProblemTypeConnection, acme.ProblemTypeUnauthorized, acme.ProblemTypeIncorrectResponse, acme.ProblemTypeTLS}
	return slices.Contains(types, problem.Type)
}

// describe returns why an attempt has failed, in the CA's own words if it has any.
func describe(err error) string {
	text := err.Error()
	if problem, ok := errors.AsType[acme.Problem](err); ok && problem.Detail != "" {
		text = "the CA says: " + problem.Detail
	} else if request, ok := errors.AsType[*url.Error](err); ok {
		text = "cannot reach the CA: " + request.Error()
	}
	text = fault.Line(text)
	return strings.ToValidUTF8(text[:min(len(text), maxFailure)], "")
}
