// SPDX-License-Identifier: BSD-2-Clause

package harness

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"satld/test/testutil"
)

// Step is an indented block of commands in a page, and the output that the page shows for it: the
// next fenced block without a language.
type Step struct{ Commands, Output string }

func steps(text string) (all []Step) {
	var block strings.Builder
	fence := "" // the line that opened the current fenced block
	for line := range strings.Lines(text + "\nend\n") {
		code, ok := strings.CutPrefix(line, "    ")
		ok = ok && !strings.HasPrefix(code, "$ ") // commands at a prompt are not examples of a service
		switch {
		case fence != "" && line == "```\n":
			fence = ""
		case fence != "":
			if fence == "```\n" && len(all) > 0 {
				all[len(all)-1].Output += line
			}
		case ok:
			block.WriteString(code)
		case strings.TrimSpace(line) == "" && block.Len() > 0:
			block.WriteString("\n")
		default:
			if block.Len() > 0 {
				all = append(all, Step{Commands: strings.TrimSpace(block.String()) + "\n"})
				block.Reset()
			}
			if strings.HasPrefix(line, "```") {
				fence = line
			}
		}
	}
	return all
}

// Examples returns the indented code blocks of a document without their
// indentation.
func Examples(text string) (blocks []string) {
	for _, step := range steps(text) {
		blocks = append(blocks, step.Commands)
	}
	return blocks
}

// Tutorial runs the commands of a page in docs/ as a user would: section by section, in one
// directory on the daemon's machine. It uses sh, because FreeBSD has no bash.
type Tutorial struct {
	T         *testing.T
	d         *Daemon
	Dir       string
	Limit     time.Duration // of one step, on an idle machine
	env       []string
	functions string            // those that earlier steps have defined
	Sections  map[string][]Step // the steps that were not run yet
}

// ReadTutorial reads the commands of a page in docs, to run them against a daemon.
func ReadTutorial(d *Daemon, page string) *Tutorial {
	d.T.Helper()
	text, err := os.ReadFile("../../../docs/" + page)
	if err != nil {
		d.T.Fatal(err)
	}
	t := &Tutorial{T: d.T, d: d, Limit: 2 * time.Minute, Dir: filepath.Join(d.Dir, "tutorial"), Sections: map[string][]Step{}, env: append(os.Environ(),
		"PATH="+Bin+":"+os.Getenv("PATH"), "SATL_HOST="+d.Sock, "DOCKER_CONFIG="+filepath.Join(d.Dir, "docker-config"), "no_proxy=*")}
	if err := os.MkdirAll(t.Dir, 0o755); err != nil {
		d.T.Fatal(err)
	}
	for _, section := range strings.Split(string(text), "\n## ")[1:] {
		title, body, _ := strings.Cut(section, "\n")
		if all := steps(body); len(all) > 0 {
			t.Sections[title] = all
		}
	}
	return t
}

// Run runs all steps of a section.
func (p *Tutorial) Run(title string, replace ...string) (output string) {
	p.T.Helper()
	output = p.Next(title, replace...)
	for len(p.Sections[title]) > 0 {
		output += p.Next(title, replace...)
	}
	return output
}

// Next runs the next step of a section and returns its output. The commands must succeed, and print
// what the page shows. replace has pairs of old and new text for the commands.
func (p *Tutorial) Next(title string, replace ...string) string {
	p.T.Helper()
	rest := p.Sections[title]
	if len(rest) == 0 {
		p.T.Fatalf("the page has no more commands in a section %q", title)
	}
	if p.Sections[title] = rest[1:]; len(rest) == 1 {
		delete(p.Sections, title)
	}
	begun := time.Now()
	output := p.Shell(strings.NewReplacer(replace...).Replace(rest[0].Commands))
	p.T.Logf("%s: %.1f s\n%s", title, time.Since(begun).Seconds(), output)
	for _, line := range missingLines(rest[0].Output, output) {
		p.T.Errorf("section %q does not print %q", title, line)
	}
	return output
}

var oneLineFunction = regexp.MustCompile(`(?m)^\w+\(\) \{.*\}\n`)

// Shell runs commands that must succeed, and returns their output. They can call the functions that
// earlier commands have defined in one line.
func (p *Tutorial) Shell(commands string) string {
	p.T.Helper()
	ctx, cancel := context.WithTimeout(p.T.Context(), testutil.Scaled(p.Limit))
	defer cancel()
	argv := p.d.InNamespace("sh", "-ec", p.functions+commands)
	p.functions += strings.Join(oneLineFunction.FindAllString(commands, -1), "")
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...) //nolint:gosec // the commands of our own page
	cmd.Dir, cmd.Env, cmd.WaitDelay = p.Dir, p.env, time.Minute
	out, err := cmd.CombinedOutput()
	if err != nil {
		p.T.Fatalf("%v:\n%s\n%s", errors.Join(err, ctx.Err()), commands, out)
	}
	return string(out)
}

// varying matches what differs between runs.
var varying = regexp.MustCompile(strings.Join([]string{
	`\b([0-9a-z]{25}|[0-9a-z]{12}|sha256:[0-9a-f]{64})\b`,                       // IDs and digests
	`(\d+|[Ll]ess than a|[Aa]bout a) (second|minute)s?\b|\b[\d.m]*\d(ms|s|m)\b`, // ages and durations
	`\b[\d.]+[kKMG]i?B\b`, // sizes
	`(127\.0\.0\.1|10\.77\.0\.100):\d+|registry\.example\.com`, // the registry's address
}, "|"))

// missingLines returns the lines of shown that output does not have in that order. In shown, "..." stands
// for any text, and node1 and node2 for any host name.
func missingLines(shown, output string) (missing []string) {
	plain := func(line string) string {
		return strings.Join(strings.Fields(varying.ReplaceAllString(line, "X")), " ")
	}
	wildcards := strings.NewReplacer(`\.\.\.`, ".*", "node1", `\S+`, "node2", `\S+`)
	rest := strings.Split(output, "\n")
	for line := range strings.Lines(shown) {
		if line = strings.TrimSpace(line); line == "..." || line == "" {
			continue
		}
		want := regexp.MustCompile("^" + wildcards.Replace(regexp.QuoteMeta(plain(line))) + "$")
		if i := slices.IndexFunc(rest, func(got string) bool { return want.MatchString(plain(got)) }); i >= 0 {
			rest = rest[i+1:]
		} else {
			missing = append(missing, line)
		}
	}
	return missing
}
