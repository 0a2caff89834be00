// SPDX-License-Identifier: BSD-2-Clause

package image

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/distribution/reference"

	"satld/internal/util/fault"
)

// index lists the images and their names. It is immutable: methods that change
// it return a new one. The store writes it as one file, and that write makes an
// image exist or disappear. Names are in full form
// ("docker.io/library/nginx:1").
type index struct {
	Images  map[string]bool      // by ID, "sha256:<hex>" of the config
	Tags    map[string]string    // name:tag to ID
	Digests map[string]string    // name@digest to ID
	Parents map[string]string    // by ID: the image of the container that it was made from
	Tagged  map[string]time.Time // by name:tag: when it was last set; nil or incomplete after earlier releases
	// Supplied has the tags that came with their image, or were pushed. The others were set by Store.Tag,
	// or by a release that did not record this.
	Supplied []string
}

// indexFormat is the index on disk. Version increases when older programs could
// not read it.
type indexFormat struct {
	Version  int                  `json:"version"`
	Images   []string             `json:"images"`
	Tags     map[string]string    `json:"tags"`
	Digests  map[string]string    `json:"digests"`
	Parents  map[string]string    `json:"parents,omitempty"`
	Tagged   map[string]time.Time `json:"tagged,omitempty"`
	Supplied []string             `json:"supplied,omitempty"`
}

const indexVersion = 1

func newIndex() index {
	return index{Images: map[string]bool{}, Tags: map[string]string{}, Digests: map[string]string{}, Parents: map[string]string{}}
}

func (x index) clone() index {
	return index{
		Images: maps.Clone(x.Images), Tags: maps.Clone(x.Tags), Digests: maps.Clone(x.Digests), Parents: maps.Clone(x.Parents),
		Tagged: maps.Clone(x.Tagged), Supplied: slices.Clone(x.Supplied),
	}
}

func (x index) encode() ([]byte, error) {
	return json.MarshalIndent(indexFormat{
		Version:  indexVersion,
		Images:   slices.Sorted(maps.Keys(x.Images)),
		Tags:     x.Tags,
		Digests:  x.Digests,
		Parents:  x.Parents,
		Tagged:   x.Tagged,
		Supplied: x.Supplied,
	}, "", "\t")
}

// decodeIndex parses an index. Invalid content is a damageError; a newer
// version is another error.
func decodeIndex(data []byte) (index, error) {
	var f indexFormat
	if err := json.Unmarshal(data, &f); err != nil {
		return index{}, &damageError{err}
	}
	if f.Version == 0 {
		return index{}, &damageError{errors.New("it has no version")}
	}
	if f.Version != indexVersion {
		return index{}, fmt.Errorf("unknown version %d (this program supports %d)", f.Version, indexVersion)
	}
	x := newIndex()
	x.Tagged, x.Supplied = f.Tagged, f.Supplied
	for _, id := range f.Images {
		if !isID(id) { // part of a file name
			return index{}, &damageError{fmt.Errorf("%q is not an image ID", id)}
		}
		x.Images[id] = true
	}
	for name, id := range f.Tags {
		if x.Images[id] {
			x.Tags[name] = id
		}
	}
	for name, id := range f.Digests {
		if x.Images[id] {
			x.Digests[name] = id
		}
	}
	for id, parent := range f.Parents {
		if x.Images[id] {
			x.Parents[id] = parent
		}
	}
	return x, nil
}

// withParent records what an image was made from.
func (x index) withParent(id, parent string) index {
	if parent == "" {
		return x
	}
	next := x.clone()
	next.Parents[id] = parent
	return next
}

// parent returns the image that an image was made from, or "" if there is none or it
// was deleted.
func (x index) parent(id string) string {
	if parent := x.Parents[id]; x.Images[parent] {
		return parent
	}
	return ""
}

// add adds an image under the given names. A tag moves from the image that had
// it; that image stays without it.
func (x index) add(id string, tags, digests []string) index {
	next := x.clone()
	next.Images[id] = true
	for _, t := range tags {
		next.Tags[t] = id
	}
	for _, d := range digests {
		next.Digests[d] = id
	}
	return next
}

// stamp records when tags were set, and forgets the times of those that are gone.
func (x index) stamp(tags []string, now time.Time) index {
	times := map[string]time.Time{}
	for name, at := range x.Tagged {
		if x.Tags[name] != "" {
			times[name] = at
		}
	}
	for _, name := range tags {
		times[name] = now.UTC()
	}
	x.Tagged = times
	return x
}

// withSupplied records whether tags are Supplied, and forgets those that are gone.
func (x index) withSupplied(tags []string, supplied bool) index {
	x.Supplied = slices.DeleteFunc(slices.Clone(x.Supplied), func(name string) bool { return x.Tags[name] == "" || slices.Contains(tags, name) })
	if supplied {
		x.Supplied = append(x.Supplied, tags...)
	}
	return x
}

// drop removes an image and all its names.
func (x index) drop(id string) index {
	next := x.clone()
	delete(next.Images, id)
	delete(next.Parents, id)
	isIt := func(_, of string) bool { return of == id }
	maps.DeleteFunc(next.Tags, isIt)
	maps.DeleteFunc(next.Digests, isIt)
	return next
}

// unname removes one name.
func (x index) unname(name string) index {
	next := x.clone()
	delete(next.Tags, name)
	delete(next.Digests, name)
	return next
}

// names returns the tags and digests of an image, each sorted.
func (x index) names(id string) (tags, digests []string) {
	pick := func(m map[string]string) (out []string) {
		for name, of := range m {
			if of == id {
				out = append(out, name)
			}
		}
		slices.Sort(out)
		return out
	}
	return pick(x.Tags), pick(x.Digests)
}

// find looks ref up as Docker does: a complete ID, then a name, then the prefix
// of an ID. name is the stored name that matched, if any. The digest of a name can
// also be an image's ID, see Store.Pin.
func (x index) find(ref string) (id, name string, err error) {
	if isID(ref) {
		id := "sha256:" + hexOf(ref)
		if x.Images[id] {
			return id, "", nil
		}
		return "", "", fault.NotFound("No such image: %s", ref)
	}
	shown := ref
	named, nameErr := parseName(ref)
	if nameErr == nil {
		shown = reference.FamiliarString(named)
		if digested, ok := named.(reference.Canonical); ok {
			if id, ok := x.Digests[named.String()]; ok {
				return id, named.String(), nil
			}
			if id := digested.Digest().String(); x.Images[id] { // a later build may have taken the name
				return id, "", nil
			}
		} else if id, ok := x.Tags[named.String()]; ok {
			return id, named.String(), nil
		}
	}
	if prefixID.MatchString(ref) {
		var found []string
		for id := range x.Images {
			if strings.HasPrefix(hexOf(id), hexOf(ref)) {
				found = append(found, id)
			}
		}
		if len(found) == 1 {
			return found[0], "", nil
		}
		if len(found) > 1 {
			return "", "", fault.Invalid("image ID prefix %q is ambiguous: %d images begin with it", ref, len(found))
		}
	}
	if nameErr != nil {
		return "", "", nameErr
	}
	return "", "", fault.NotFound("No such image: %s", shown)
}

// remove implements the rules of `docker rmi`, with Docker's messages. users are
// the containers that use the image.
//
// If ref is a name, it is removed, and the image is deleted with its last name. If
// ref is an ID, the image is deleted with all its names, which must belong to one
// repository unless force is set. force also deletes an image that a stopped
// container uses. Nothing deletes one that a running container uses, but force can
// remove its last name. An image that another was committed from only loses its names.
func (x index) remove(ref string, force bool, users []user) (next index, untagged, deleted []string, err error) {
	id, name, err := x.find(ref)
	if err != nil {
		return x, nil, nil, err
	}
	tags, digests := x.names(id)
	conflict := deleteConflict(id, force, users)
	if slices.Contains(slices.Collect(maps.Values(x.Parents)), id) {
		conflict = fault.Conflict("conflict: unable to delete %s (cannot be forced) - image has dependent child images", shortID(id))
	}

	if name == "" {
		if conflict != nil {
			return x, nil, nil, conflict
		}
		if len(tags)+len(digests) > 0 && !oneRepository(tags, digests) && !force {
			return x, nil, nil, fault.Conflict("conflict: unable to delete %s (must be forced) - image is referenced in multiple repositories", shortID(id))
		}
		return x.drop(id), familiars(append(tags, digests...)), []string{id}, nil
	}

	if !force && oneRepository(tags, digests) && len(users) > 0 {
		return x, nil, nil, fault.Conflict("conflict: unable to remove repository reference %q (must force) - container %s is using its referenced image %s",
			ref, shortID(users[0].container), shortID(id))
	}
	next, untagged = x.unname(name), []string{name}
	isSibling := func(n string) bool { return repository(n) == repository(name) }
	_, isTag := x.Tags[name]
	if tags, digests = next.names(id); isTag && !slices.ContainsFunc(tags, isSibling) {
		// A repository's last tag takes its digests with it.
		for _, d := range digests {
			if isSibling(d) {
				next, untagged = next.unname(d), append(untagged, d)
			}
		}
	}
	tags, digests = next.names(id)
	if len(tags)+len(digests) == 0 && conflict == nil {
		next, deleted = next.drop(id), []string{id}
	}
	return next, familiars(untagged), deleted, nil
}

// deleteConflict returns why the image may not be deleted, or nil.
func deleteConflict(id string, force bool, users []user) error {
	for _, u := range users {
		if u.mounted {
			return fault.Conflict("conflict: unable to delete %s (cannot be forced) - image is being used by running container %s", shortID(id), shortID(u.container))
		}
	}
	if len(users) > 0 && !force {
		return fault.Conflict("conflict: unable to delete %s (must be forced) - image is being used by stopped container %s", shortID(id), shortID(users[0].container))
	}
	return nil
}

// oneRepository reports whether the names are at most one tag and any digests
// of a single repository.
func oneRepository(tags, digests []string) bool {
	all := append(slices.Clone(tags), digests...)
	if len(all) == 0 || len(tags) > 1 {
		return false
	}
	return !slices.ContainsFunc(all, func(n string) bool { return repository(n) != repository(all[0]) })
}
