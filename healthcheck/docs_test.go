// SPDX-License-Identifier: BSD-2-Clause

package healthcheck

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/cli/cli/compose/loader"
	composetypes "github.com/docker/cli/cli/compose/types"
	"github.com/docker/docker/api/types/container"

	"satld/healthcheck/internal/words"
	"satld/healthcheck/probe"
	"satld/test/testutil"
)

// TestDocs checks that the tables of the manual say what the code does.
func TestDocs(t *testing.T) {
	testutil.CheckTable(t, "../docs/reference/health/healthchecks.md", "defaults", defaultsTable())
	testutil.CheckTable(t, "../docs/reference/health/healthchecks.md", "bounds", boundsTable(t))
	testutil.CheckTable(t, "../docs/reference/health/profiles.md", "automatic", automaticTable(t))
	testutil.CheckTable(t, "../docs/reference/health/profiles.md", "profiles", profilesTable(t))
	testutil.CheckTable(t, "../docs/reference/labels.md", "probes", labelsTable(t))
	testutil.CheckTable(t, "../docs/reference/limits.md", "probes", limitsTable())
}

// human formats a duration as "30 s".
func human(d time.Duration) string {
	if d%sec != 0 {
		return fmt.Sprintf("%d ms", d/time.Millisecond)
	}
	return fmt.Sprintf("%d s", d/sec)
}

func defaultsTable() [][]string {
	return [][]string{
		{"Field", "Default", "Published service", "Meaning"},
		{"Interval", human(DefaultInterval), human(PublishedInterval), "the time from the end of one probe to the start of the next"},
		{"Timeout", human(DefaultTimeout), fmt.Sprintf("%s, or min(%s, interval) if you set the interval", human(PublishedTimeout), human(DefaultTimeout)), "a probe that takes longer counts as failed"},
		{"Retries", fmt.Sprint(DefaultRetries), fmt.Sprint(PublishedRetries), "how many failed probes in a row make the task unhealthy"},
		{"StartPeriod", human(DefaultStartPeriod), "unchanged", "the time after the main process starts in which failed probes do not count. It ends early when a probe passes"},
		{"StartInterval", fmt.Sprintf("min(interval, %s)", human(MaxStartInterval)), "unchanged", "the time between probes until the task has passed one. If you leave it unset, a Compose service also gets [early probes](defaults.md#early-probes)"},
	}
}

func limitsTable() [][]string {
	return [][]string{
		{"Limit", "Value", "Meaning"},
		{"shortest duration", human(MinDuration), "the shortest time that a probe's setting accepts. 0 selects the setting's default"},
		{"results kept", fmt.Sprint(MaxLog), "the latest results, which inspect shows in State.Health.Log"},
		{"output kept", fmt.Sprintf("%d bytes", probe.MaxOutput), "how much of a probe's output each result keeps"},
		{"output in a task's error", fmt.Sprintf("%d bytes", words.MaxExcerpt), "how much of a probe's output service ps --no-trunc shows"},
		{"body that a condition sees", fmt.Sprintf("%d KiB", probe.MaxMatch>>10), "a condition sees only this much of the start of a response's body, after decompression"},
		{"text or regular expression of a condition", fmt.Sprintf("%d bytes", maxText), fmt.Sprintf("a regular expression must also compile to at most %d instructions. Each character takes about one, and repetition multiplies that: `a{100}` takes about 100", maxPatternSize)},
		{"CA file", fmt.Sprintf("%d MiB", probe.MaxCA>>20), "the largest file that satld accepts. It reads the file again for each probe"},
		{"gRPC response", fmt.Sprintf("%d KiB", probe.MaxMessage>>10), "applies to the response's message, and to its header"},
		{"commands being started", fmt.Sprint(DefaultSlots), "how many command probes one node starts at a time. Further probes wait, which does not count as a failure"},
		{"other probes being started", fmt.Sprint(DefaultLightSlots), "how many HTTP, gRPC, TCP and file probes one node starts at a time"},
		{"slow start of a probe", human(SlotLimit), "if a probe takes longer to start, it continues, but no longer counts toward the two limits above"},
		{"delay of a probe", human(LateAfter), "a probe is reported as late if it has been due for this long, and does not run yet"},
		{"set-up of a probe", human(probe.SetupLimit), "how long satld may take to start the probe's process. This time is not part of the probe's timeout"},
		{"exit of a killed probe", human(KillLimit), "how long satld waits for a killed probe to exit. After that, the probe counts as failed"},
	}
}

// boundsTable shows detection times. TestSpecification checks the code against fixed numbers.
func boundsTable(t *testing.T) [][]string {
	rows := [][]string{{"interval", "retries", "unhealthy after failing for", "longest time until traffic stops"}}
	for _, b := range specBounds {
		s := b.settings(t)
		rows = append(rows, []string{
			human(s.Interval) + b.note, fmt.Sprint(s.Retries), human(Sustained(s)),
			fmt.Sprintf("%d x (%d + %d) + %d + %d = %s", s.Retries+1, s.Interval/sec, s.Timeout/sec, grace/sec, PoolRepair/sec, human(WorstCase(s, grace))),
		})
	}
	return rows
}

// automaticTable shows what a timeout does to the profiles automatic and manual.
func automaticTable(t *testing.T) [][]string {
	rows := [][]string{{"Timeout", "Interval", "Traffic stops after", "Replaced after"}}
	for _, timeout := range []int{10, 15, 30, 60} {
		s := resolved(t, timeoutOf(time.Duration(timeout)*sec), "http=/health profile=manual")
		name := human(s.Timeout)
		if timeout == 10 {
			name = "1-10 s"
		}
		rows = append(rows, []string{name, human(s.Interval),
			fmt.Sprintf("%d probes, %s", s.Retries, human(Sustained(s))),
			fmt.Sprintf("%d probes, %s", s.replaceAfter(), human(SustainedReplace(s)))})
	}
	return rows
}

// labelsTable lists all labels, each with a valid value.
func labelsTable(t *testing.T) [][]string {
	missing := maps.Clone(setters)
	rows := [][]string{{"Label", "For example", "Meaning"}}
	for _, row := range [][3]string{
		{labelHTTP, "/health", "sends GET to the task's own address"},
		{labelPort, "8080", "the port to probe; unset: the target of the service's first published port, or [that of its route](routes.md#defaults-of-the-probe). You can also write `satl.health.port`"},
		{labelPass, "200-299,404", fmt.Sprintf("status codes that pass; unset: %v, or %v with the profile gate. You can also write `satl.health.pass`", defaultPass, probe.GatePass)},
		{labelHeader + "NAME", "value", "a header to add or replace, such as Host. You can also write `satl.health.header.NAME`"},
		{labelBody, "ready", "a text that the [body](health/probes.md#a-condition-on-the-body) must contain"},
		{labelBodyRegex, "^(ok|up)", "a regular expression that the body must match"},
		{labelHTTPS, "/health", "sends GET over [TLS](health/probes.md#tls). All options of `satl.health.http` apply, and you can also write them as `satl.health.https.port` and so on"},
		{labelGRPC, "50051", "calls [gRPC's health check](health/probes.md#grpc-probes) at the port"},
		{labelGRPCService, "shop.Cart", "the gRPC service that the probe asks about; unset: the whole server"},
		{labelGRPCTLS, "true", "the gRPC probe uses TLS"},
		{labelCA, "/run/secrets/ca", "a file in the container with the CA that must have signed the task's certificate; unset: the certificate is not verified"},
		{labelServerName, "shop.example.com", "the server name that the probe sends, and verifies if there is a CA; unset: the name in the Host header, if you have set one"},
		{LabelInherit, "true", "runs the [HEALTHCHECK of the image](health/probes.md#the-images-healthcheck)"},
		{labelTCP, "5432", "opens a connection to the port"},
		{labelFile, "/run/health", "reads a status file of the task"},
		{labelFirst, "30s", "the time from the task's start to the first probe; unset: one start interval. Only the profiles automatic and manual allow 0s"},
		{labelUnroute, "5", "how long the probe must fail before the task loses its traffic, as a number of failures or a time; unset: the probe's retries"},
		{labelReplace, "5m", "how long the probe must fail before the task is replaced, as a number of failures or a time; unset: the task is replaced as soon as it loses its traffic"},
		{labelReturn, "3", "how many passes in a row a task needs to get its traffic back; unset: 1"},
		{labelStartLimit, "10m", "how long a new task may take to pass, counted from its first probe. Until it has passed, failures do not count toward the retries"},
		{labelProfile, "automatic", "selects a [set of defaults](health/profiles.md) for the probe: " + strings.Join(profiles, ", ")},
		{labelAction, "unroute", "what satld does with an [unhealthy task](health/healthchecks.md): " + strings.Join(actions, ", ")},
	} {
		delete(missing, row[0])
		labels := map[string]string{row[0]: row[1], labelHTTP: "/health"}
		switch row[0] {
		case labelTCP, labelFile, labelHTTPS, labelGRPC, LabelInherit:
			delete(labels, labelHTTP)
		case labelGRPCService, labelGRPCTLS, labelCA, labelServerName:
			labels = map[string]string{labelGRPC: "50051", labelGRPCTLS: "true"}
			labels[row[0]] = row[1]
		}
		if _, ok, warnings, err := resolve(nil, labels); !ok || err != nil || len(warnings) > 0 {
			t.Errorf("%v: %v %q %v", labels, ok, warnings, err)
		}
		rows = append(rows, []string{"`" + row[0] + "`", "`" + row[1] + "`", row[2]})
	}
	for label := range missing {
		t.Errorf("the table of labels lacks %s", label)
	}
	return rows
}

// profilesTable shows what each profile does with an HTTP probe.
func profilesTable(t *testing.T) [][]string {
	rows := [][]string{{"Profile", "First probe", "Every", "Timeout", "Start fails", "Out of traffic after", "Replaced after", "Longest time until traffic stops"}}
	for _, p := range []Profile{Docker, Automatic, Gate} {
		s := resolved(t, nil, "http=/health profile="+p.String())
		first, start := s.firstDelay(), "when the retries are used up after the start period"
		pace := human(s.Interval)
		switch {
		case p == Gate:
			start, pace = "after "+human(GateBound), fmt.Sprintf("%s, then %s", human(GateInterval), pace)
		case s.StartLimit > 0:
			start = human(s.StartLimit) + " after the first probe"
		}
		rows = append(rows, []string{p.String(), human(first), pace, human(s.Timeout), start,
			fmt.Sprintf("%d failures, %s", s.Retries, human(Sustained(s))),
			fmt.Sprintf("%d failures, %s", s.replaceAfter(), human(SustainedReplace(s))), human(WorstCase(s, grace))})
	}
	return rows
}

// TestDocsExamples checks that the examples in the manual are valid and ask for
// what their pages say.
func TestDocsExamples(t *testing.T) {
	var text []byte
	for _, page := range []string{"../docs/reference/health/healthchecks.md", "../docs/reference/health/profiles.md", "../docs/reference/health/applications.md"} {
		more, err := os.ReadFile(filepath.Clean(page))
		if err != nil {
			t.Fatal(err)
		}
		if at := regexp.MustCompile(`[^[:ascii:]].*`).Find(more); at != nil {
			t.Errorf("%s is not ASCII at %q", page, at)
		}
		text = append(text, more...)
	}
	var blocks []string
	for block := range strings.SplitSeq(string(text), "\n\n") {
		if strings.HasPrefix(block, "    ") {
			blocks = append(blocks, strings.ReplaceAll("\n"+block, "\n    ", "\n"))
		}
	}
	var got []string
	for _, block := range blocks {
		switch {
		case strings.HasPrefix(block, "\nservices:"):
			got = append(got, composeExample(t, block)...)
		case strings.HasPrefix(block, "\ndocker service create"):
			got = append(got, commandExample(t, block))
		}
	}
	want := []string{
		"exec docker 10s 2s", "web: http automatic 10s 5s", "http manual 15s 15s", "web: http gate 10s 2s",
		"web: exec docker 10s 3s", "worker: none", "batch: none", "worker: file docker 10s 30s", "web: http docker 30s 30s",
	}
	if !slices.Equal(got, want) {
		t.Errorf("the examples ask for\n%q, want\n%q", got, want)
	}
}

// asks describes what a spec asks for.
func asks(t *testing.T, hc *container.HealthConfig, labels map[string]string) string {
	t.Helper()
	s, ok, warnings, err := resolve(hc, labels)
	if err != nil || len(warnings) > 0 {
		t.Errorf("%v: %v, warnings %q", labels, err, warnings)
	}
	if !ok {
		return "none"
	}
	return fmt.Sprintf("%v %v %v %v", s.Kind, s.Profile, s.Interval, s.Timeout)
}

// composeExample describes what the services of a compose file ask for.
func composeExample(t *testing.T, text string) (all []string) {
	t.Helper()
	parsed, err := loader.ParseYAML([]byte("version: '3.13'\n" + text))
	if err != nil {
		t.Fatalf("%v in%s", err, text)
	}
	config, err := loader.Load(composetypes.ConfigDetails{ConfigFiles: []composetypes.ConfigFile{{Config: parsed}}})
	if err != nil {
		t.Fatalf("%v in%s", err, text)
	}
	slices.SortFunc(config.Services, func(a, b composetypes.ServiceConfig) int { return strings.Compare(a.Name, b.Name) })
	for _, service := range config.Services {
		hc := &container.HealthConfig{}
		if h := service.HealthCheck; h != nil {
			hc.Test = h.Test
			for to, from := range map[*time.Duration]*composetypes.Duration{&hc.Interval: h.Interval, &hc.Timeout: h.Timeout, &hc.StartPeriod: h.StartPeriod} {
				if from != nil {
					*to = time.Duration(*from)
				}
			}
			if h.Retries != nil {
				hc.Retries = int(*h.Retries)
			}
		}
		all = append(all, service.Name+": "+asks(t, hc, service.Labels))
	}
	return all
}

// commandExample describes what a docker command line asks for.
func commandExample(t *testing.T, text string) string {
	t.Helper()
	hc, labels := &container.HealthConfig{}, make(map[string]string)
	for _, m := range regexp.MustCompile(`--([a-z-]+) ('[^']*'|\S+)`).FindAllStringSubmatch(text, -1) {
		value := strings.Trim(m[2], "'")
		d, _ := time.ParseDuration(value) // of the flags that are one
		switch m[1] {
		case "health-cmd":
			hc.Test = []string{"CMD-SHELL", value}
		case "health-interval":
			hc.Interval = d
		case "health-timeout":
			hc.Timeout = d
		case "health-start-period":
			hc.StartPeriod = d
		case "container-label":
			name, value, _ := strings.Cut(value, "=")
			labels[name] = value
		}
	}
	return asks(t, hc, labels)
}

const grace = 10 * sec // stop_grace_period's default

// specBound is a row of the table of detection times.
type specBound struct {
	hc   container.HealthConfig
	note string
}

var specBounds = []specBound{
	{container.HealthConfig{}, " (both unset)"},
	{container.HealthConfig{Retries: 4}, " (unset)"},
	{container.HealthConfig{Interval: 10 * sec, Retries: 3}, " (explicit)"},
	{container.HealthConfig{Interval: 30 * sec, Timeout: 30 * sec, Retries: 3}, " (Docker's, explicit)"},
}

// settings returns the settings of a published service with that healthcheck.
func (b specBound) settings(t *testing.T) Settings {
	t.Helper()
	hc := b.hc
	hc.Test = []string{"CMD", "true"}
	tightened(&hc)
	s, ok, _, err := resolve(&hc, nil)
	if !ok || err != nil {
		t.Fatalf("%v %v", ok, err)
	}
	return s
}
