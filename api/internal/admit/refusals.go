// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"errors"
	"strings"

	"github.com/docker/docker/api/types/swarm"

	"satld/internal/model/dockerlabel"
	"satld/internal/model/refusal"
	"satld/internal/model/remedy"
)

// keyError is an error about one key of a service. Only inStack passes the key on, because other services have no file.
type keyError struct {
	error
	key string
}

func (e keyError) Unwrap() error { return e.error }

// under returns err as an error about a key, unless it already has one. It returns nil if
// err is nil.
func under(key string, err error) error {
	if err == nil || key == "" || errors.As(err, new(keyError)) {
		return err
	}
	return keyError{err, key}
}

// about returns err as an error about one label, item or value under its key. It returns nil if err is nil.
func about(value string, err error) error { return refusal.Refusal{Value: value}.Mark(err) }

// checkEach returns the error about the first value that check refuses.
func checkEach(values []string, check func(string) error) error {
	for _, value := range values {
		if err := check(value); err != nil {
			return about(value, err)
		}
	}
	return nil
}

// inStack adds the place in the Compose file to an error about a service of a stack:
// services.db.logging.
func inStack(spec *swarm.ServiceSpec, err error) error {
	stack := spec.Labels[dockerlabel.Stack]
	if err == nil || stack == "" {
		return err
	}
	keyed, _ := errors.AsType[keyError](err)
	return refusal.Refusal{Service: strings.TrimPrefix(spec.Name, stack+"_"), Key: keyed.key}.Errorf("%w", err)
}

// askFor returns the advice of a refusal, whose text leads up to changes to the service.
func askFor(spec *swarm.ServiceSpec, text string, changes ...remedy.Change) remedy.Advice {
	return remedy.For(spec.Name, spec.Labels).Ask(text, changes...)
}
