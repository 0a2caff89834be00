// SPDX-License-Identifier: BSD-2-Clause

package notify

import (
	"errors"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/store/records"
)

// The settings and the leader's ledger are resources in the store. Only managers have them, backups
// include them, and earlier releases ignore them.
const (
	kind       = "satl.notify"
	settingsID = "notify.settings"
	ledgerID   = "notify.ledger"
)

// get decodes a resource and returns its version. If there is none, both are zero.
func get[T settings | ledger](tx store.ReadTx, id string) (value T, version api.Version, err error) {
	r := store.GetResource(tx, id)
	if r == nil {
		return value, version, nil
	}
	if err := records.Decode(r, &value); err != nil {
		return *new(T), r.Meta.Version, err
	}
	return value, r.Meta.Version, nil
}

func drop(tx store.Tx, id string) error {
	if store.GetResource(tx, id) == nil {
		return nil
	}
	return store.DeleteResource(tx, id)
}

// write makes the change. A new webhook takes over the open alarms, and their recoveries.
func (c Change) write(tx store.Tx) error {
	s, _, _ := get[settings](tx, settingsID) // a change replaces settings that cannot be read
	s = c.of(s)
	if _, _, unreadable := get[ledger](tx, ledgerID); s.Webhook == nil || unreadable != nil {
		if err := drop(tx, ledgerID); err != nil {
			return err
		}
	}
	if s.equal(settings{}) {
		return drop(tx, settingsID)
	}
	return records.Put(tx, kind, settingsID, s)
}

// replaceLedger stores a ledger in place of the one of a version.
func replaceLedger(s *store.MemoryStore, version api.Version, l ledger) error {
	return s.Update(func(tx store.Tx) error {
		set, _, err := get[settings](tx, settingsID)
		if err != nil || set.Webhook == nil {
			return err
		}
		if _, stored, err := get[ledger](tx, ledgerID); err != nil || stored != version {
			return errors.Join(err, store.ErrSequenceConflict)
		}
		return records.Put(tx, kind, ledgerID, l)
	})
}
