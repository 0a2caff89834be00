// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/agext/levenshtein"
	"github.com/docker/docker/api/types/swarm"

	"satld/api/apps"
	"satld/executor"
	"satld/healthcheck"
	"satld/internal/host/platform"
	"satld/internal/model/crontab"
	"satld/internal/model/depends"
	"satld/internal/model/dockerlabel"
	"satld/internal/model/facts"
	"satld/internal/model/jobrun"
	"satld/internal/model/policy"
	"satld/internal/model/portaddr"
	"satld/internal/model/restart"
	"satld/internal/model/route"
	"satld/internal/model/taskopts"
	"satld/internal/model/traits"
	"satld/internal/model/volumeapi"
	"satld/internal/util/fault"
	"satld/jail"
	"satld/orchestrator"
	"satld/swarmspec"
)

// maxDrain is the maximum drain time. A longer one is probably a wrong unit, and
// would make a rollout seem to hang.
const maxDrain = time.Hour

// jailPrefix is the prefix of container labels that set jail parameters.
const jailPrefix = "satl.jail."

// ownPrefixes are the prefixes of satld's labels. Unknown labels with such a prefix
// are refused.
var ownPrefixes = []string{healthcheck.LabelPrefix, healthcheck.ReadyPrefix, apps.LabelPrefix, "satl.traffic.", "satl.publish.", "satl.dns.", "satl.bind.", "satl.schedule", "satl.start.", "satl.stop.", "satl.rebalance", "satl.update.", orchestrator.LabelOverdue, jobrun.LabelTimeout, restart.LabelMaxDelay, restart.LabelResetAfter, platform.ImageLabel, jailPrefix, policy.Label, taskopts.Label, volumeapi.LabelShared, route.Label}

// serviceLabels maps each label of services to a function that returns what is wrong
// with its value ("must be ..."), or "". Packages healthcheck and jail check the labels
// of containers.
var serviceLabels = map[string]func(value string) string{
	policy.Label:                        oneOf(policy.Production, policy.None),
	taskopts.LabelIgnored:               checkedTogether,
	volumeapi.LabelShared:               checkBoolean,
	facts.Label:                         checkedTogether,
	policy.LabelDerived:                 checkedTogether,
	healthcheck.LabelNotReady:           checkBoolean,
	swarmspec.LabelNameVIP:              checkBoolean,
	healthcheck.LabelFailOpen:           checkBoolean,
	healthcheck.LabelEject:              checkBoolean,
	healthcheck.LabelAppHealth:          checkBoolean,
	healthcheck.LabelKeepConnections:    checkBoolean,
	healthcheck.LabelDrain:              checkDrain,
	healthcheck.LabelReplaceParallelism: checkParallelism,
	healthcheck.LabelRequires:           checkedTogether,
	swarmspec.LabelProxyProtocol:        oneOf("v2"),
	route.Label:                         checkRoutes,
	portaddr.Label:                      checkedTogether,
	jobrun.LabelSchedule:                checkSchedule,
	jobrun.LabelMissed:                  oneOf("run", "skip"),
	orchestrator.LabelOverdue:           checkTimeLimit,
	jobrun.LabelTimeout:                 checkTimeLimit,
	depends.LabelAfter:                  checkAfter,
	orchestrator.LabelRebalance:         checkBoolean,
	traits.LabelBindPlacement:           oneOf(volumeapi.PlaceAnywhere),
	traits.LabelCanaries:                checkedTogether,
	swarmspec.LabelCanaryTraffic:        checkedTogether,
	swarmspec.LabelPromoteAfter:         checkedTogether,
	restart.LabelMaxDelay:               checkBackoff,
	restart.LabelResetAfter:             checkBackoff,
}

var checkBoolean = oneOf("true", "false")

// oneOf returns the check of a label with fixed values.
func oneOf(values ...string) func(string) string {
	return func(value string) string {
		if slices.Contains(values, value) {
			return ""
		}
		return fmt.Sprintf("must be %s, not %q", strings.Join(values, " or "), value)
	}
}

// checkDrain checks the time between withdrawal and stop.
func checkDrain(value string) string {
	if d, err := time.ParseDuration(value); err == nil && d >= 0 && d <= maxDrain {
		return ""
	}
	return fmt.Sprintf("must be a duration from 0s to %v, such as 5s, not %q", maxDrain, value)
}

// checkParallelism checks how many tasks may be replaced at a time.
func checkParallelism(value string) string {
	if n, err := strconv.ParseInt(value, 10, 32); err == nil && n >= 1 && strconv.FormatInt(n, 10) == value {
		return ""
	}
	return fmt.Sprintf("must be a positive integer, not %q", value)
}

// admitServiceLabels checks the labels of the service, and the names of its
// container labels. The values of those are checked by the packages that use them.
func admitServiceLabels(spec *swarm.ServiceSpec) error {
	if err := admitOwnLabels(spec); err != nil {
		return under(keyServiceLabels, err)
	}
	return under(keyContainerLabels, admitContainerLabels(spec))
}

// The keys of a Compose file that have the two kinds of labels.
const keyServiceLabels, keyContainerLabels = "deploy.labels", "labels"

// adviseMove returns the end of an error about a label under the wrong key, or "" for a service without a file.
func adviseMove(spec *swarm.ServiceSpec, from, to string) string {
	if spec.Labels[dockerlabel.Stack] == "" {
		return ""
	}
	return fmt.Sprintf(": move it from %s to %s", from, to)
}

func admitOwnLabels(spec *swarm.ServiceSpec) error {
	if err := checkEach(ownLabels(spec.Labels), func(name string) error { return admitOwnLabel(spec, name) }); err != nil {
		return err
	}
	if e := spec.EndpointSpec; e != nil && e.Mode == swarm.ResolutionModeDNSRR && spec.Labels[swarmspec.LabelNameVIP] == "true" {
		return errLabel(swarmspec.LabelNameVIP, "needs endpoint mode vip: in mode dnsrr a service has no virtual IP")
	}
	return admitAppHealth(spec)
}

func admitOwnLabel(spec *swarm.ServiceSpec, name string) error {
	if strings.HasPrefix(name, apps.LabelPrefix) {
		return admitAppLabel(name, spec.Labels[name])
	}
	check, ok := serviceLabels[name]
	switch {
	case !ok && isContainerLabel(name):
		return fault.Invalid("label %s is a container label, not a service label%s", name, adviseMove(spec, keyServiceLabels, "the service's own key labels, beside image"))
	case !ok:
		return errUnknownLabel(name)
	}
	if wrong := check(spec.Labels[name]); wrong != "" {
		return fault.Invalid("label %s %s", name, wrong)
	}
	return nil
}

func admitContainerLabels(spec *swarm.ServiceSpec) error {
	labels := spec.TaskTemplate.ContainerSpec.Labels
	if err := checkEach(ownLabels(labels), func(name string) error { return admitContainerLabel(spec, name) }); err != nil {
		return err
	}
	if p, ok := labels[platform.ImageLabel]; ok && !platformName.MatchString(p) {
		return errLabel(platform.ImageLabel, "must be an operating system and an architecture, such as linux/amd64, not %q", p)
	}
	return admitJail(labels, platform.OS)
}

func admitContainerLabel(spec *swarm.ServiceSpec, name string) error {
	if strings.HasPrefix(name, apps.LabelPrefix) {
		return admitAppLabel(name, spec.TaskTemplate.ContainerSpec.Labels[name])
	}
	switch _, ofService := serviceLabels[name]; {
	case name == healthcheck.LabelRequires:
	case ofService:
		return fault.Invalid("label %s is a service label, not a container label%s", name, adviseMove(spec, keyContainerLabels, keyServiceLabels))
	case !isContainerLabel(name):
		return errUnknownLabel(name)
	}
	return nil
}

// errLabel refuses a label. The format continues a sentence that begins with it.
func errLabel(name, format string, args ...any) error {
	return about(name, fault.Invalid("label %s %s", name, fmt.Sprintf(format, args...)))
}

// admitAppHealth refuses healthcheck.LabelAppHealth where it would have no effect.
func admitAppHealth(spec *swarm.ServiceSpec) error {
	if spec.Labels[healthcheck.LabelAppHealth] != "true" {
		return nil
	}
	if !apps.Belongs(spec.TaskTemplate.ContainerSpec.Labels) {
		return errLabel(healthcheck.LabelAppHealth, "needs an application: deploy the service in a stack or a Compose project")
	}
	inHostMode := func(p swarm.PortConfig) bool { return p.PublishMode == swarm.PortConfigPublishModeHost }
	if e := spec.EndpointSpec; e == nil || len(e.Ports) == 0 || slices.ContainsFunc(e.Ports, inHostMode) {
		return errLabel(healthcheck.LabelAppHealth, "needs a published port, and none in host mode")
	}
	return nil
}

// errUnknownLabel refuses a label, and names the one that it resembles.
func errUnknownLabel(name string) error {
	if hint := misspelled(name); hint != "" {
		return fault.Invalid("unknown label %s: %s", name, hint)
	}
	return fault.Invalid("unknown label %s", name)
}

var platformName = regexp.MustCompile(`^[a-z]+/[a-z0-9_]+$`)

// admitJail checks the labels that set jail parameters. system is the operating
// system that services run on.
func admitJail(labels map[string]string, system string) error {
	names := slices.DeleteFunc(ownLabels(labels), func(name string) bool { return !strings.HasPrefix(name, jailPrefix) })
	for _, name := range names {
		if err := jail.CheckParams(map[string]string{strings.TrimPrefix(name, jailPrefix): labels[name]}); err != nil {
			return about(name, fault.Invalid("%v", err))
		}
	}
	if len(names) > 0 && system != "freebsd" {
		return fault.NotSupported("labels %s* set parameters of FreeBSD jails and are not supported on %s", jailPrefix, system)
	}
	return nil
}

// admitAppLabel checks an application label, which can be on services and
// containers.
func admitAppLabel(name, value string) error {
	if wrong := apps.CheckLabel(name, value); wrong != "" {
		if hint := misspelled(name); hint != "" {
			wrong += ": " + hint
		}
		return fault.Invalid("label %s %s", name, wrong)
	}
	return nil
}

// ownLabels returns the sorted names of satld's labels, so that errors are
// reproducible.
func ownLabels(labels map[string]string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(labels)), func(name string) bool {
		return !slices.ContainsFunc(ownPrefixes, func(p string) bool { return strings.HasPrefix(name, p) })
	})
}

// isContainerLabel reports whether a label belongs on containers.
func isContainerLabel(name string) bool {
	switch name {
	case platform.ImageLabel, executor.LabelStopCommand, taskopts.Label, route.LabelPort:
		return true
	case jailPrefix:
		return false
	}
	return healthcheck.IsLabel(name) || healthcheck.IsReadyLabel(name) || strings.HasPrefix(name, jailPrefix)
}

func checkSchedule(value string) string {
	if _, err := crontab.Parse(value); err != nil {
		return fmt.Sprintf("must be a schedule such as \"0 3 * * *\" or @daily, not %q: %v", value, err)
	}
	return ""
}

func checkTimeLimit(value string) string {
	if d, err := time.ParseDuration(value); err == nil && d > 0 {
		return ""
	}
	return fmt.Sprintf("must be a duration such as 6h, longer than 0, not %q", value)
}

func checkAfter(value string) string {
	for name := range strings.SplitSeq(value, ",") {
		if !serviceName.MatchString(strings.TrimSpace(name)) {
			return fmt.Sprintf("must be names of services, separated by commas, not %q", value)
		}
	}
	return ""
}

// admitScheduling refuses labels that have no effect on a service of this mode.
func admitScheduling(spec *swarm.ServiceSpec) error {
	job := hasJobMode(spec)
	for _, name := range []string{jobrun.LabelSchedule, jobrun.LabelMissed, jobrun.LabelTimeout, orchestrator.LabelOverdue} {
		if _, set := spec.Labels[name]; set && !job {
			return errLabel(name, "requires mode replicated-job or global-job")
		}
	}
	replicated := !job && spec.Mode.Global == nil
	if _, set := spec.Labels[orchestrator.LabelRebalance]; set && !replicated {
		return errLabel(orchestrator.LabelRebalance, "requires mode replicated")
	}
	if data, pinned := traits.OfRequest(spec).Anchor(); pinned && spec.Labels[orchestrator.LabelRebalance] == "true" {
		return errLabel(orchestrator.LabelRebalance, "cannot be used with %s, because tasks stay with their data: remove the label, or give the volume the label %s=%s", data, volumeapi.PlacementLabel, volumeapi.PlaceAnywhere)
	}
	return nil
}

const (
	// maxTypos is the edit distance up to which any name is taken for a misspelled label.
	maxTypos = 2
	// Longer names are not compared, and further labels get no warning, which bounds the work for a request.
	maxComparedLabel, maxLabelWarnings = 100, 10
)

// knownLabels are the labels of services and containers. One that ends in a dot is a prefix.
var knownLabels = slices.Concat(healthcheck.Labels(), healthcheck.ReadyLabels(), slices.Sorted(maps.Keys(serviceLabels)),
	[]string{apps.LabelHealth, apps.LabelFile, platform.ImageLabel, executor.LabelStopCommand, taskopts.Label, route.LabelPort, jailPrefix})

// serviceLabelWarnings warns about misspelled or misplaced labels of a service and of its containers.
func serviceLabelWarnings(spec *swarm.ServiceSpec) []string {
	warnings := slices.Concat(labelWarnings(spec.Labels, misspelled), labelWarnings(spec.TaskTemplate.ContainerSpec.Labels, misspelled), routeLabelWarnings(spec))
	if why := unreadStatusFile(spec); why != "" {
		warnings = append(warnings, fmt.Sprintf("the file of label %s is not read: %s", apps.LabelFile, why))
	}
	if neverDue(spec) {
		warnings = append(warnings, fmt.Sprintf("it will never run on schedule, because %q names no day that exists", spec.Labels[crontab.Label]))
	}
	for i, w := range warnings {
		warnings[i] = fmt.Sprintf("service %s: %s", spec.Name, w)
	}
	return warnings
}

// neverDue reports whether a job that is not stopped has a schedule that never starts it.
func neverDue(spec *swarm.ServiceSpec) bool {
	schedule, err := crontab.Parse(spec.Labels[crontab.Label]) // checkSchedule reports the error
	return err == nil && crontab.Never(schedule) && !facts.OfRequest(spec).Stopped
}

// unreadStatusFile returns why the status file that a service names has no effect, or "".
func unreadStatusFile(spec *swarm.ServiceSpec) string {
	labels := spec.TaskTemplate.ContainerSpec.Labels
	switch {
	case labels[apps.LabelFile] == "" && spec.Labels[apps.LabelFile] != "":
		return "make it a container label (in a Compose file, under labels and not under deploy)"
	case labels[apps.LabelFile] != "" && !apps.Belongs(labels):
		return "deploy the service in a stack or a Compose project"
	}
	return ""
}

// mayBeOwn matches the names that are worth a comparison with all known labels, which takes long.
var mayBeOwn = regexp.MustCompile(`(?i)sat|atl|tl\.|health|ready`)

// IgnoredLabels returns a warning for each label that looks like a misspelled one of satld. It is cheap enough
// for each status.
func IgnoredLabels(labels map[string]string) []string {
	return labelWarnings(labels, func(name string) string {
		if !mayBeOwn.MatchString(name) {
			return ""
		}
		return misspelled(name)
	})
}

// runLabelWarnings warns about labels of a container of `run` that are misspelled, or only work in a service.
func runLabelWarnings(labels map[string]string) []string {
	return labelWarnings(labels, func(name string) string {
		if serviceLabels[name] != nil || name == platform.ImageLabel || name == taskopts.Label || name == route.LabelPort {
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
	plain = strings.Replace(plain, "satl.readiness", "satl.ready", 1)
	limit := maxTypos
	if hasOwnTopic(plain) {
		limit = math.MaxInt
	} else if _, rest, ok := strings.Cut(plain, ".satl."); ok { // com.satl.health.http
		plain = "satl." + rest
	}
	nearest := nearestLabel(plain, limit)
	if plain+"." == healthcheck.LabelPrefix || plain+"." == healthcheck.ReadyPrefix { // names no kind of probe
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
