// SPDX-License-Identifier: BSD-2-Clause

package fileline

import (
	"fmt"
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
		text := f.value(n)
		volume, err := format.ParseVolume(text)
		_, options, found := strings.Cut(text, ":"+volume.Target+":")
		if err != nil || !found {
			continue
		}
		for option := range strings.SplitSeq(options, ",") {
			if slices.Contains(volumeOptions, option) {
				continue
			}
			step := "remove it"
			if !volume.ReadOnly {
				step = fmt.Sprintf("the mount is writable. For a read-only one, write %q", strings.TrimSuffix(n.value.Value, options)+"ro")
			}
			logrus.Warnf("%s: services.%s.volumes: the option %q is unknown and has no effect: %s", n.at(), service, option, step)
		}
	}
	for _, n := range items("expose") {
		if strings.Contains(f.value(n), ":") {
			logrus.Warnf("%s: services.%s.expose publishes nothing: to publish %q, put it under ports", n.at(), service, f.value(n))
		}
	}
}
