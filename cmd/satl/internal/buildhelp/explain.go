// SPDX-License-Identifier: BSD-2-Clause

// Package buildhelp gives a failed build its line and its cause in plain words, and a next step if the files show one.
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

var (
	leadIn = regexp.MustCompile(`^failed to solve: (?:dockerfile parse error on line \d+: )?`)

	// These are the words of BuildKit and of the runtime, which reach the client only as text.
	failedRun     = regexp.MustCompile(`did not complete successfully: (.*)$`)
	exitCode      = regexp.MustCompile(`^exit code: (\d+)$`)
	noProgram     = regexp.MustCompile(`exec: "([^"]+)": .*(?:not found in \$PATH|no such file or directory)$`)
	noUser        = regexp.MustCompile(`unable to find user (\S+): no matching entries`)
	noSecret      = regexp.MustCompile(`secret (\S+): not found$`)
	noSource      = regexp.MustCompile(`failed to calculate checksum of ref \S+ .*"(.+)": not found$|^lstat (/.*): no such file or directory$`)
	noTarget      = regexp.MustCompile(`^target stage "(.+?)" could not be found`)
	noBaseImage   = regexp.MustCompile(`failed to resolve source metadata for (\S+): `)
	badBaseName   = regexp.MustCompile(`^failed to parse stage name |^base name .* should not be blank`)
	noFirstStage  = regexp.MustCompile(`^no build stage in current context`)
	unquotedSpace = regexp.MustCompile(`can't find = in `)
)

// Explain rewords the error of a build, which may be nil.
func (b Build) Explain(ctx context.Context, err error) error {
	if err == nil || ctx.Err() != nil {
		return err
	}
	at := failedIn(err)
	return fault.Reword(err, func(message string) string {
		text := leadIn.ReplaceAllString(message, "")
		h := b.helpWith(ctx, text, at)
		return strings.TrimSpace(at.place() + cmp.Or(h.cause, text) + "\n" + h.step)
	})
}

// nameIn returns what a message is about, or "" if the pattern does not match it.
func nameIn(text string, pattern *regexp.Regexp) string {
	if m := pattern.FindStringSubmatch(text); m != nil {
		return cmp.Or(m[1:]...)
	}
	return ""
}

func (b Build) helpWith(ctx context.Context, text string, at instruction) help {
	if why := nameIn(text, failedRun); why != "" { // first, because the message quotes the command
		return b.failedRun(why)
	}
	if (at.keyword == "COPY" || at.keyword == "ADD") && slices.Contains(at.args, "#") {
		return help{"# is read as an argument", "Move the comment to a line of its own."}
	}
	if missing := nameIn(text, noSource); missing != "" {
		return b.noSource(missing, at)
	}
	if stage := nameIn(text, noTarget); stage != "" {
		return b.noTarget(stage)
	}
	if image := nameIn(text, noBaseImage); image != "" {
		return b.noBaseImage(ctx, image, text, at)
	}
	switch {
	case badBaseName.MatchString(text) && len(at.args) > 0 && strings.Contains(at.args[0], "$"):
		return help{step: "Declare each variable of " + at.args[0] + " before the first FROM, as in ARG NAME=value. " +
			b.either("The key args under build", "--build-arg") + " only sets variables that are declared."}
	case noFirstStage.MatchString(text):
		return help{cause: "the file does not begin with FROM"}
	case unquotedSpace.MatchString(text):
		return help{step: `Put a value with spaces in quotes, as in NAME="a b". A comment needs a line of its own.`}
	}
	return help{}
}

func (b Build) failedRun(why string) help {
	if code := nameIn(why, exitCode); code != "" {
		return help{"the command of this step has failed, exit code: " + code, "Its output above has the reason (--quiet hides it)."}
	}
	if program := nameIn(why, noProgram); program != "" {
		return help{cause: fmt.Sprintf("the image has no program %q", program)}
	}
	if user := nameIn(why, noUser); user != "" {
		return help{"the image has no user " + user, "Create it with RUN before the line USER, or give USER a number, such as 1000."}
	}
	if id := nameIn(why, noSecret); id != "" {
		return help{"RUN needs the secret " + id + ", which the build was not given", b.either(
			"Declare it in the section secrets of the Compose file, and list it in the key secrets under build.",
			"Add --secret id="+id+",src=FILE.")}
	}
	return help{}
}

// either returns the words for the command that builds.
func (b Build) either(compose, flags string) string {
	if b.Project != "" {
		return compose
	}
	return flags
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
	file, _ := os.ReadFile(b.File) // one that is not on this machine has no stages to list
	if stages := stagesIn(file); len(stages) > 0 {
		h.step = "It has these stages: " + strings.Join(stages, ", ") + ". Give " + b.either("the key target", "--target") + " one of them."
	}
	return h
}

func (b Build) noBaseImage(ctx context.Context, name, text string, at instruction) help {
	if ref, err := reference.ParseNormalizedNamed(name); err == nil {
		name = reference.FamiliarString(ref)
	}
	h := help{cause: "cannot get image " + name + ": "}
	switch kind, detail := reason.OfLookup(text); kind {
	case reason.Unreachable:
		h.cause += "its registry cannot be reached (" + detail + ")"
		h.step = "Without a registry, bring the image with `satl load`."
	case reason.NoSuchImage:
		h.cause += "its registry does not have it"
	case reason.Denied:
		h.cause += "its registry does not have it, or wants a login"
		h.step = "For a private image, run `satl login` with the name of its registry."
	default:
		return help{}
	}
	meant := typo.OfImage(ctx, b.Images, name)
	// BuildKit takes an unknown stage for an image.
	if stage := typo.Nearest(strings.TrimSuffix(name, ":latest"), stagesIn(at.file)); stage != "" && !slices.Contains(at.args, stage) {
		meant = "Did you mean the stage " + stage + "? It must come before this line."
	}
	h.step = strings.TrimSpace(meant + " " + h.step)
	return h
}
