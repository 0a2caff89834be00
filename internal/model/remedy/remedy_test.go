// SPDX-License-Identifier: BSD-2-Clause

package remedy

import (
	"reflect"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"

	"satld/internal/model/dockerlabel"
	"satld/internal/model/replica"
)

var (
	alone  = For("web", nil)
	inFile = For("shop_web", map[string]string{dockerlabel.Stack: "shop"})
)

func TestHow(t *testing.T) {
	for _, c := range []struct {
		changes      []Change
		flags, lines string
	}{
		{
			[]Change{MemoryLimit.To("64M")}, "--limit-memory 64M",
			", in place of any mem_limit: `services: {web: {deploy: {resources: {limits: {memory: 64M}}}}}`",
		},
		{[]Change{NoProbe.On()}, "--no-healthcheck", ": `services: {web: {healthcheck: {disable: true}}}`"},
		{
			[]Change{ProbeHTTP.To("/up?a b"), ProbePort.To("80")}, "--health-http '/up?a b' --health-port 80",
			": `services: {web: {labels: {satl.health.http: \"/up?a b\", satl.health.http.port: \"80\"}}}`",
		},
		{
			[]Change{{Setting: ProbeTCP, Value: "80", Replaces: []string{ProbeCommand.String(), ProbeInherit.String()}}}, "--health-tcp 80",
			", in place of any healthcheck.test or label satl.health.inherit: `services: {web: {labels: {satl.health.tcp: \"80\"}}}`",
		},
		{
			[]Change{Retarget(80, []string{"8080:8000", "127.0.0.1:81:8000"})}, "--publish-rm 80 --publish-add 8080:8000 --publish-add 127.0.0.1:81:8000",
			", in place of any port that leads to 80: `services: {web: {ports: [\"8080:8000\", \"127.0.0.1:81:8000\"]}}`",
		},
		{[]Change{Requires.To("")}, "--health-requires ''", ": remove the label satl.health.requires"},
	} {
		if got, want := alone.Edit(c.changes...).String(), ": `satl service update "+c.flags+" web`"; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
		if got, want := inFile.Edit(c.changes...).String(), " in the Compose file"+c.lines; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestRestart(t *testing.T) {
	for s, want := range map[Service]string{
		alone:  "`satl service update --force web`",
		inFile: "`satl compose -p shop restart web`",
		For("shop_x1", map[string]string{dockerlabel.Stack: "shop", replica.LabelKey: "a.b"}): "`satl compose -p shop restart a.b`",
		For("Shop_web", map[string]string{dockerlabel.Stack: "Shop"}):                         "`satl service update --force Shop_web`",
	} {
		if got := s.Restart(); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestParagraphs(t *testing.T) {
	advice := Say("Wait.").Then(inFile.Ask("Raise it", StartPeriod.To("2m"), Retarget(80, []string{"81:8000"}))).Then(Say("See `services: {a: b}`."))
	want := []Paragraph{
		{
			"Wait. Raise it in the Compose file, in place of any port that leads to 80:",
			[]string{"services:", "  web:", "    healthcheck:", "      start_period: 2m", "    ports:", `      - "81:8000"`},
		},
		{Text: "See `services: {a: b}`."},
	}
	if got := advice.Paragraphs(); !reflect.DeepEqual(got, want) {
		t.Errorf("got %q", got)
	}
}

func TestTextStaysText(t *testing.T) {
	const command = "test \"`id`\" = '$A' # {x}: \\ \n\x1b[2J \u00e4"
	for _, key := range []string{"web", "no", "123", "1e3", "a.b"} {
		s := For("p_"+key, map[string]string{dockerlabel.Stack: "p"})
		lines := strings.Join(s.Ask("Probe it", ProbeCommand.To(command)).Paragraphs()[0].YAML, "\n")
		var file struct {
			Services map[string]struct{ Healthcheck struct{ Test string } }
		}
		err := yaml.Unmarshal([]byte(lines), &file)
		if got := file.Services[key].Healthcheck.Test; err != nil || got != strings.Replace(command, "$", "$$", 1) || strings.Contains(lines, "\x1b") {
			t.Errorf("%s: %q, %v from\n%s", key, got, err, lines)
		}
	}
}
