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
		worded(DependencyCycle, `dependency cycle detected: `),
		worded(NothingToRun, `service "(\S+)" has neither an image nor a build`),
		worded(BadPort, `(?i:invalid (?:hostPort|containerPort|proto|IP address)): |no port specified: |invalid ranges specified |non-string key in \S+\.ports\[|\.ports\.\d+ must be a`),
		worded(BadDuration, `time: (?:unknown unit|missing unit|invalid duration)|\.(?:\w*_period|\w*interval|timeout|delay|window|monitor) must be a string`),
		worded(BadSize, `invalid (?:size|suffix): |\.memory must be a string`),
		worded(BadProbeTest, `healthcheck\.test must start`),
		worded(NoEnvFile, `env file (.+) not found: `),
		worded(BadRestart, `services\.[^.]+\.restart must be a string`),
		worded(BadPullPolicy, `\.pull_policy .* does not match pattern`),
		worded(BadVolumeItem, `\.volumes\.\d+ must be a|is missing a mount target|invalid spec: `),
		worded(BadDependencyItem, `\.depends_on\.\S+ (?:must be a|missing property)`),
		worded(BadExtraHost, `(?:invalid|bad) (?:additional )?host`),
		worded(OpenCommandQuote, `invalid command line string`),
		worded(NamedReplicas, `can't set container_name and `),
		worded(VolumeWithValue, `(?:^|: )volumes\.\S+ must be a mapping`),
		worded(NoContent, `(?:^|: )(?:secrets|configs)\.(\S+?)(?: must be a mapping|: one of file)`),
		worded(UnsetVariable, `required variable (\w+) is missing a value`),
		worded(UnsetVariable, `: ([A-Z_][A-Z\d_]*) is empty or not set`),
		worded(NoServices, `^empty compose file|top-level object must be a mapping`),
		worded(MissingFile, `(?:^|: )(?:open|stat) (.+): no such file or directory$`),
		worded(MissingNetwork, `\.networks: network (\S+) not found$`),
		worded(MissingSecret, `service \S+: secret not found: (\S+)$`),
		worded(MissingConfig, `service \S+: config not found: (\S+)$`),
		worded(BadImage, `\.image: "(.*)": (?:invalid reference format|repository name must)`),
		worded(RelativePath, `'(.*)' (?:mount path must be absolute|is invalid, it needs to be an absolute path)`),
		worded(TooLittleMemory, `invalid memory value `),
		worded(RepeatedPort, `duplicate published ports provided`),
		worded(BadRestartCondition, `invalid RestartCondition: `),
		worded(BadMode, `service \S+: Unknown mode: `),
		worded(BadConstraint, `constraint expected one operator`),
		worded(NoList, ` must be a (?:array|list)`),
		worded(NoMapping, ` must be a mapping`),
		worded(NoString, ` must be a (?:boolean, null, number or )?string$`),
		worded(NoNumber, `failed to cast to expected type: strconv\.`),
		worded(NoBoolean, `failed to cast to expected type: invalid boolean`),
	}
})

// MistakeOf returns the kind of mistake that one line of a message reports.
func MistakeOf(message string) (kind Mistake, name string) {
	return recognize(mistakeForms(), message)
}
