// SPDX-License-Identifier: BSD-2-Clause

package judge_test

import (
	"flag"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

var (
	update   = flag.Bool("update", false, "rewrite the decisions in the traces")
	traceDir = flag.String("traces", "testdata/traces", "the directory of the traces to replay")
)

// TestTraces gives the inputs of each trace to Step, and compares all decisions. testdata/traces/README.md has the format.
func TestTraces(t *testing.T) {
	files, err := filepath.Glob(filepath.Join(*traceDir, "*.trace"))
	if err != nil || len(files) == 0 {
		t.Fatalf("no traces in %s: %v", *traceDir, err)
	}
	for _, file := range files {
		t.Run(filepath.Base(file), func(t *testing.T) { replayFile(t, file) })
	}
}

func replayFile(t *testing.T, file string) {
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	var replayed []string
	number := 1
	for trace := range strings.SplitSeq(strings.TrimSpace(string(text)), "\n\n") {
		want := strings.Split(trace, "\n")
		got := append([]string{want[0]}, replayTrace(t, want[1:])...)
		for i := range want {
			if got[i] != want[i] && !*update {
				t.Errorf("%s:%d: first difference in %s (-update rewrites it)\n got %s\nwant %s", file, number+i, want[0], got[i], want[i])
				break
			}
		}
		replayed, number = append(replayed, strings.Join(got, "\n")), number+len(want)+1
	}
	if *update {
		if err := os.WriteFile(file, []byte(strings.Join(replayed, "\n\n")+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

// replayTrace returns the lines of a trace with the decisions of Step.
func replayTrace(t *testing.T, lines []string) (replayed []string) {
	var inputs []input
	for _, line := range lines {
		inputs = append(inputs, parseInput(t, line))
	}
	r := newReplay(inputs)
	for _, in := range inputs {
		line := in.text
		if decisions := r.play(in); len(decisions) > 0 {
			line += " => " + strings.Join(decisions, " ")
		}
		if len(in.fields) > 0 {
			t.Fatalf("%s: unknown fields %v", in.text, in.fields)
		}
		replayed = append(replayed, line)
	}
	return replayed
}

// input is a line of a trace without its decisions. Reading a field removes it, so that none is overlooked.
type input struct {
	t      *testing.T
	text   string
	at     time.Duration
	kind   string
	fields map[string]string
}

var (
	tokenPattern = regexp.MustCompile(`(?:[^\s"]|"(?:[^"\\]|\\.)*")+`)
	barePattern  = regexp.MustCompile(`^[\w./:+-]+$`)
)

func parseInput(t *testing.T, line string) input {
	tokens := tokenPattern.FindAllString(line, -1)
	if arrow := slices.Index(tokens, "=>"); arrow >= 0 {
		tokens = tokens[:arrow]
	}
	if len(tokens) < 2 {
		t.Fatalf("%q has no time and input", line)
	}
	in := input{t: t, text: strings.Join(tokens, " "), kind: tokens[1], fields: map[string]string{}}
	in.at = in.parseDuration(tokens[0])
	for _, token := range tokens[2:] {
		key, value, _ := strings.Cut(token, "=")
		if strings.HasPrefix(value, `"`) {
			var err error
			value, err = strconv.Unquote(value)
			in.check(err)
		}
		in.fields[key] = value
	}
	return in
}

func (in input) check(err error) {
	if err != nil {
		in.t.Fatalf("%s: %v", in.text, err)
	}
}

func (in input) parseDuration(text string) time.Duration {
	if text == "forever" {
		return math.MaxInt64
	}
	d, err := time.ParseDuration(text)
	in.check(err)
	return d
}

func (in input) take(key string) (value string, ok bool) {
	value, ok = in.fields[key]
	delete(in.fields, key)
	return value, ok
}

func (in input) has(key string) bool {
	_, ok := in.take(key)
	return ok
}

// read sets the variables of the fields that the line has, and leaves the others as they are.
func (in input) read(variables map[string]any) {
	for key, variable := range variables {
		value, ok := in.take(key)
		if !ok {
			continue
		}
		switch v := variable.(type) {
		case *string:
			*v = value
		case *bool:
			*v = value != "no"
		case *time.Duration:
			*v = in.parseDuration(value)
		case *int:
			n, err := strconv.Atoi(value)
			in.check(err)
			*v = n
		}
	}
}

// readName sets a variable to the index of a field's value in names, if the line has that field.
func readName[N ~int | ~int8](in input, key string, variable *N, names []string) {
	value, ok := in.take(key)
	if !ok {
		return
	}
	if !slices.Contains(names, value) {
		in.t.Fatalf("%s: %s must be one of %v", in.text, key, names)
	}
	*variable = N(slices.Index(names, value))
}

// field formats a decision.
func field(key string, value any) string {
	switch v := value.(type) {
	case bool:
		if v {
			return key
		}
		return key + "=no"
	case time.Duration:
		return key + "=" + seconds(v)
	case string:
		if !barePattern.MatchString(v) {
			return key + "=" + strconv.QuoteToASCII(v)
		}
	}
	return fmt.Sprint(key, "=", value)
}

func seconds(d time.Duration) string {
	switch {
	case d == math.MaxInt64:
		return "forever"
	case d < 0:
		return "-" + seconds(-d)
	}
	text := fmt.Sprintf("%d.%09d", int64(d/time.Second), int64(d%time.Second))
	return strings.TrimSuffix(strings.TrimRight(text, "0"), ".") + "s"
}
