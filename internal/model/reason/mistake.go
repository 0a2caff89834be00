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
	NoEnvFile // its path
	BadRestart
	BadPullPolicy
	BadVolumeItem
	BadDependencyItem
	BadExtraHost
	OpenCommandQuote
	NamedReplicas   // a container_name and several replicas
	VolumeWithValue // the declaration of a volume has a value instead of keys
	NoContent       // the secret or config that has no file
	UnsetVariable   // its name
	NoServices

	// A deploy can report the rest.

	MissingFile    // its path
	MissingNetwork // its name
	MissingSecret  // its name
	MissingConfig  // its name
	BadImage       // its name
	RelativePath   // the path
	TooLittleMemory
	RepeatedPort
	BadRestartCondition
	BadMode
	BadConstraint
)

// ArisesInDeploy reports whether a project that has loaded can have this mistake.
func (m Mistake) ArisesInDeploy() bool { return m.IsUndeclared() || m >= MissingFile }

// IsUndeclared reports whether a service uses something that its file does not declare. In a stack file, only the deploy notices.
func (m Mistake) IsUndeclared() bool { return m >= UndeclaredVolume && m <= UndeclaredConfig }

type mistakeForm struct {
	kind Mistake
	*regexp.Regexp
}

// mistakeForms has the words of compose-go, of docker's loader and of the daemon. The first match counts, and its group is the name.
var mistakeForms = sync.OnceValue(func() []mistakeForm {
	const name = ` "?([\w./-]+)"?(?::|$)`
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
		form(BadPort, `(?i:invalid (?:hostPort|containerPort|proto|IP address)): |no port specified: |invalid ranges specified |non-string key in \S+\.ports\[|\.ports\.\d+ must be a`),
		form(BadDuration, `time: (?:unknown unit|missing unit|invalid duration)|\.(?:\w*_period|\w*interval|timeout|delay|window|monitor) must be a string`),
		form(BadSize, `invalid (?:size|suffix): |\.memory must be a string`),
		form(BadProbeTest, `healthcheck\.test must start`),
		form(NoEnvFile, `env file (.+) not found: `),
		form(BadRestart, `services\.[^.]+\.restart must be a string`),
		form(BadPullPolicy, `\.pull_policy .* does not match pattern`),
		form(BadVolumeItem, `\.volumes\.\d+ must be a|is missing a mount target|invalid spec: `),
		form(BadDependencyItem, `\.depends_on\.\S+ (?:must be a|missing property)`),
		form(BadExtraHost, `(?:invalid|bad) (?:additional )?host`),
		form(OpenCommandQuote, `invalid command line string`),
		form(NamedReplicas, `can't set container_name and `),
		form(VolumeWithValue, `(?:^|: )volumes\.\S+ must be a mapping`),
		form(NoContent, `(?:^|: )(?:secrets|configs)\.(\S+?)(?: must be a mapping|: one of file)`),
		form(UnsetVariable, `required variable (\w+) is missing a value`),
		form(UnsetVariable, `: ([A-Z_][A-Z\d_]*) is empty or not set`),
		form(NoServices, `^empty compose file|top-level object must be a mapping`),
		form(MissingFile, `(?:^|: )(?:open|stat) (.+): no such file or directory$`),
		form(MissingNetwork, `\.networks: network (\S+) not found$`),
		form(MissingSecret, `service \S+: secret not found: (\S+)$`),
		form(MissingConfig, `service \S+: config not found: (\S+)$`),
		form(BadImage, `\.image: "(.*)": (?:invalid reference format|repository name must)`),
		form(RelativePath, `'(.*)' (?:mount path must be absolute|is invalid, it needs to be an absolute path)`),
		form(TooLittleMemory, `invalid memory value `),
		form(RepeatedPort, `duplicate published ports provided`),
		form(BadRestartCondition, `invalid RestartCondition: `),
		form(BadMode, `service \S+: Unknown mode: `),
		form(BadConstraint, `constraint expected one operator`),
		form(NoList, ` must be a (?:array|list)`),
		form(NoMapping, ` must be a mapping`),
		form(NoString, ` must be a (?:boolean, null, number or )?string$`),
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
