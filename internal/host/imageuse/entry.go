// SPDX-License-Identifier: BSD-2-Clause

package imageuse

import "time"

// Grace is how long an image that has arrived waits for its deploy.
const Grace = 5 * time.Minute

// returnTime is how long an image that exists nowhere else waits for its removed service, as between `down` and `up`.
const returnTime = 24 * time.Hour

// Entry is what a node remembers about one of its images.
type Entry struct {
	Used     time.Time // when it last arrived, had a container, or was Required
	Claimed  time.Time `json:",omitzero"`  // see Ledger.Claim; zero once the deploy has followed
	Orphaned time.Time `json:",omitzero"`  // when its service was removed, unless it was needed since
	Reviewed bool      `json:",omitempty"` // Need is from after the last claim
	Need     Need      `json:",omitempty"`
	Deployed string    `json:",omitempty"` // the ID of the cluster that has needed it since the last claim
}

// Review is what the cluster has said about the images of this node.
type Review struct {
	Asked   time.Time
	Cluster string
	Retires bool            // see Needs
	Images  map[string]Need // by ID
	// Stale reports whether it is from a manager without a leader, whose store may lack the latest deploys.
	Stale bool
}

// after returns the entry of an image after a review that has found need.
func (e Entry) after(r Review, need Need) Entry {
	if e.Claimed.After(r.Asked) {
		return e // the answer may be from before its deploy
	}
	if e.Used.IsZero() || need == Required {
		e.Used = r.Asked
	}
	if need == Required {
		e.Claimed = time.Time{}
	}
	if need != Unneeded {
		e.Deployed, e.Orphaned = r.Cluster, time.Time{}
	} else if e.Need == Required { // an update would have left it in a revision
		e.Orphaned = r.Asked
	}
	if r.Stale {
		need = max(need, e.Need)
	}
	e.Need, e.Reviewed = need, true
	return e
}

// retired reports whether the image was deployed, and no revision has it any more.
func (e Entry) retired() bool { return e.Deployed != "" && e.Need == Unneeded }

// Prunable reports whether a user's prune may delete the image. pullable says whether a registry has it, and
// answered whether the cluster has just reviewed it.
func (e Entry) Prunable(pullable, answered bool) bool {
	switch {
	case !e.Reviewed || e.Need == Required:
		return false
	case answered:
		return true
	case pullable:
		return e.Need <= Pullable
	}
	return e.retired()
}

// Collectable reports whether satld may delete the image by itself. r is empty if the cluster did not answer.
func (e Entry) Collectable(pullable bool, r Review, now time.Time) bool {
	switch {
	case !e.Reviewed || now.Sub(e.Claimed) < Grace:
		return false
	case pullable:
		return e.Need <= Pullable
	case now.Sub(e.Orphaned) < returnTime:
		return false
	}
	return r.Retires && e.retired() && e.Deployed == r.Cluster
}
