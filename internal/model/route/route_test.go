// SPDX-License-Identifier: BSD-2-Clause

package route

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
)

var valid = map[string][]Route{
	"shop.example.com":               {{Host: "shop.example.com"}},
	"HTTPS://Shop.Example.COM./":     {{Host: "shop.example.com"}},
	"http://a.test/Api//v1/../v2/":   {{Host: "a.test", Path: "/Api/v2", Plain: true}},
	" a.test, b.test\n\ta.test/api,": {{Host: "a.test"}, {Host: "b.test"}, {Host: "a.test", Path: "/api"}},
	"bücher.test/a%20b%2Cc":          {{Host: "xn--bcher-kva.test", Path: "/a b,c"}},
	"192.0.2.1 [2001:DB8:0::1]/a":    {{Host: "192.0.2.1"}, {Host: "2001:db8::1", Path: "/a"}},
	"[::ffff:192.0.2.1]":             {{Host: "192.0.2.1"}},
}

var invalid = map[string]string{
	" , ":                                  "must name a host",
	"*.a.test":                             "wildcard",
	"a.test/*":                             "wildcard",
	"a.test:8080":                          "has a port",
	"ftp://a.test":                         "not of the form",
	"me@a.test":                            "not of the form",
	"a.test/?":                             "not of the form",
	"a.test#top":                           "not of the form",
	"/api":                                 "no valid host",
	"a..test":                              "no valid host",
	"a.test..":                             "no valid host",
	"-a.test":                              "no valid host",
	"8080":                                 "no valid host",
	"192.0.2.256":                          "no valid host",
	"[fe80::1%25eth0]":                     "no valid host",
	strings.Repeat("a", 64) + ".test":      "no valid host",
	"a.test http://A.test/":                "twice",
	strings.Repeat("a.test ", maxRoutes+1): "at most 100",
}

func TestParse(t *testing.T) {
	for text, want := range valid {
		if got, err := Parse(text); err != nil || !slices.Equal(got, want) {
			t.Errorf("Parse(%q) = %v, %v; want %v", text, got, err, want)
		}
	}
	for text, want := range invalid {
		if got, err := Parse(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Parse(%q) = %v, %v; want an error with %q", text, got, err, want)
		}
	}
}

func FuzzParse(f *testing.F) {
	for text := range valid {
		f.Add(text)
	}
	for text := range invalid {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		routes, err := Parse(text)
		if err != nil {
			return
		}
		for _, r := range routes {
			if again, err := Parse(r.String()); err != nil || !slices.Equal(again, []Route{r}) {
				t.Errorf("%#v is written as %s, and read as %#v, %v", r, r, again, err)
			}
		}
	})
}

func TestCovers(t *testing.T) {
	for _, c := range []struct {
		route, path string
		want        bool
	}{{"", "/", true}, {"", "/a", true}, {"/a", "/a", true}, {"/a", "/a/b", true}, {"/a", "/ab", false}, {"/a", "/", false}, {"/a", "/A", false}} {
		if got := (Route{Path: c.route}).Covers(c.path); got != c.want {
			t.Errorf("%q covers %q: %t", c.route, c.path, got)
		}
	}
}

func TestFindTaken(t *testing.T) {
	others := maps.All(map[string]map[string]string{"shop": {Label: "a.test b.test/api"}, "old": {Label: "c.test *"}, "db": nil})
	for _, c := range []struct{ before, after, want string }{
		{"", "", "<nil>"},
		{"", "a.test/api b.test c.test", "<nil>"},
		{"", "d.test http://A.test", "route https://a.test belongs to service shop"},
		{"d.test", "b.test/api/", "route https://b.test/api belongs to service shop"},
		{"a.test", "a.test d.test", "<nil>"}, // a conflict that exists must not block other changes
	} {
		taken := FindTaken(map[string]string{Label: c.before}, map[string]string{Label: c.after}, others)
		if !strings.HasPrefix(fmt.Sprint(taken), c.want) {
			t.Errorf("from %q to %q: %v, want %s", c.before, c.after, taken, c.want)
		}
	}
}
