// SPDX-License-Identifier: BSD-2-Clause

package schedule

import (
	"reflect"
	"strings"
	"testing"
)

func TestGeneratedSchedulesSurviveTheirText(t *testing.T) {
	unusedOps, unusedFields := map[Op]bool{Try: true, Run: true, FullDisk: true, Readdress: true, ComposeStop: true, ComposeStart: true, Rename: true, FailSlowly: true, BackUp: true}, map[Field]bool{}
	for op := Create; op <= Lose; op++ {
		unusedOps[op] = true
	}
	for f := range fields {
		unusedFields[f] = true
	}
	delete(unusedFields, Route)
	wrongPort := false
	for seed := range uint64(500) {
		s := Generate(seed)
		if read, err := Parse(Generate(seed).String()); err != nil || !reflect.DeepEqual(read, s) {
			t.Fatalf("%v\nwas read as\n%v\nerror: %v", s, read, err)
		}
		for _, step := range s.Steps {
			delete(unusedOps, step.Op)
			for _, c := range step.Settings {
				delete(unusedFields, c.Field)
				wrongPort = wrongPort || c == Setting{App, WrongPort}
			}
		}
	}
	if len(unusedOps)+len(unusedFields) > 0 || !wrongPort {
		t.Errorf("never generated: steps %v, fields %v, a wrong port %t", unusedOps, unusedFields, !wrongPort)
	}
}

func TestParseRefuses(t *testing.T) {
	for _, line := range []string{"explode n1", "kill n3", "kill nx", "wait soon", "create web colour=1", "create web app=fine", "crash web.x"} {
		if _, err := Parse("cluster managers=1 workers=1 seed=0\n" + line); err == nil || !strings.HasPrefix(err.Error(), "line 2: ") {
			t.Errorf("%s: error %v, want one for line 2", line, err)
		}
	}
}

func TestShrink(t *testing.T) {
	s, err := Parse("cluster managers=3 workers=1 seed=7\ncreate web replicas=2 volume=1\nwait 1s\nstop n4 1s\nkill n2 4s\nsettle")
	if err != nil {
		t.Fatal(err)
	}
	got := Shrink(s, func(s Schedule) bool {
		return strings.Contains(s.String(), "volume") && strings.Contains(s.String(), "kill")
	})
	if want := "cluster managers=1 workers=1 seed=7\ncreate web volume=1\nkill n2 4s\n"; got.String() != want {
		t.Errorf("got\n%vwant\n%s", got, want)
	}
}
