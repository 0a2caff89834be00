// SPDX-License-Identifier: BSD-2-Clause

package depends

import (
	"fmt"
	"slices"
	"testing"
)

func TestLabelsAreMerged(t *testing.T) {
	label := Format([]Dependency{{Name: "migrate", Condition: Completed}, {Name: "db", Restart: true}, {Name: "cache", Optional: true}})
	if want := "cache:service_started:false:optional,db:service_started:true,migrate:service_completed_successfully:false"; label != want {
		t.Errorf("got %s, want %s", label, want)
	}
	want := []Dependency{
		{Name: "cache", Optional: true},
		{Name: "db", Condition: Healthy, Restart: true},
		{Name: "migrate", Condition: Completed},
		{Name: "queue", Condition: Healthy},
	}
	if got := Of(map[string]string{LabelCompose: label, LabelAfter: "db, migrate,queue"}); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestOrder(t *testing.T) {
	g := NewGraph("s", map[string]map[string]string{
		"s_app":   {LabelAfter: "db,elsewhere", LabelCompose: "s_queue"},
		"s_queue": {LabelAfter: "db"},
		"s_db":    {LabelCompose: "app"}, // closes a cycle
		"s_tool":  nil,
	})
	if got, want := fmt.Sprint(g.StartOrder()), "[s_db s_queue s_app s_tool]"; got != want {
		t.Errorf("the start order is %s, want %s", got, want)
	}
	if got, want := fmt.Sprint(g.StopOrder()), "[[s_tool s_app] [s_queue] [s_db]]"; got != want {
		t.Errorf("the stop order is %s, want %s", got, want)
	}
}
