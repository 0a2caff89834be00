// SPDX-License-Identifier: BSD-2-Clause

// Package buildhelp gives a failed build its cause in plain words, and a next step.
package buildhelp

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/distribution/reference"

	"satld/cmd/satl/internal/typo"
	"satld/internal/model/reason"
	"satld/internal/util/fault"
)

// Build is what the client knows about a build.
type Build struct {
	Context, File string // absolute; "" unless the context is a local directory
	Project       string // the directory of the Compose project; "" for `satl build`
	Images        typo.Images
}

// help is a cause and a next step. Without a cause, BuildKit's words are clear enough.
type help struct{ cause, step string }

// Explain rewords the error of a build, which may be nil.
func (b Build) Explain(ctx context.Context, err error) error {
	if err == nil || ctx.Err() != nil {
		return err
	}
	at := failedIn(err)
	return fault.Reword(err, func(message string) string {
		kind, name, text := reason.OfBuild(message)
		h := b.helpWith(ctx, kind, name, text, at)
		return strings.TrimSpace(at.place() + cmp.Or(h.cause, text) + "\n" + h.step)
	})
}

var fixedHelp = map[reason.BuildFailure]help{
	reason.NoFirstStage:   {"the file does not begin with FROM", "Name the base image first, as in: FROM debian:13"},
	reason.NoInstructions: {"the build file has no instructions", "Check that it was saved. It begins with its base image, as in: FROM debian:13"},
	reason.UnquotedSpace:  {"", `Put a value with spaces in quotes, as in NAME="a b". A comment needs a line of its own.`},
	reason.UnclosedValue:  {"a quote is not closed", "Add the closing quote, or put a backslash before a quote that belongs to the value."},
	reason.CopyOntoFile: {
		"the destination is a file in the image, but must be a directory",
		"Choose another one. If an earlier COPY was meant to create a directory, end its destination with a slash.",
	},
}

var examples = map[string]string{
	"FROM": "FROM debian:13, or FROM debian:13 AS build", "COPY": "COPY app.py /app/", "ADD": "ADD app.tar /app/",
	"ENV": "ENV NAME=value", "LABEL": "LABEL name=value", "ARG": "ARG NAME=value", "WORKDIR": "WORKDIR /app", "USER": "USER nobody",
	"EXPOSE": "EXPOSE 8080", "VOLUME": "VOLUME /data", "HEALTHCHECK": "HEALTHCHECK CMD curl -f http://localhost/",
}

func (b Build) helpWith(ctx context.Context, kind reason.BuildFailure, name, text string, at instruction) help {
	if (kind == reason.NoSource || kind == reason.CopyOntoFile || kind == reason.BadArguments) && slices.Contains(at.args, "#") {
		return help{"# is read as an argument", "Move the comment to a line of its own."}
	}
	switch kind {
	case reason.NoSource:
		return b.noSource(name, at)
	case reason.NoTarget:
		return b.noTarget(name)
	case reason.NoBaseImage:
		return b.noBaseImage(ctx, name, text, at)
	case reason.BadBaseName, reason.BlankBaseName:
		return b.badBaseName(at)
	case reason.UnknownInstruction:
		for known, example := range examples {
			if strings.HasPrefix(strings.ToUpper(name), known) { // none is the start of another
				return help{step: "Did you mean " + known + "? Write it as in: " + example}
			}
		}
		return help{step: `If it continues the line above, end that line with a backslash. If it is a command, put RUN before it.`}
	case reason.BadArguments:
		if example := examples[name]; example != "" {
			return help{step: "Write it as in: " + example}
		}
	case reason.RunExits:
		h := runExits(name)
		h.step = b.withOrder(h.step, at)
		return h
	case reason.RunNoProgram:
		return noProgram(name)
	case reason.RunNoUser:
		return help{"the image has no user " + name, "Create it with RUN before the line USER, or give USER a number, such as 1000."}
	case reason.RunNoSecret:
		return help{"RUN needs the secret " + name + ", which the build was not given", b.either(
			"Declare it in the section secrets of the Compose file, and list it in the key secrets under build.",
			"Add --secret id="+name+",src=FILE.")}
	}
	return fixedHelp[kind]
}

// either returns the words for the command that builds.
func (b Build) either(compose, flags string) string {
	if b.Project != "" {
		return compose
	}
	return flags
}

func runExits(code string) help {
	h := help{cause: "the command of this step has failed, exit code: " + code}
	switch code {
	case "126":
		h.step = "Shells use that code for a file that cannot be executed. If it is a script, copy it with COPY --chmod=755."
	case "127":
		h.step = "Shells use that code for a missing program. Correct its name, install it in an earlier RUN, or choose a base image that has it."
	default:
		h.step = "Correct the command or the files that it uses, and build again."
	}
	h.step = "Its output above has the reason (--quiet hides it). " + h.step
	return h
}

func noProgram(name string) help {
	if name == "/bin/sh" {
		return help{"RUN needs a shell, which the base image lacks", "Choose a base image with a shell, or do this in an earlier stage and take the result with COPY --from."}
	}
	return help{fmt.Sprintf("the image has no program %q", name), "Correct its name, or install it in an earlier RUN. In brackets, each argument is an item of its own."}
}

var stageName = regexp.MustCompile(`(?im)^\s*FROM\s.*\sAS\s+(\S+)`)

func stagesIn(file []byte) (names []string) {
	for _, m := range stageName.FindAllSubmatch(file, -1) {
		names = append(names, string(m[1]))
	}
	return names
}

func (b Build) noTarget(name string) help {
	h := help{cause: "the build file has no stage " + name}
	setting := b.either("the key target", "--target")
	file, err := os.ReadFile(b.File)
	switch stages := stagesIn(file); {
	case err != nil: // it is not on this machine
		h.step = "Give " + setting + " a name that follows AS in a line FROM."
	case len(stages) == 0:
		h.step = "None of its stages has a name. Remove " + setting + ", or add AS " + name + " to a line FROM."
	default:
		h.step = "It has these stages: " + strings.Join(stages, ", ") + ". Give " + setting + " one of them."
	}
	return h
}

func (b Build) badBaseName(at instruction) help {
	if len(at.args) > 0 && strings.Contains(at.args[0], "$") {
		return help{step: "Declare each variable of " + at.args[0] + " before the first FROM, as in ARG NAME=value. " +
			b.either("The key args under build", "--build-arg") + " only sets variables that are declared."}
	}
	return help{step: "Write the image as NAME:TAG, with the name in lower case, as in debian:13."}
}

func (b Build) noBaseImage(ctx context.Context, name, text string, at instruction) help {
	if ref, err := reference.ParseNormalizedNamed(name); err == nil {
		name = reference.FamiliarString(ref)
	}
	// BuildKit takes an unknown stage for an image.
	if stages := stagesIn(at.file); len(stages) > 0 && at.from != "" && !strings.ContainsAny(at.from, ":/@$") {
		return help{
			at.from + " is no stage of this file, and no image of that name is available",
			"The file has these stages: " + strings.Join(stages, ", ") + ". Name one of them after from=.",
		}
	}
	h := help{cause: "cannot get image " + name + ": "}
	switch kind, detail := reason.OfLookup(text); kind {
	case reason.Unreachable:
		h.cause += "its registry cannot be reached (" + detail + ")"
		h.step = "Check its name and tag, and the node's network, DNS and proxy. Without a registry, bring the image with `satl load`."
	case reason.NoSuchImage:
		h.cause += "its registry does not have it"
		h.step = "Check its name and tag. If it is an image of your own, build it first."
	case reason.Denied:
		h.cause += "its registry does not have it, or wants a login"
		h.step = "Check its name and tag. For a private image, run `satl login` with the name of its registry."
	default:
		return help{}
	}
	meant := typo.OfImage(ctx, b.Images, name)
	if stage := typo.Nearest(strings.TrimSuffix(name, ":latest"), stagesIn(at.file)); stage != "" && !slices.Contains(at.args, stage) {
		meant = "Did you mean the stage " + stage + "? It must come before this line."
	}
	h.step = strings.TrimSpace(meant + " " + h.step)
	return h
}
