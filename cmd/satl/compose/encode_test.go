// SPDX-License-Identifier: BSD-2-Clause

package compose

import (
	"reflect"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"
	"pgregory.net/rapid"
)

func TestScriptsStayAsWritten(t *testing.T) {
	for written, want := range map[string]string{
		`"\necho one\n"`:                             "\necho one\n",
		`"\techo one\n\techo two"`:                   "\techo one\n\techo two",
		`"\n"`:                                       "\n",
		"|2\n            one\n            two":       "    one\n    two\n",
		"|\n\n        one\n          two":            "\none\n  two\n",
		">\n        one\n          two\n        end": "one\n  two\nend\n",
	} {
		// A key that is no string makes the reader write the file once more.
		for _, head := range []string{"", "x-ports: {80: web}\n"} {
			text := head + "services:\n  web:\n    image: app\n    command:\n      - " + written + "\n    environment:\n      SCRIPT: " + written + "\n"
			check := func(reader string, p *Project, err error) {
				t.Helper()
				if err != nil {
					t.Fatalf("%s: %v\n%s", reader, err, text)
				}
				if s := p.Stack.Services[0]; s.Command[0] != want || *s.Environment["SCRIPT"] != want {
					t.Errorf("%s: the command is %q and the variable %q, want %q\n%s", reader, s.Command[0], *s.Environment["SCRIPT"], want, text)
				}
			}
			p, _, err := load(t, Options{}, files{"compose.yaml": text})
			check("compose", p, err)
			printed, err := p.YAML()
			if err != nil {
				t.Fatal(err)
			}
			for reader, input := range map[string]string{"stack": text, "stack, after compose config": string(printed)} {
				p, err := StackOptions{Name: "shop", Files: []string{"-"}}.Load(t.Context(), strings.NewReader(input))
				check(reader, p, err)
			}
		}
	}
}

func TestMarshalKeepsEveryString(t *testing.T) {
	parts := []string{"\n", "\r", " ", "\t", "\u0085", "\u2028", "\ufeff", "a", "é", "1", "yes", "null", "#", ":", "-", ",", "[", "'", `"`, `\`, "<<", "---", "..."}
	rapid.Check(t, func(t *rapid.T) {
		s := strings.Join(rapid.SliceOfN(rapid.SampledFrom(parts), 0, 6).Draw(t, "parts"), "")
		want := map[string][]map[string][]string{"key " + s: {{"list": {s, s}}}}
		text, err := marshal(want)
		if err != nil {
			t.Fatal(err)
		}
		var got map[string][]map[string][]string
		if err := yaml.Unmarshal(text, &got); err != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("%q reads back as %q: %v\n%s", s, got, err, text)
		}
	})
}

func TestMarshalWritesBlocks(t *testing.T) {
	const want = "web:\n  - app:1\n  - \"yes\"\n  - |\n    one\n      two\n"
	got, err := marshal(map[string][]string{"web": {"app:1", "yes", "one\n  two\n"}})
	if err != nil || string(got) != want {
		t.Errorf("got %q, %v, want %q", got, err, want)
	}
}
