// SPDX-License-Identifier: BSD-2-Clause

package fileline

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"satld/cmd/satl/internal/typo"
	"satld/internal/model/reason"
	"satld/internal/model/refusal"
	"satld/internal/model/remedy"
)

// fixedSteps are the next steps that do not depend on the file.
var fixedSteps = map[refusal.Kind]string{
	reason.BadPort:              `Write a port in quotes, as "PUBLISHED:TARGET" with numbers up to 65535, such as "8080:80" or "127.0.0.1:53:53/udp".`,
	reason.BadDuration:          "Write a number and its unit without a space, such as 500ms, 30s, 1m30s or 2h.",
	reason.BadSize:              "Write a number and the unit K, M or G, such as 512M.",
	refusal.BadRestartCondition: "Write any, on-failure or none.",
	reason.BadMode:              "Write replicated, global, replicated-job or global-job.",
}

// nextStep returns the lines to add to a message about a common mistake, or "".
func (s search) nextStep() string {
	step, name := fixedSteps[s.Kind], s.Value
	switch s.Kind {
	case reason.UndeclaredVolume:
		step = s.declare("volumes", name, " {}") + "\nIf you mean a directory beside the file, write ./" + name + " instead."
		if strings.Contains(name, "/") { // no volume can have this name
			step = "A directory beside the file begins with a dot: write ./" + name + " instead."
		}
	case reason.UndeclaredNetwork:
		step = s.declare("networks", name, " {}")
	case reason.UndeclaredSecret:
		step = s.declare("secrets", name, "\n      file: ./"+name+".txt")
	case reason.UndeclaredConfig:
		step = s.declare("configs", name, "\n      file: ./"+name+".conf")
	case reason.UnknownDependency:
		step = s.unknownDependency(name)
	case reason.UnknownService:
		step = s.listServices(name)
	case reason.MissingFile:
		if _, named := s.findUnread(); named { // else its path may start elsewhere
			step = createFile(s.Unread)
		}
	case reason.UnsetVariable:
		step = s.howToSet(name)
	case refusal.MissingNetwork:
		step = createExternal(remedy.Command("network", "create", "-d", "overlay", "--attachable", name), "remove 'external: true' to let the project create it")
	case reason.MissingSecret:
		step = createExternal(remedy.Command("secret", "create", name, "FILE"), "replace 'external: true' by 'file: FILE'")
	case reason.MissingConfig:
		step = createExternal(remedy.Command("config", "create", name, "FILE"), "replace 'external: true' by 'file: FILE'")
	}
	if step == "" {
		return ""
	}
	return "\n" + step
}

// declared returns the names in a section such as volumes.
func (f *Files) declared(section string) (names []string) {
	for _, n := range children(get(f.merged(f.given...), section)) {
		names = append(names, n.name())
	}
	return slices.Compact(slices.Sorted(slices.Values(names)))
}

// didYouMean returns a question for the name that is nearest to a misspelled one, with a space after it, or "".
func didYouMean(name string, known []string) string {
	if nearest := typo.Nearest(name, known); nearest != "" {
		return "Did you mean " + nearest + "? "
	}
	return ""
}

// declare shows the declaration of a name, whose value is the rest of the YAML.
func (f *Files) declare(section, name, value string) string {
	where := "at the end of the file"
	if existing := get(f.merged(f.given...), section); len(existing) > 0 { // a second such key would be the next error
		where = fmt.Sprintf("in the section %s at %s", section, existing[0].at())
	}
	return didYouMean(name, f.declared(section)) + fmt.Sprintf("To declare %s, add it %s:\n  %s:\n    %[1]s:%[4]s", name, where, section, value)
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

// createExternal returns the next step for something that the project uses, but does not create.
func createExternal(create, otherwise string) string {
	return "An external one must exist before the deploy. Create it with " + create + ", or " + otherwise + "."
}

// createFile returns the next step for a file that is missing.
func createFile(path string) string {
	const step = "Create the file, or correct its path, which starts at the Compose file."
	name, others := filepath.Base(path), typo.NamesIn(filepath.Dir(path))
	for _, end := range []string{".example", ".sample", ".template", ".dist"} {
		if slices.Contains(others, name+end) {
			return "Copy " + name + end + " to " + name + ", and fill in its values."
		}
	}
	return didYouMean(name, others) + step
}

// maxNearby is how many files a hint names.
const maxNearby = 5

// FindComposeFile returns the next step for a current directory that has no Compose file.
func FindComposeFile() string {
	const step = "Change to the directory of the project, or name its file with --file."
	here, _ := filepath.Glob("*compose*.y*ml*") // only a bad pattern is an error
	below, _ := filepath.Glob("*/*compose.y*ml")
	found := slices.Concat(here, below)
	if len(found) == 0 {
		return step
	}
	return "Found " + strings.Join(found[:min(len(found), maxNearby)], ", ") + ". " + step
}
