// SPDX-License-Identifier: BSD-2-Clause

package build

import (
	"encoding/json"
	"testing"
	"time"

	ocispecs "github.com/opencontainers/image-spec/specs-go/v1"
)

// The base image has two layers, which are one record of the cache. The frontend leaves out when the new ones
// were made, and fields that this program does not know stay.
func TestWithLayers(t *testing.T) {
	made := func(s int64) time.Time { return time.Unix(s, 0).UTC() }
	raw := `{"architecture":"x","os":"y","new":[1],"history":[
		{"created":"1970-01-01T00:00:01Z"},{"created":"1970-01-01T00:00:02Z"},
		{"created_by":"ENV","empty_layer":true},{"created_by":"RUN"},{"created_by":"COPY"},{"created_by":"CMD","empty_layer":true}]}`
	out, err := completeConfig([]byte(raw), ocispecs.Image{}, []string{"a", "b", "c", "d"}, []time.Time{made(9), made(10), made(11)}, nil)
	if err != nil {
		t.Fatal(err)
	}
	var config ocispecs.Image
	fields := map[string]any{}
	if err := json.Unmarshal(out, &config); err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal(out, &fields); err != nil {
		t.Fatal(err)
	}
	for i, want := range []int64{1, 2, 9, 10, 11, 11} {
		if got := config.History[i].Created.Unix(); got != want {
			t.Errorf("entry %d of the history was made at %d, want %d", i, got, want)
		}
	}
	if config.Created.Unix() != 11 || len(config.RootFS.DiffIDs) != 4 || fields["new"] == nil {
		t.Errorf("config %s", out)
	}
	if _, err := completeConfig([]byte(raw), ocispecs.Image{}, []string{"a"}, nil, nil); err == nil {
		t.Error("a history with more layers is accepted")
	}
}
