// SPDX-License-Identifier: BSD-2-Clause

// Package records keeps satld's own data in SwarmKit's store, as resources with a JSON payload.
package records

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"

	gogotypes "github.com/gogo/protobuf/types"
	"github.com/moby/swarmkit/v2/api"
	swarmid "github.com/moby/swarmkit/v2/identity"
	"github.com/moby/swarmkit/v2/manager/state/store"
)

// Decode decodes the payload of a resource.
func Decode(r *api.Resource, into any) error {
	if r.Payload == nil {
		return fmt.Errorf("%s %s is empty", r.Kind, r.ID)
	}
	if err := json.Unmarshal(r.Payload.Value, into); err != nil {
		return fmt.Errorf("decode %s %s: %w", r.Kind, r.ID, err)
	}
	return nil
}

// Get returns the payload of a resource, or the zero value if there is no such resource.
func Get[T any](tx store.ReadTx, id string) (value T, err error) {
	if r := store.GetResource(tx, id); r != nil {
		err = Decode(r, &value)
	}
	return value, err
}

// Put creates or updates a resource.
func Put(tx store.Tx, kind, id string, value any) error {
	payload, err := json.Marshal(value)
	if err != nil {
		return err
	}
	if old := store.GetResource(tx, id); old != nil {
		old = old.Copy()
		old.Payload = &gogotypes.Any{TypeUrl: kind + "/v1", Value: payload}
		return store.UpdateResource(tx, old)
	}
	if err := RegisterKind(tx, kind, "satld's own state"); err != nil {
		return err
	}
	return store.CreateResource(tx, &api.Resource{
		ID: id, Kind: kind, Annotations: api.Annotations{Name: kind + "." + id},
		Payload: &gogotypes.Any{TypeUrl: kind + "/v1", Value: payload},
	})
}

// Replace writes some resources in a batch, by their IDs after a prefix. A zero value deletes its resource.
func Replace[T any](db *store.MemoryStore, kind, idPrefix string, values map[string]T) error {
	if len(values) == 0 {
		return nil
	}
	return db.Batch(func(b *store.Batch) error {
		for id, value := range values {
			err := b.Update(func(tx store.Tx) error {
				if reflect.ValueOf(value).IsZero() {
					return store.DeleteResource(tx, idPrefix+id)
				}
				return Put(tx, kind, idPrefix+id, value)
			})
			if err != nil {
				return err
			}
		}
		return nil
	})
}

// RegisterKind registers a kind of resource with the store, if necessary.
func RegisterKind(tx store.Tx, kind, description string) error {
	err := store.CreateExtension(tx, &api.Extension{
		ID:          swarmid.NewID(),
		Annotations: api.Annotations{Name: kind},
		Description: description,
	})
	if errors.Is(err, store.ErrNameConflict) {
		return nil
	}
	return err
}

// All returns the payloads of all resources of a kind, oldest first. If one cannot be
// decoded, it returns the others and an error.
func All[T any](tx store.ReadTx, kind string) ([]T, error) {
	found, err := store.FindResources(tx, store.ByKind(kind))
	slices.SortFunc(found, OldestFirst)
	all, decodeErr := DecodeAll[T](found)
	return all, errors.Join(err, decodeErr)
}

// DecodeAll decodes the payloads of resources. If one cannot be decoded, it returns the others and an error.
func DecodeAll[T any](resources []*api.Resource) (all []T, err error) {
	for _, r := range resources {
		var value T
		if decodeErr := Decode(r, &value); decodeErr != nil {
			err = errors.Join(err, decodeErr)
		} else {
			all = append(all, value)
		}
	}
	return all, err
}

// OldestFirst compares objects by the time of their creation, and then by their IDs.
func OldestFirst[T api.StoreObject](a, b T) int {
	at, bt := a.GetMeta().CreatedAt, b.GetMeta().CreatedAt
	return cmp.Or(cmp.Compare(at.GetSeconds(), bt.GetSeconds()), cmp.Compare(at.GetNanos(), bt.GetNanos()), cmp.Compare(a.GetID(), b.GetID()))
}
