// SPDX-License-Identifier: BSD-2-Clause

package fileline

import (
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/compose-spec/compose-go/v2/template"

	"satld/internal/model/reason"
)

// search looks for the subject of one message.
type search struct {
	*Files
	reason.Subject
	// unmerged is set if the message is about one of the files, which a later one may override.
	unmerged bool
}

// shortKeys are the other ways to write the keys of a service that the daemon names.
var shortKeys = map[string]string{
	"deploy.resources.limits.memory":       "mem_limit",
	"deploy.resources.reservations.memory": "mem_reservation",
}

// find returns the line of the subject.
func (s search) find() (_ node, ok bool) {
	if n, ok := s.findUnread(); ok || s.Path() == "" {
		return n, ok
	}
	path := strings.Split(s.Path(), ".")
	found, owners := s.walk(path)
	if short, ok := shortKeys[strings.Join(path[min(2, len(path)):], ".")]; ok && len(found) == 0 {
		found = inEffect(get(s.withBases(owners), short))
	}
	if s.Interpolating {
		return s.findVariable(found)
	}
	if labels := s.findLabel(owners); path[len(path)-1] == "labels" && len(labels) > 0 {
		return s.last(labels)
	}
	if n, ok := only(s.quoted(found)); ok && len(path) > 2 {
		return n, true
	}
	if n, ok := s.last(found); ok {
		return n, true
	}
	return only(owners)
}

// roots returns the documents that can have the subject.
func (s search) roots() []node {
	all := s.all()
	if i := slices.IndexFunc(s.read, func(f *file) bool { return f.name == s.File }); i >= 0 {
		return s.merged(s.read[i]) // the files before it have passed
	}
	if s.Interpolating {
		return all
	}
	return s.merged(s.given...)
}

// walk returns the definitions of a path, and those of its service, network or other object.
func (s search) walk(path []string) (found, owners []node) {
	found, inServices := s.roots(), path[0] == "services"
	for depth := 0; len(path) > 0 && len(found) > 0; depth++ {
		if depth == 2 && inServices && !s.Interpolating { // a base has its own name at that time
			found = s.withBases(found)
		}
		var next []node
		if next, path = s.step(found, path); len(next) == 0 && found[0].isList() {
			break // the list is as near as it gets
		}
		if found = next; depth == 1 {
			owners = found
		}
	}
	return found, owners
}

// step follows the first key of a path, which may have dots.
func (s search) step(from []node, path []string) (_ []node, rest []string) {
	if path[0] == "*" || path[0] == "[]" {
		return children(from), path[1:]
	}
	if index, err := strconv.Atoi(path[0]); err == nil && slices.ContainsFunc(from, node.isList) {
		return s.items(from, index, path[1:]), path[1:]
	}
	for n := len(path); n > 0; n-- {
		found := get(from, strings.Join(path[:n], "."))
		if len(found) > 0 && s.unmerged {
			return found, path[n:]
		} else if len(found) > 0 {
			return inEffect(found), path[n:]
		}
	}
	return nil, nil
}

// items returns the items that an index can mean. The loaders join lists, drop duplicates and expand ranges of ports,
// so an index only counts while the first file is validated.
func (s search) items(lists []node, index int, rest []string) []node {
	items := children(lists)
	if len(items) == 1 {
		return items
	}
	values := map[string]bool{}
	for _, item := range items {
		values[item.value.Value] = true
	}
	scalars := filter(items, node.isScalar)
	distinct := len(values) == len(scalars)+min(len(items)-len(scalars), 1)
	if s.File == s.given[0].name && len(lists) == 1 && distinct && index < len(items) {
		return items[index : index+1]
	}
	if len(rest) > 0 && (len(scalars) == 0 || s.Kind == reason.UnknownKey) {
		return items // the rest of the path may be in only one
	}
	return nil
}

// last returns the definition that counts.
func (s search) last(definitions []node) (_ node, ok bool) {
	values := filter(definitions, func(n node) bool { return n.isScalar() && n.value.ShortTag() != "!!null" })
	overrides := !s.unmerged && !strings.Contains(s.Path(), "*") && len(values) > 0 && len(values) == len(definitions)
	// Items of one list do not override each other.
	if overrides && (len(values) == 1 || !hasIndex(s.Path())) {
		return values[len(values)-1], true
	}
	return only(definitions)
}

func hasIndex(path string) bool {
	return slices.ContainsFunc(strings.Split(path, "."), func(key string) bool { return strings.Trim(key, "0123456789[]") == "" })
}

// quoted returns the values and keys in and just below some nodes that the message quotes, or a field of which it quotes.
func (s search) quoted(nodes []node) []node {
	below := children(nodes)
	candidates := slices.Concat(filter(nodes, node.isScalar), below, children(below))
	for _, quoted := range s.Values {
		found := filter(candidates, func(n node) bool {
			value := s.value(n)
			fields := strings.FieldsFunc(value, func(r rune) bool { return strings.ContainsRune(":=/", r) })
			return value == quoted || n.name() == quoted || slices.Contains(fields, quoted) || slices.Contains(strings.Split(value, ":"), quoted)
		})
		if len(found) > 0 {
			return found
		}
	}
	return nil
}

// findLabel returns the definitions of the refused label. A few labels can be on both a service and its containers.
func (s search) findLabel(service []node) []node {
	service = s.withBases(service)
	ofContainer := inEffect(get(inEffect(get(service, "labels")), s.Value))
	ofService := inEffect(get(inEffect(get(inEffect(get(service, "deploy")), "labels")), s.Value))
	if len(ofService) > 0 && (len(ofContainer) == 0 || s.Key == "deploy.labels") {
		return ofService
	}
	return ofContainer
}

// findUnread returns the value that names the file which could not be read.
func (s search) findUnread() (_ node, ok bool) {
	if s.Unread == "" {
		return node{}, false
	}
	return only(s.scalars(func(n node) bool { return n.value.Value != "" && s.path(n) == s.Unread }))
}

// findVariable returns the one of some values whose variables the message is about.
func (s search) findVariable(values []node) (_ node, ok bool) {
	if n, ok := only(values); ok {
		return n, true
	}
	return only(filter(values, func(n node) bool {
		_, err := s.substitute(n.value.Value)
		if missing := new(template.MissingRequiredError); errors.As(err, &missing) {
			return slices.Contains(s.Values, missing.Variable)
		}
		return err != nil
	}))
}

// scalars returns those of all files that match.
func (f *Files) scalars(match func(node) bool) (found []node) {
	for _, root := range f.all() {
		for n := range root.written() {
			if n.isScalar() && match(n) {
				found = append(found, n)
			}
		}
	}
	return found
}
