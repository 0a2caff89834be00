// SPDX-License-Identifier: BSD-2-Clause

package fileline

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/agext/levenshtein"

	"satld/internal/model/reason"
)

// fixedSteps are the next steps that do not depend on the file.
var fixedSteps = map[reason.Mistake]string{
	reason.DependencyCycle: "None of them could start first: remove one of these from depends_on or links.",
	reason.NoNumber:        "Write a number, such as 2.",
	reason.NoBoolean:       "Write true or false.",
	reason.BadPort:         `Write a port in quotes, as "PUBLISHED:TARGET" with numbers up to 65535, such as "8080:80" or "127.0.0.1:53:53/udp".`,
	reason.BadDuration:     "Write a number and its unit without a space, such as 500ms, 30s, 1m30s or 2h.",
	reason.BadSize:         "Write a number and the unit K, M or G, such as 512M.",
	reason.BadProbeTest:    `Begin the list with CMD, as in ["CMD", "curl", "-f", "http://localhost/"], or write the command as one string.`,
	reason.NoEnvFile:       "Create the file, or correct its path, which starts at the Compose file. If it is optional, write the item as {path: FILE, required: false}.",
}

// nextStep returns the lines to add to a message about a common mistake, or "". at is the zero node if its line is unknown.
func (f *Files) nextStep(message string, at node) string {
	kind, name := reason.MistakeOf(message)
	step := fixedSteps[kind]
	switch kind {
	case reason.UndeclaredVolume:
		step = f.declare("volumes", name, key(name)+" {}") + "\nIf you mean a directory beside the file, write ./" + name + " instead."
	case reason.UndeclaredNetwork:
		step = f.declare("networks", name, key(name)+" {}")
	case reason.UndeclaredSecret:
		step = f.declare("secrets", name, key(name), "  file: ./"+name+".txt")
	case reason.UndeclaredConfig:
		step = f.declare("configs", name, key(name), "  file: ./"+name+".conf")
	case reason.UnknownDependency:
		step = f.unknownDependency(name)
	case reason.UnknownService:
		step = f.listServices(name)
	case reason.NothingToRun:
		step = "Name its image, or write 'build: .' to build one from a Dockerfile:" + block("services:", "  "+key(name), "    image: IMAGE:TAG")
	case reason.NoList, reason.NoMapping, reason.NoString:
		step = rewrite(kind, at)
	}
	if step == "" {
		return ""
	}
	return "\n" + step
}

// block returns lines of YAML as the end of a message.
func block(lines ...string) string { return "\n  " + strings.Join(lines, "\n  ") }

var plainKey = regexp.MustCompile(`^[a-zA-Z_][\w.-]*$`)

func key(name string) string {
	if !plainKey.MatchString(name) {
		name = strconv.Quote(name)
	}
	return name + ":"
}

// declared returns the names in a section such as volumes.
func (f *Files) declared(section string) (names []string) {
	for _, n := range children(get(f.merged(f.given...), section)) {
		names = append(names, n.name())
	}
	return slices.Compact(slices.Sorted(slices.Values(names)))
}

// didYouMean returns a question for the name that is nearest to a misspelled one, with a space after it, or "".
func didYouMean(name string, known []string) (question string) {
	limit := min(maxTypos, len(name)/2)
	for _, other := range known {
		distance := levenshtein.Distance(name, other, nil)
		if distance == 2 && slices.Equal(slices.Sorted(slices.Values([]byte(name))), slices.Sorted(slices.Values([]byte(other)))) {
			distance = 1 // two letters are swapped
		}
		if distance <= limit {
			question, limit = "Did you mean "+other+"? ", distance-1
		}
	}
	return question
}

func (f *Files) declare(section, name string, lines ...string) string {
	for i := range lines {
		lines[i] = "  " + lines[i]
	}
	where := "at the end of the file"
	if existing := get(f.merged(f.given...), section); len(existing) > 0 { // a second such key would be the next error
		where = fmt.Sprintf("in the section %s at %s", section, existing[0].at())
	}
	return didYouMean(name, f.declared(section)) + "To declare " + name + ", add it " + where + ":" + block(slices.Insert(lines, 0, section+":")...)
}

func (f *Files) unknownDependency(name string) string {
	if slices.Contains(f.declared("services"), name) {
		return "No profile of " + name + " is active: add --profile, or give both services the same profiles."
	}
	return f.listServices(name) + " Name one of them, or add the service " + name + "."
}

func (f *Files) listServices(misspelled string) string {
	names := f.declared("services")
	if len(names) == 0 {
		return "The file has no services."
	}
	return didYouMean(misspelled, names) + "The file has these services: " + strings.Join(names, ", ") + "."
}

// rewrite shows a value in the form that its key needs.
func rewrite(kind reason.Mistake, n node) string {
	if n.value == nil {
		return ""
	}
	name, text := key(n.name()), n.value.Value
	variable, value, assigns := strings.Cut(text, "=")
	switch {
	case kind == reason.NoString && n.isScalar():
		return "Put the value in quotes: " + strconv.Quote(text)
	case kind == reason.NoString:
		return "Write one value, without dashes, brackets or keys."
	case kind == reason.NoList && n.isScalar():
		return "Write it as a list, with a dash and a space before each item:" + block(name, "  - "+strconv.Quote(text))
	case kind == reason.NoList:
		return "Write it as a list, with a dash and a space before each item."
	case n.isScalar() && assigns:
		return "Write each key on a line of its own:" + block(name, "  "+key(variable)+" "+strconv.Quote(value))
	case n.isList():
		return "Write 'key:' or 'key: value' on each line, without the dash."
	}
	return "Write its keys below it, indented, each as 'key: value'."
}
