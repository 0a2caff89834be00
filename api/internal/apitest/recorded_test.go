// SPDX-License-Identifier: BSD-2-Clause

package apitest

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"testing"
)

// recorded is an exchange between the docker CLI and a real Docker Engine, from
// testdata/docker-cli.
type recorded struct {
	Method     string
	URI        string
	Status     int
	ReqBody    json.RawMessage
	RespBody   json.RawMessage
	RespHeader map[string]string
}

// readRecorded reads the only recording whose name matches pattern.
func readRecorded(t testing.TB, pattern string) recorded {
	t.Helper()
	files, err := filepath.Glob(filepath.Join("../../../testdata/docker-cli", pattern+".json"))
	if err != nil || len(files) != 1 {
		t.Fatalf("recordings that match %s: %v, want one (%v)", pattern, files, err)
	}
	text, err := os.ReadFile(files[0])
	if err != nil {
		t.Fatal(err)
	}
	var r recorded
	if err := json.Unmarshal(text, &r); err != nil {
		t.Fatalf("%s: %v", files[0], err)
	}
	return r
}

// sameShape checks that got has all fields of want, a recorded response, with the same
// types. Null matches any type.
//
// skip has the paths of fields that are not compared, and the names of fields that got may
// lack anywhere. exact has the paths of fields that must have the same value.
func sameShape(t testing.TB, path string, want, got any, skip, exact map[string]bool) {
	t.Helper()
	switch w := want.(type) {
	case map[string]any:
		g, ok := got.(map[string]any)
		if !ok {
			t.Errorf("%s is %T, want an object", path, got)
			return
		}
		for k, v := range w {
			at := path + "." + k
			if skip[at] {
				continue
			}
			if value, ok := g[k]; ok {
				sameShape(t, at, v, value, skip, exact)
			} else if !skip[k] {
				t.Errorf("%s is missing", at)
			}
		}
	case []any:
		g, ok := got.([]any)
		if !ok {
			t.Errorf("%s is %T, want a list", path, got)
			return
		}
		if len(w) > 0 && len(g) > 0 {
			sameShape(t, path+"[]", w[0], g[0], skip, exact)
		}
	case nil:
	default:
		if got != nil && fmt.Sprintf("%T", want) != fmt.Sprintf("%T", got) {
			t.Errorf("%s is %T %v, want %T", path, got, got, want)
		} else if exact[path] && got != want {
			t.Errorf("%s is %v, want %v", path, got, want)
		}
	}
}

// decoded returns a JSON document as Go values.
func decoded(t testing.TB, raw []byte) any {
	t.Helper()
	var v any
	if err := json.Unmarshal(raw, &v); err != nil {
		t.Fatalf("%v in %s", err, raw)
	}
	return v
}

func set(names ...string) map[string]bool {
	m := map[string]bool{}
	for _, n := range names {
		m[n] = true
	}
	return m
}
