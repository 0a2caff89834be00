// SPDX-License-Identifier: BSD-2-Clause

package reason

import (
	"sync"

	"satld/internal/model/refusal"
)

// The kinds of mistakes that the client finds in a Compose file. A comment says what the refusal's value is.
const (
	UnknownKey        refusal.Kind = "unknown-key"
	UndeclaredVolume  refusal.Kind = "undeclared-volume"  // its name
	UndeclaredNetwork refusal.Kind = "undeclared-network" // its name
	UndeclaredSecret  refusal.Kind = "undeclared-secret"  //nolint:gosec // the value is only its name
	UndeclaredConfig  refusal.Kind = "undeclared-config"  // its name
	UnknownDependency refusal.Kind = "unknown-dependency" // the service that another one refers to
	UnknownService    refusal.Kind = "unknown-service"    // the service that the command names
	UnsetVariable     refusal.Kind = "unset-variable"     // its name
	MissingFile       refusal.Kind = "missing-file"
	MissingSecret     refusal.Kind = "missing-secret" // the name of an external one
	MissingConfig     refusal.Kind = "missing-config" // the name of an external one
	WrongShape        refusal.Kind = "wrong-shape"
	BadPort           refusal.Kind = "bad-port"
	BadDuration       refusal.Kind = "bad-duration"
	BadSize           refusal.Kind = "bad-size"
	BadMode           refusal.Kind = "bad-mode"
)

// mistakeForms has the words of compose-go and of docker's loader. The first match counts, and its group is the name.
var mistakeForms = sync.OnceValue(func() []wording[refusal.Kind] {
	const name = ` "?([\w./-]+)"?(?::|$)`
	return []wording[refusal.Kind]{
		worded(UndeclaredVolume, `undefined volume`+name),
		worded(UndeclaredNetwork, `undefined network`+name),
		worded(UndeclaredSecret, `undefined (?:build )?secret`+name),
		worded(UndeclaredConfig, `undefined config`+name),
		worded(UnknownDependency, `depends on (?:undefined|unknown) service`+name),
		worded(UnknownService, `^no such service:`+name),
		worded(BadPort, `(?i:invalid (?:hostPort|containerPort|proto|IP address)): |no port specified: |invalid ranges specified |non-string key in \S+\.ports\[|\.ports\.\d+ must be a`),
		worded(BadDuration, `time: (?:unknown unit|missing unit|invalid duration)|\.(?:\w*_period|\w*interval|timeout|delay|window|monitor) must be a string`),
		worded(BadSize, `invalid (?:size|suffix): |\.memory must be a string`),
		worded(UnsetVariable, `required variable (\w+) is missing a value`),
		worded(MissingSecret, `service \S+: secret not found: (\S+)$`),
		worded(MissingConfig, `service \S+: config not found: (\S+)$`),
		worded(BadMode, `service \S+: Unknown mode: `),
		worded(WrongShape, ` must be a (?:array|list|mapping)`),
	}
})
