// SPDX-License-Identifier: BSD-2-Clause

package stop

import (
	"reflect"
	"syscall"
	"testing"
	"time"
)

func TestWaves(t *testing.T) {
	member := func(name string, data bool, needs ...string) Member {
		return Member{Names: []string{name}, Needs: needs, Data: data}
	}
	for name, c := range map[string]struct {
		members []Member
		want    [][]int
	}{
		"nothing runs":          {nil, nil},
		"unrelated":             {[]Member{member("a", false), member("b", false)}, [][]int{{0, 1}}},
		"chain":                 {[]Member{member("db", false), member("proxy", false, "web"), member("web", false, "db")}, [][]int{{1}, {2}, {0}}},
		"replicas":              {[]Member{member("web", false, "db"), member("db", false), member("web", false, "db")}, [][]int{{0, 2}, {1}}},
		"data last":             {[]Member{member("db", true), member("web", false)}, [][]int{{1}, {0}}},
		"client with data":      {[]Member{{Data: true, Listens: []uint16{5432}}, {Data: true, Dials: []uint16{5432}}}, [][]int{{1}, {0}}},
		"declared before data":  {[]Member{member("cache", false), member("web", true, "cache")}, [][]int{{1}, {0}}},
		"on another node":       {[]Member{member("web", false, "db"), member("other", false)}, [][]int{{0, 1}}},
		"its own service":       {[]Member{member("web", false, "web"), member("other", false)}, [][]int{{0, 1}}},
		"cycle behind a client": {[]Member{member("a", false, "b"), member("b", false, "a"), member("c", false, "a")}, [][]int{{2}, {0, 1}}},
	} {
		if got := Waves(c.members); !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

func TestShare(t *testing.T) {
	const sec = time.Second
	for _, c := range []struct{ later, want time.Duration }{{10 * sec, 45 * sec}, {time.Hour, 30 * sec}, {-1, 30 * sec}} {
		if got := Share([]Member{{Grace: -1}, {Grace: c.later}}, [][]int{{0}, {1}}, time.Minute); got != c.want {
			t.Errorf("before a grace period of %v: got %v, want %v", c.later, got, c.want)
		}
	}
}

func TestFit(t *testing.T) {
	const sec = time.Second
	for _, c := range []struct{ grace, limit, after, left time.Duration }{
		{10 * sec, 42 * sec, 30 * sec, 10 * sec},
		{time.Hour, 42 * sec, 10 * sec, 30 * sec},
		{-1, 42 * sec, 10 * sec, 30 * sec},
		{10 * sec, -sec, 0, 0},
	} {
		hurry, after := Fit(Order{Signal: syscall.SIGINT, Grace: c.grace, Planned: true, Follow: true}, c.limit)
		if after != c.after || hurry != (Order{Signal: syscall.SIGINT, Grace: c.left}) {
			t.Errorf("grace %v within %v: got %+v after %v", c.grace, c.limit, hurry, after)
		}
	}
}
