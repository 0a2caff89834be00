// SPDX-License-Identifier: BSD-2-Clause

package fileline

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/agext/levenshtein"
	"github.com/compose-spec/compose-go/v2/schema"
	"github.com/compose-spec/compose-go/v2/tree"
)

// maxTypos is the edit distance up to which a key is taken for a misspelled one.
const maxTypos = 2

const ofService = "services.*."

// synonyms are the words of Dockerfiles and of `docker run` for keys of a service. They are too different to pass for typos.
var synonyms = map[string]string{
	"cmd": "command", "env": "environment", "envs": "environment", "workdir": "working_dir", "publish": "ports",
	"mount": "volumes", "mounts": "volumes", "memory": "mem_limit", "healthcheck.cmd": "test", "healthcheck.command": "test",
}

// isSection reports whether a key at the top of a file has names below it.
func isSection(key string) bool {
	return slices.Contains([]string{"services", "networks", "volumes", "secrets", "configs"}, key)
}

var notInName = regexp.MustCompile(`[^a-zA-Z0-9._-]+`)

// outdentedKey returns the service of the subject if it has the name of a service's key, and nothing to run.
func (s search) outdentedKey() (_ node, ok bool) {
	path := strings.Split(s.Path, ".")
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

// advice returns the end of a message about an unknown or misplaced key, or "". below are the keys of its value.
func (s search) advice(below []node) string {
	if s.Mapping {
		return ": write the item as '- NAME=value', or as 'NAME: value' without the dash"
	}
	if !s.Unknown {
		return ""
	}
	if strings.Contains(s.Path, noBreakSpace) {
		return ": it" + hasNoBreakSpace
	}
	path := strings.Split(s.Path, ".")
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
		return ": use only letters, digits, dots, dashes and underscores, as in " + cmp.Or(strings.Trim(notInName.ReplaceAllString(key, "-"), "-"), "app")
	}
	inService := strings.Join(path[min(2, len(path)):], ".")
	if synonym := synonyms[strings.ToLower(inService)]; synonym != "" && path[0] == "services" {
		return ": did you mean " + synonym + "?"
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
	var inner []string // the homes that are just below its parent
	for _, home := range homes {
		if rest, ok := strings.CutPrefix(home, strings.TrimSuffix(inService, key)); ok && len(parent) > 2 && strings.Count(rest, ".") == 1 {
			inner = append(inner, strings.TrimSuffix(rest, "."))
		}
	}
	switch {
	case slices.Contains(homes, ""):
		return ": it belongs directly under a service, so check its indentation"
	case nearest != "":
		return ": did you mean " + nearest + "?"
	case len(homes) == 1:
		return ": it belongs under " + strings.TrimRight(homes[0], ".[]*")
	case len(inner) > 0:
		return ": it belongs under " + strings.Join(slices.Sorted(slices.Values(inner)), " or ")
	}
	return ": remove it, or begin its name with x- to keep it as a note"
}
