// SPDX-License-Identifier: BSD-2-Clause

package fileline

import (
	"slices"
	"strconv"
	"strings"

	"github.com/agext/levenshtein"
	"github.com/compose-spec/compose-go/v2/schema"
	"github.com/compose-spec/compose-go/v2/tree"

	"satld/internal/model/reason"
)

// maxTypos is the edit distance up to which a key is taken for a misspelled one.
const maxTypos = 2

const ofService = "services.*."

// isSection reports whether a key at the top of a file has names below it.
func isSection(key string) bool {
	return slices.Contains([]string{"services", "networks", "volumes", "secrets", "configs"}, key)
}

// outdentedKey returns the service of the subject if it has the name of a service's key, and nothing to run.
func (s search) outdentedKey() (_ node, ok bool) {
	path := strings.Split(s.Path(), ".")
	if len(path) < 2 || path[0] != "services" || s.Interpolating || !slices.Contains(schema.AttributePaths(), tree.Path(ofService+path[1])) {
		return node{}, false
	}
	definitions := get(get(s.all(), "services"), path[1])
	if isService(children(definitions)) {
		return node{}, false
	}
	return only(definitions)
}

func isService(keys []node) bool {
	return slices.ContainsFunc(keys, func(n node) bool { return slices.Contains([]string{"image", "build", "extends"}, n.name()) })
}

// keyAdvice returns the end of a message about an unknown or misplaced key, or "". below are the keys of its value.
func (s search) keyAdvice(below []node) string {
	if s.Kind != reason.UnknownKey {
		return ""
	}
	if strings.Contains(s.Path(), noBreakSpace) {
		return ": it" + hasNoBreakSpace
	}
	path := strings.Split(s.Path(), ".")
	for i, part := range path {
		if _, err := strconv.Atoi(part); err == nil {
			path[i] = tree.PathMatchList
		}
	}
	key, parent := path[len(path)-1], path[:len(path)-1]
	if len(parent) == 0 && isService(below) {
		return ": if it is a service, indent it under services"
	}
	if len(parent) == 1 && isSection(parent[0]) {
		return "" // it is a name, and no key
	}
	var nearest string
	var homes []string // where a service has such a key
	limit := min(maxTypos, len(key)/2)
	for _, known := range schema.AttributePaths() {
		isSibling := tree.NewPath(append(slices.Clip(parent), known.Last())...).Matches(known)
		distance := levenshtein.Distance(strings.ToLower(key), known.Last(), nil)
		switch {
		case isSibling && known.Last() == key:
			return "" // Compose has it, but services do not
		case isSibling && distance <= limit:
			nearest, limit = known.Last(), distance-1
		case known.Last() == key && strings.HasPrefix(string(known), ofService):
			homes = append(homes, strings.TrimSuffix(strings.TrimPrefix(string(known), ofService), key))
		}
	}
	switch {
	case slices.Contains(homes, ""):
		return ": it belongs directly under a service, so check its indentation"
	case nearest != "":
		return ": did you mean " + nearest + "?"
	case len(homes) == 1:
		return ": it belongs under " + strings.TrimRight(homes[0], ".[]*")
	}
	return ""
}
