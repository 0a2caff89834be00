// SPDX-License-Identifier: BSD-2-Clause

package reason

import (
	"regexp"
	"sync"
)

// BuildFailure is a common way for a build to fail.
type BuildFailure int

// The failures. Those that are about a name say which.
const (
	OtherBuildFailure BuildFailure = iota
	NoSource                       // the path that COPY or ADD has not found
	NoTarget                       // the stage
	NoBaseImage                    // the image; OfLookup tells why
	BadBaseName
	NoFirstStage
	UnquotedSpace
	RunExits     // the exit code
	RunNoProgram // the program
	RunNoUser    // the user
	RunNoSecret  // its ID
)

// buildFailures has the words of BuildKit and of the runtime. Those about RUN come first, because they quote its command.
var buildFailures = sync.OnceValue(func() []wording[BuildFailure] {
	const run = `did not complete successfully: `
	return []wording[BuildFailure]{
		worded(RunExits, run+`exit code: (\d+)$`),
		worded(RunNoProgram, run+`.*exec: "([^"]+)": .*(?:not found in \$PATH|no such file or directory)$`),
		worded(RunNoUser, run+`.*`+unknownUser),
		worded(RunNoSecret, run+`.*secret (\S+): not found$`),
		worded(OtherBuildFailure, run),
		worded(NoSource, `failed to calculate checksum of ref \S+ .*"(.+)": not found$`),
		worded(NoSource, `^lstat (/.*): no such file or directory$`),
		worded(NoTarget, `^target stage "(.+?)" could not be found`),
		worded(NoBaseImage, `failed to resolve source metadata for (\S+): `),
		worded(BadBaseName, `^failed to parse stage name |^base name .* should not be blank`),
		worded(NoFirstStage, `^no build stage in current context`),
		worded(UnquotedSpace, `can't find = in `),
	}
})

var buildPrefix = regexp.MustCompile(`^failed to solve: (?:dockerfile parse error on line \d+: )?`)

// OfBuild returns how a build has failed. text is the message without what BuildKit puts before each.
func OfBuild(message string) (kind BuildFailure, name, text string) {
	text = buildPrefix.ReplaceAllString(message, "")
	kind, name = recognize(buildFailures(), text)
	return kind, name, text
}
