// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"crypto/sha256"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"

	"satld/api/satl"
)

var recordTo = flag.String("record", "", "write what the status says to this file, for a comparison of two commits")

// What the status says stays the same while its code changes.
func TestStatusIsAsRecorded(t *testing.T) {
	const recorded = "ec62c46c9c3d5dd9c4eab6bebf85efec6c303b490c2e85c43a95a57878b530f9"
	sum := sha256.New()
	var text strings.Builder
	for seed := range uint64(30_000) {
		fmt.Fprintln(io.MultiWriter(sum, &text), seed, said(t, Of(randomWorld(seed).Input)))
	}
	if *recordTo != "" {
		if err := os.WriteFile(*recordTo, []byte(text.String()), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if got := fmt.Sprintf("%x", sum.Sum(nil)); got != recorded {
		t.Errorf("the digest is %s: compare the files that -record writes before and after the change", got)
	}
}

// said returns the fields of a diagnosis that the last release has.
func said(t *testing.T, d satl.Diagnosis) string {
	var problems []satl.Problem
	for _, p := range []*satl.Problem{d.Problem, d.Also, d.LastFailure} {
		if p == nil {
			p = &satl.Problem{}
		}
		problems = append(problems, satl.Problem{
			Kind: p.Kind, Cause: p.Cause, Advice: strings.TrimSpace(p.Advice), Evidence: append([]string{}, p.Evidence...), Console: p.Console, LastWords: p.LastWords,
			Required: p.Required, Job: p.Job, OtherPorts: p.OtherPorts, Deploy: p.Deploy, Tentative: p.Tentative, TaskID: p.TaskID, Task: p.Task, Node: p.Node, At: p.At.UTC(),
		})
	}
	for i, n := range d.Notes {
		d.Notes[i] = satl.Note{Kind: n.Kind, Text: n.Text, Advice: strings.TrimSpace(n.Advice)}
	}
	d.Problem, d.Also, d.LastFailure = &problems[0], &problems[1], &problems[2]
	text, err := json.Marshal(d)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
