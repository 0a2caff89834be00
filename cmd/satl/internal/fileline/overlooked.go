// SPDX-License-Identifier: BSD-2-Clause

package fileline

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/format"
	"github.com/sirupsen/logrus"
)

// volumeOptions may follow the target of a volume. The last three only ever had an effect on macOS.
var volumeOptions = slices.Concat([]string{"ro", "rw", "nocopy", "z", "Z", "cached", "delegated", "consistent"}, format.Propagations)

// WarnOfOverlooked warns about the mistakes in a service that the loaders drop without a word.
func (f *Files) WarnOfOverlooked(service string) {
	definitions := f.withBases(get(get(f.merged(f.given...), "services"), service))
	warnOfChangedNumbers(service, definitions)
	items := func(key string) []node { return filter(children(inEffect(get(definitions, key))), node.isScalar) }
	for _, n := range items("volumes") {
		unknown, withRO := f.unknownOptions(n)
		step := "remove it"
		if withRO != "" {
			step = fmt.Sprintf("the mount is writable. For a read-only one, write %q", withRO)
		}
		for _, option := range unknown {
			logrus.Warnf("%s: services.%s.volumes: the option %q is unknown and has no effect: %s", n.at(), service, option, step)
		}
	}
	for _, n := range items("expose") {
		if strings.Contains(f.value(n), ":") {
			logrus.Warnf("%s: services.%s.expose publishes nothing: to publish %q, put it under ports", n.at(), service, f.value(n))
		}
	}
}

// unknownOptions returns the options that the loaders drop from an item of a service's volumes. If the mount is
// writable, withRO is the item as a read-only one.
func (f *Files) unknownOptions(n node) (unknown []string, withRO string) {
	text := f.value(n)
	volume, err := format.ParseVolume(text)
	_, options, found := strings.Cut(text, ":"+volume.Target+":")
	if err != nil || !found {
		return nil, ""
	}
	if !volume.ReadOnly {
		withRO = strings.TrimSuffix(n.value.Value, options) + "ro"
	}
	return slices.DeleteFunc(strings.Split(options, ","), func(option string) bool { return slices.Contains(volumeOptions, option) }), withRO
}

// meansReadOnly matches the other spellings of the option ro.
var meansReadOnly = regexp.MustCompile(`(?i)^\s*(r|r0|r?ro|read[-_ ]?only)(=true|=1)?\s*$`)

// readOnlyProblem is for a mount that is meant to be read-only, and would be writable.
func (f *Files) readOnlyProblem(n node) string {
	unknown, withRO := f.unknownOptions(n)
	i := slices.IndexFunc(unknown, meansReadOnly.MatchString)
	if i < 0 || withRO == "" {
		return ""
	}
	return fmt.Sprintf("the option %q is unknown, so the mount would be writable\nFor a read-only one, write %q.", unknown[i], withRO)
}
