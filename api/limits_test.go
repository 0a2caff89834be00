// SPDX-License-Identifier: BSD-2-Clause

package api

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"github.com/docker/go-units"
	"github.com/moby/swarmkit/v2/api/validation"
	"github.com/moby/swarmkit/v2/manager/controlapi"

	"satld/internal/limits"
)

func TestDocsListTheLimits(t *testing.T) {
	doc, err := os.ReadFile("../docs/api.md")
	if err != nil {
		t.Fatal(err)
	}
	want := map[string]string{"tasks of a service": fmt.Sprint(limits.ServiceTasks), "request entries": fmt.Sprint(maxEntries),
		"log readers": fmt.Sprint(limits.LogReaders), "metrics readers": fmt.Sprint(limits.MetricsReaders)}
	for _, l := range []limits.Limit{
		limits.ServiceSpec, limits.ObjectSpec, limits.Templates, limits.Workload, limits.Networks, limits.Payloads, limits.History, limits.Tasks,
		limits.TaskFiles, limits.Reports, limits.LogBacklog,
		{Name: "request body", Bytes: maxBody}, {Name: "secret data", Bytes: validation.MaxSecretSize}, {Name: "config data", Bytes: controlapi.MaxConfigSize},
	} {
		want[l.Name] = units.BytesSize(float64(l.Bytes))
	}
	_, table, _ := strings.Cut(string(doc), "| limit | value | applies to |\n|---|---|---|\n")
	table, _, _ = strings.Cut(table, "\n\n")
	got := map[string]string{}
	for row := range strings.Lines(table) {
		cells := strings.Split(row, "|")
		got[strings.TrimSpace(cells[1])] = strings.NewReplacer(" ", "", ",", "").Replace(cells[2])
	}
	if fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("the table in docs/api.md has\n%v, want\n%v", got, want)
	}
}

func TestListEntries(t *testing.T) {
	for text, want := range map[string]int{`{"a":1,"b":2}`: 0, `[{"a":1,"b":[1,2]},null]`: 4, `["\",[,","\\",1]`: 3, `]},`: 0} {
		if got := listEntries([]byte(text)); got != want {
			t.Errorf("listEntries(%s) = %d, want %d", text, got, want)
		}
	}
}

func TestTurns(t *testing.T) {
	one := make(turns, 1)
	expired, cancel := context.WithTimeout(t.Context(), 0)
	defer cancel()
	second := one.serve(func(http.ResponseWriter, *http.Request) error { return nil })
	first := one.serve(func(w http.ResponseWriter, r *http.Request) error { return second(w, r.WithContext(expired)) })
	w, r := httptest.NewRecorder(), httptest.NewRequest("GET", "/", nil)
	if err := first(w, r); statusOf(err) != http.StatusServiceUnavailable {
		t.Errorf("a request during another one: %v, want 503", err)
	}
	if err := second(w, r); err != nil {
		t.Errorf("a request after another one: %v", err)
	}
}
