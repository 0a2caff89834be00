// SPDX-License-Identifier: BSD-2-Clause

package reason

import "sync"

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
	NothingToRun              // the service without an image
	WrongShape                // a list or a mapping is needed
	BadPort
	BadDuration
	BadSize
	NoEnvFile     // its path
	UnsetVariable // its name

	// A deploy can report the rest.

	MissingFile    // its path
	MissingNetwork // its name
	MissingSecret  // its name
	MissingConfig  // its name
	BadRestartCondition
	BadMode
)

// ArisesInDeploy reports whether a project that has loaded can have this mistake.
func (m Mistake) ArisesInDeploy() bool { return m.IsUndeclared() || m >= MissingFile }

// IsUndeclared reports whether a service uses something that its file does not declare. In a stack file, only the deploy notices.
func (m Mistake) IsUndeclared() bool { return m >= UndeclaredVolume && m <= UndeclaredConfig }

// mistakeForms has the words of compose-go, of docker's loader and of the daemon. The first match counts, and its group is the name.
var mistakeForms = sync.OnceValue(func() []wording[Mistake] {
	const name = ` "?([\w./-]+)"?(?::|$)`
	return []wording[Mistake]{
		worded(UndeclaredVolume, `undefined volume`+name),
		worded(UndeclaredNetwork, `undefined network`+name),
		worded(UndeclaredSecret, `undefined (?:build )?secret`+name),
		worded(UndeclaredConfig, `undefined config`+name),
		worded(UnknownDependency, `depends on (?:undefined|unknown) service`+name),
		worded(UnknownDependency, `depends_on\.(\S+): the file has no such service`),
		worded(UnknownService, `^no such service:`+name),
		worded(NothingToRun, `service "(\S+)" has neither an image nor a build`),
		worded(BadPort, `(?i:invalid (?:hostPort|containerPort|proto|IP address)): |no port specified: |invalid ranges specified |non-string key in \S+\.ports\[|\.ports\.\d+ must be a`),
		worded(BadDuration, `time: (?:unknown unit|missing unit|invalid duration)|\.(?:\w*_period|\w*interval|timeout|delay|window|monitor) must be a string`),
		worded(BadSize, `invalid (?:size|suffix): |\.memory must be a string`),
		worded(NoEnvFile, `env file (.+) not found: `),
		worded(UnsetVariable, `required variable (\w+) is missing a value`),
		worded(UnsetVariable, `: ([A-Z_][A-Z\d_]*) is empty or not set`),
		worded(MissingFile, `(?:^|: )(?:open|stat) (.+): no such file or directory$`),
		worded(MissingNetwork, `\.networks: network (\S+) not found$`),
		worded(MissingSecret, `service \S+: secret not found: (\S+)$`),
		worded(MissingConfig, `service \S+: config not found: (\S+)$`),
		worded(BadRestartCondition, `invalid RestartCondition: `),
		worded(BadMode, `service \S+: Unknown mode: `),
		worded(WrongShape, ` must be a (?:array|list|mapping)`),
	}
})

// MistakeOf returns the kind of mistake that one line of a message reports.
func MistakeOf(message string) (kind Mistake, name string) {
	return recognize(mistakeForms(), message)
}
