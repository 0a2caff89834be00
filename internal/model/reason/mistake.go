// SPDX-License-Identifier: BSD-2-Clause

package reason

import (
	"regexp"
	"sync"
)

// Mistake is a common kind of mistake in a Compose file.
type Mistake int

// The kinds. Those that are about a name say which.
const (
	OtherMistake      Mistake = iota
	UndeclaredVolume          // its name
	UndeclaredNetwork         // its name
	UndeclaredSecret          // its name
	UndeclaredConfig          // its name
	UnknownDependency         // the service that another one refers to
	UnknownService            // the service that the command names
	DependencyCycle
	NothingToRun // the service without an image
	NoList
	NoMapping
	NoString
	NoNumber
	NoBoolean
	BadPort
	BadDuration
	BadSize
	BadProbeTest
	NoEnvFile
)

// IsUndeclared reports whether a service uses something that its file does not declare. In a stack file, only the deploy notices.
func (m Mistake) IsUndeclared() bool { return m >= UndeclaredVolume && m <= UndeclaredConfig }

type mistakeForm struct {
	kind Mistake
	*regexp.Regexp
}

// mistakeForms has the words of compose-go and of docker's loader. The first match counts, and its group is the name.
var mistakeForms = sync.OnceValue(func() []mistakeForm {
	const name = ` "?([\w.-]+)"?(?::|$)`
	form := func(kind Mistake, pattern string) mistakeForm { return mistakeForm{kind, regexp.MustCompile(pattern)} }
	return []mistakeForm{
		form(UndeclaredVolume, `undefined volume`+name),
		form(UndeclaredNetwork, `undefined network`+name),
		form(UndeclaredSecret, `undefined (?:build )?secret`+name),
		form(UndeclaredConfig, `undefined config`+name),
		form(UnknownDependency, `depends on (?:undefined|unknown) service`+name),
		form(UnknownDependency, `depends_on\.(\S+): the file has no such service`),
		form(UnknownService, `^no such service:`+name),
		form(DependencyCycle, `dependency cycle detected: `),
		form(NothingToRun, `service "(\S+)" has neither an image nor a build`),
		form(BadPort, `(?i:invalid (?:hostPort|containerPort|proto|IP address)): |non-string key in \S+\.ports\[|\.ports\.\d+ must be a`),
		form(BadDuration, `time: (?:unknown unit|missing unit|invalid duration)|\.(?:\w*_period|\w*interval|timeout|delay|window|monitor) must be a string`),
		form(BadSize, `invalid (?:size|suffix): |\.memory must be a string`),
		form(BadProbeTest, `healthcheck\.test must start`),
		form(NoEnvFile, `env file .+ not found: `),
		form(NoList, ` must be a (?:array|list)`),
		form(NoMapping, ` must be a mapping`),
		form(NoString, ` must be a string$`),
		form(NoNumber, `failed to cast to expected type: strconv\.`),
		form(NoBoolean, `failed to cast to expected type: invalid boolean`),
	}
})

// MistakeOf returns the kind of mistake that one line of a message reports.
func MistakeOf(message string) (kind Mistake, name string) {
	for _, f := range mistakeForms() {
		if m := f.FindStringSubmatch(message); len(m) > 1 {
			return f.kind, m[1]
		} else if m != nil {
			return f.kind, ""
		}
	}
	return OtherMistake, ""
}
