// SPDX-License-Identifier: BSD-2-Clause

package apitest

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/docker/go-units"
	"github.com/moby/swarmkit/v2/api/validation"
	"github.com/moby/swarmkit/v2/manager/controlapi"

	"satld/api/internal/httpx"
	"satld/internal/limits"
)

func TestDocsListTheLimits(t *testing.T) {
	doc, err := os.ReadFile("../../../docs/api.md")
	if err != nil {
		t.Fatal(err)
	}
	want := map[string]string{"tasks of a service": fmt.Sprint(limits.ServiceTasks), "request entries": fmt.Sprint(httpx.MaxEntries),
		"log readers": fmt.Sprint(limits.LogReaders), "metrics readers": fmt.Sprint(limits.MetricsReaders)}
	for _, l := range []limits.Limit{
		limits.ServiceSpec, limits.ObjectSpec, limits.Templates, limits.Workload, limits.Networks, limits.Payloads, limits.History, limits.Tasks,
		limits.TaskFiles, limits.Reports, limits.LogBacklog,
		{Name: "request body", Bytes: httpx.MaxBody}, {Name: "secret data", Bytes: validation.MaxSecretSize}, {Name: "config data", Bytes: controlapi.MaxConfigSize},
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
