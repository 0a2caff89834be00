// SPDX-License-Identifier: BSD-2-Clause

package harness

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"satld/test/testutil"
)

// Examples returns the indented code blocks of a document without their
// indentation.
func Examples(text string) (blocks []string) {
	var block strings.Builder
	for line := range strings.Lines(text + "\nend\n") {
		code, ok := strings.CutPrefix(line, "    ")
		ok = ok && !strings.HasPrefix(code, "$ ") // commands at a prompt are not examples of a service
		switch {
		case ok:
			block.WriteString(code)
		case strings.TrimSpace(line) == "" && block.Len() > 0:
			block.WriteString("\n")
		case block.Len() > 0:
			blocks = append(blocks, strings.TrimSpace(block.String())+"\n")
			block.Reset()
		}
	}
	return blocks
}

// Tutorial runs the commands of a page in docs/ as a user would: section by section, in one
// directory on the daemon's machine.
type Tutorial struct {
	T        *testing.T
	d        *Daemon
	Dir      string
	env      []string
	Sections map[string][]string // the commands that were not run yet, block by block
}

// ReadTutorial reads the commands of a page in docs, to run them against a daemon.
func ReadTutorial(d *Daemon, page string) *Tutorial {
	d.T.Helper()
	text, err := os.ReadFile("../../../docs/" + page)
	if err != nil {
		d.T.Fatal(err)
	}
	t := &Tutorial{T: d.T, d: d, Dir: filepath.Join(d.Dir, "tutorial"), Sections: map[string][]string{}, env: append(os.Environ(),
		"PATH="+Bin+":"+os.Getenv("PATH"), "SATL_HOST="+d.Sock, "DOCKER_CONFIG="+filepath.Join(d.Dir, "docker-config"))}
	if err := os.MkdirAll(t.Dir, 0o755); err != nil {
		d.T.Fatal(err)
	}
	for _, section := range strings.Split(string(text), "\n## ")[1:] {
		title, body, _ := strings.Cut(section, "\n")
		if blocks := Examples(body); len(blocks) > 0 {
			t.Sections[title] = blocks
		}
	}
	return t
}

// Run runs all blocks of commands in a section.
func (p *Tutorial) Run(title string, replace ...string) (output string) {
	p.T.Helper()
	output = p.Next(title, replace...)
	for len(p.Sections[title]) > 0 {
		output += p.Next(title, replace...)
	}
	return output
}

// Next runs the next block of commands in a section, which must succeed, and returns their output.
// Functions that earlier blocks defined still exist.
func (p *Tutorial) Next(title string, replace ...string) string {
	p.T.Helper()
	blocks := p.Sections[title]
	if len(blocks) == 0 {
		p.T.Fatalf("the page has no more commands in a section %q", title)
	}
	if p.Sections[title] = blocks[1:]; len(blocks) == 1 {
		delete(p.Sections, title)
	}
	ctx, cancel := context.WithTimeout(p.T.Context(), testutil.Scaled(2*time.Minute))
	defer cancel()
	const functions = ".functions"
	argv := p.d.InNamespace("bash", "-exc", "[ ! -e "+functions+" ] || . ./"+functions+"\n"+
		strings.NewReplacer(replace...).Replace(blocks[0])+"\ndeclare -f >"+functions)
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...) //nolint:gosec // the commands of our own page
	cmd.Dir, cmd.Env = p.Dir, p.env
	begun := time.Now()
	out, err := cmd.CombinedOutput()
	p.T.Logf("%s: %.1f s", title, time.Since(begun).Seconds())
	if err != nil {
		p.T.Fatalf("the commands of section %q: %v\n%s", title, errors.Join(err, ctx.Err()), out)
	}
	return string(out)
}
