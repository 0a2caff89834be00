// SPDX-License-Identifier: BSD-2-Clause

package fileline

import (
	"fmt"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/compose-spec/compose-go/v2/cli"
	"github.com/distribution/reference"

	"satld/cmd/satl/internal/typo"
	"satld/internal/model/reason"
	"satld/internal/model/remedy"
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

	reason.BadRestart:          `Write always, unless-stopped, on-failure, or "no" with its quotes.`,
	reason.BadPullPolicy:       "Write always, missing, never or build.",
	reason.BadVolumeItem:       "Write an item as SOURCE:TARGET without spaces, such as ./data:/data. An item with keys needs type, source and target.",
	reason.BadDependencyItem:   "Write either a list of names, or each name without a dash and with a condition:" + block("depends_on:", "  SERVICE:", "    condition: service_healthy"),
	reason.BadExtraHost:        `Write an item as "NAME:ADDRESS", such as "db:192.0.2.7".`,
	reason.OpenCommandQuote:    `Close each quote in the command, or write it as a list, such as ["echo", "it's"].`,
	reason.NamedReplicas:       "Remove container_name. Other services reach all replicas by the name of the service.",
	reason.VolumeWithValue:     "Write nothing after the colon. To mount a directory instead, name it in the volumes of the service, as in ./data:/data.",
	reason.NoServices:          "Begin the file with a service:" + block("services:", "  web:", "    image: IMAGE:TAG"),
	reason.TooLittleMemory:     "A number without a unit is bytes. Add the unit M or G, as in 512M.",
	reason.RepeatedPort:        "Give each item another published port, which is the number before the colon.",
	reason.BadRestartCondition: "Write any, on-failure or none.",
	reason.BadMode:             "Write replicated, global, replicated-job or global-job.",
	reason.BadConstraint:       "Compare with == or !=, as in node.role == manager.",
}

// nextStep returns the lines to add to a message about a common mistake, or "". at is the zero node if its line is unknown.
func (f *Files) nextStep(message string, at node) string {
	kind, name := reason.MistakeOf(message)
	step := fixedSteps[kind]
	switch kind {
	case reason.UndeclaredVolume:
		step = f.declare("volumes", name, key(name)+" {}") + "\nIf you mean a directory beside the file, write ./" + name + " instead."
		if strings.Contains(name, "/") { // no volume can have this name
			step = "A directory beside the file begins with a dot: write ./" + name + " instead."
		}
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
		if ext := path.Ext(name); ext == ".yaml" || ext == ".yml" {
			step = "Name a file with -f before the command, as in " + remedy.Command("compose", "-f", name, "up") + ". If it only adds to another file, name that first with another -f."
		}
	case reason.NothingToRun:
		step = "Name its image, or write 'build: .' to build one from a Dockerfile:" + block("services:", "  "+key(name), "    image: IMAGE:TAG")
		if base := f.omittedBase(name); base != "" {
			step = "The service is also in " + base + ", which -f leaves out. To merge the files, put '-f " + base + "' before the first -f."
		}
	case reason.NoEnvFile:
		step = createFile(name) + " If it is optional, write the item as {path: FILE, required: false}."
	case reason.MissingFile:
		step = createFile(name)
	case reason.NoContent:
		step = "Put its content into a file, and name that:" + block(key(name), "  file: ./"+name+".txt")
	case reason.UnsetVariable:
		step = f.howToSet(name)
	case reason.MissingNetwork:
		step = createExternal(remedy.Command("network", "create", "-d", "overlay", "--attachable", name), "remove 'external: true' to let the project create it")
	case reason.MissingSecret:
		step = createExternal(remedy.Command("secret", "create", name, "FILE"), "replace 'external: true' by 'file: FILE'")
	case reason.MissingConfig:
		step = createExternal(remedy.Command("config", "create", name, "FILE"), "replace 'external: true' by 'file: FILE'")
	case reason.BadImage:
		step = renameImage(name)
	case reason.RelativePath:
		step = makeAbsolute(name, at)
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

// renameImage returns the next step for a name that no image can have.
func renameImage(name string) string {
	unquoted := strings.Trim(name, typographicQuotes)
	repository, tag := unquoted, ""
	if i := strings.LastIndexByte(unquoted, ':'); i >= 0 {
		repository, tag = unquoted[:i], unquoted[i:]
	}
	if mended := strings.ToLower(repository) + tag; reference.ReferenceRegexp.MatchString(mended) && mended != name {
		return "Write it as:" + block("image: "+mended)
	}
	return "Write an image as NAME:TAG, without spaces or https://, such as nginx:1.27 or ghcr.io/team/app:2."
}

const typographicQuotes = "\u2018\u2019\u201c\u201d"

var windowsDrive = regexp.MustCompile(`^[a-zA-Z]:`)

// makeAbsolute returns the next step for a path in the container that is relative. n is the value that has it.
func makeAbsolute(relative string, n node) string {
	const step = "A path in the container begins with a slash"
	absolute := path.Join("/", relative)
	switch {
	case windowsDrive.MatchString(relative):
		return "One letter and a colon are read as a drive of Windows. Write a directory as in ./data:/data, or give the volume a longer name."
	case n.value == nil || !n.isScalar():
		return step + ", as in " + absolute + "."
	case n.key != n.value:
		return step + ":" + block(key(n.name())+" "+strconv.Quote(absolute))
	}
	fields := strings.Split(n.value.Value, ":")
	if len(fields) == 1 {
		return "Write the source, a colon, and the path in the container:" + block("- "+strconv.Quote(fields[0]+":"+absolute))
	}
	if path.Clean(fields[1]) != path.Clean(relative) { // it has a variable
		return step + ", as in " + absolute + "."
	}
	fields[1] = absolute
	return step + ":" + block("- "+strconv.Quote(strings.Join(fields, ":")))
}

// rewrite shows a value in the form that its key needs.
func rewrite(kind reason.Mistake, n node) string {
	switch {
	case n.value == nil:
		return ""
	case kind == reason.NoString && n.isScalar():
		return "Put the value in quotes: " + strconv.Quote(n.value.Value)
	case kind == reason.NoString:
		return "Write one value, without dashes, brackets or keys. If they are part of it, put it in quotes."
	case n.isScalar() && (kind == reason.NoList || n.isBelowKey() && strings.HasPrefix(n.value.Value, "-")):
		return "Write it as a list, with a dash and a space before each item:" + asItems(n)
	case kind == reason.NoList:
		return "Write it as a list, with a dash and a space before each item."
	case n.isList():
		return "Write 'key:' or 'key: value' on each line, without the dash."
	case n.isScalar() && n.name() == "healthcheck" && !n.isBelowKey():
		return "Write the command under the key test:" + block("healthcheck:", "  test: "+strconv.Quote(n.value.Value))
	}
	if keys := asKeys(n); keys != "" {
		return "Write each key on a line of its own, with a colon and a space after it:" + keys
	}
	return "Write its keys below it, indented, each as 'key: value'."
}

func asItems(n node) string {
	lines := []string{key(n.name())}
	for _, part := range n.parts() {
		lines = append(lines, "  - "+quote(strings.TrimPrefix(part, "-")))
	}
	return block(lines...)
}

var assignment = regexp.MustCompile(`^([\w.-]+) ?[=:] ?(.*)`)

// asKeys returns a value such as A=b or image:app as keys, or "".
func asKeys(n node) string {
	lines := []string{key(n.name())}
	for _, part := range n.parts() {
		m := assignment.FindStringSubmatch(part)
		if m == nil || !n.isBelowKey() && !strings.Contains(part, "=") { // such as 'web: nginx:1'
			return ""
		}
		lines = append(lines, "  "+key(m[1])+" "+quote(m[2]))
	}
	return block(lines...)
}

// quote puts a value in quotes, unless it has them.
func quote(value string) string {
	if len(value) > 1 && strings.ContainsAny(value[:1], `"'`) && value[0] == value[len(value)-1] {
		return value
	}
	return strconv.Quote(value)
}
