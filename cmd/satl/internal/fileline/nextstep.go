// SPDX-License-Identifier: BSD-2-Clause

package fileline

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/compose-spec/compose-go/v2/cli"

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
		step = s.declare("volumes", name, key(name)+" {}") + "\nIf you mean a directory beside the file, write ./" + name + " instead."
		if strings.Contains(name, "/") { // no volume can have this name
			step = "A directory beside the file begins with a dot: write ./" + name + " instead."
		}
	case reason.UndeclaredNetwork:
		step = s.declare("networks", name, key(name)+" {}")
	case reason.UndeclaredSecret:
		step = s.declare("secrets", name, key(name), "  file: ./"+name+".txt")
	case reason.UndeclaredConfig:
		step = s.declare("configs", name, key(name), "  file: ./"+name+".conf")
	case reason.UnknownDependency:
		step = s.unknownDependency(name)
	case reason.UnknownService:
		step = s.listServices(name)
	case reason.NothingToRun:
		if base := s.omittedBase(name); base != "" {
			step = "The service is also in " + base + ", which -f leaves out. To merge the files, put '-f " + base + "' before the first -s."
		}
	case reason.NoEnvFile:
		step = createFile(name) + " If it is optional, write the item as {path: FILE, required: false}."
	case reason.MissingFile:
		if _, named := s.findUnread(); named { // else its path may start elsewhere
			step = createFile(name)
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
func didYouMean(name string, known []string) string {
	if nearest := typo.Nearest(name, known); nearest != "" {
		return "Did you mean " + nearest + "? "
	}
	return ""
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

// omittedBase returns the usual Compose file beside the first given one, if it was not read and has a service, or "".
func (f *Files) omittedBase(service string) string {
	for _, name := range cli.DefaultFileNames {
		name = filepath.Join(filepath.Dir(f.given[0].name), name)
		text, err := os.ReadFile(name)
		if err != nil {
			continue
		}
		base := Files{Dir: f.Dir, Env: f.Env}
		base.Add(name, text)
		if slices.ContainsFunc(f.read, func(r *file) bool { return r.name == name }) || !slices.Contains(base.declared("services"), service) {
			return ""
		}
		return base.given[0].shortName()
	}
	return ""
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
