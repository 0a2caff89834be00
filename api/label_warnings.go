// SPDX-License-Identifier: BSD-2-Clause

package api

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"unicode"

	"github.com/agext/levenshtein"
	"github.com/docker/docker/api/types/swarm"

	"satld/api/apps"
	"satld/healthcheck"
	"satld/internal/platform"
)

const (
	// maxTypos is the edit distance up to which any name is taken for a misspelled label.
	maxTypos = 2
	// Longer names are not compared, and further labels get no warning, which bounds the work for a request.
	maxComparedLabel, maxLabelWarnings = 100, 10
)

// knownLabels are the labels of services and containers. One that ends in a dot is a prefix.
var knownLabels = slices.Concat(healthcheck.Labels(), slices.Sorted(maps.Keys(serviceLabels)),
	[]string{apps.LabelHealth, apps.LabelFile, platform.ImageLabel, jailPrefix})

// serviceLabelWarnings warns about misspelled labels of a service and of its containers.
func serviceLabelWarnings(spec *swarm.ServiceSpec) []string {
	warnings := slices.Concat(labelWarnings(spec.Labels, misspelled), labelWarnings(spec.TaskTemplate.ContainerSpec.Labels, misspelled))
	for i, w := range warnings {
		warnings[i] = fmt.Sprintf("service %s: %s", spec.Name, w)
	}
	return warnings
}

// runLabelWarnings warns about labels of a container of `run` that are misspelled, or only work in a service.
func runLabelWarnings(labels map[string]string) []string {
	return labelWarnings(labels, func(name string) string {
		if serviceLabels[name] != nil || name == platform.ImageLabel {
			return "it is only for services"
		}
		return misspelled(name)
	})
}

// labelWarnings returns a warning for each label for which whyIgnored returns a reason.
func labelWarnings(labels map[string]string, whyIgnored func(name string) string) (warnings []string) {
	for _, name := range slices.Sorted(maps.Keys(labels)) {
		if why := whyIgnored(name); why != "" && len(warnings) < maxLabelWarnings {
			warnings = append(warnings, fmt.Sprintf("label %+q has no effect: %s", name, why))
		}
	}
	return warnings
}

// misspelled names the known label that an unknown one resembles. It returns "" for known and unrelated labels.
func misspelled(name string) string {
	if len(name) > maxComparedLabel || isContainerLabel(name) || slices.Contains(knownLabels, name) {
		return ""
	}
	plain := strings.Map(func(r rune) rune {
		if unicode.IsSpace(r) || !unicode.IsPrint(r) || r == '"' || r == '\'' {
			return -1
		}
		return unicode.ToLower(r)
	}, name)
	limit := maxTypos
	if hasOwnTopic(plain) {
		limit = math.MaxInt
	} else if _, rest, ok := strings.Cut(plain, ".satl."); ok { // com.satl.health.http
		plain = "satl." + rest
	}
	nearest := nearestLabel(plain, limit)
	if plain+"." == healthcheck.LabelPrefix { // names no kind of probe
		nearest = plain + ".http"
	}
	switch {
	case nearest == "":
		return ""
	case serviceLabels[nearest] != nil:
		return fmt.Sprintf("did you mean the service label %s?", nearest)
	case strings.HasPrefix(nearest, apps.LabelPrefix):
		return fmt.Sprintf("did you mean %s?", nearest)
	}
	return fmt.Sprintf("did you mean the container label %s?", nearest)
}

// hasOwnTopic reports whether the first two words of a name are about those of a known label, as in
// satl.healthcheck.interval.
func hasOwnTopic(name string) bool {
	words := strings.FieldsFunc(name, func(r rune) bool { return !unicode.IsLetter(r) })
	if len(words) < 2 || words[0] != "satl" && words[0] != "satld" {
		return false
	}
	return slices.ContainsFunc(knownLabels, func(known string) bool {
		topic := strings.Split(known, ".")[1]
		return strings.HasPrefix(words[1], topic) || levenshtein.Distance(words[1], topic, nil) <= len(topic)/3
	})
}

// nearestLabel returns the known label with the least edit distance from name, or "" if that exceeds limit.
func nearestLabel(name string, limit int) (nearest string) {
	for _, known := range knownLabels {
		written, rest, allowed := name, "", limit
		if strings.HasSuffix(known, ".") { // compare as many words as the prefix has
			words := strings.SplitAfterN(name, ".", strings.Count(known, ".")+1)
			rest, allowed = words[len(words)-1], min(limit, maxTypos)
			written = strings.TrimSuffix(name, rest)
		}
		if max(len(written)-len(known), len(known)-len(written)) > allowed {
			continue
		}
		if d := levenshtein.Distance(written, known, nil); d <= allowed {
			nearest, limit = known+rest, d-1
		}
	}
	return nearest
}
