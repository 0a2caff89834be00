// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"os"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/pelletier/go-toml/v2"
)

// sampleKey matches a commented-out key of the sample with its default.
var sampleKey = regexp.MustCompile(`(?m)^# ([a-z_]+ = .*|\[[a-z_]+\])$`)

// The sample configuration has every key with its default on FreeBSD. It loads as
// it is, and with every key uncommented.
func TestSampleConfiguration(t *testing.T) {
	data, err := os.ReadFile("../../packaging/freebsd/satld.toml.sample")
	if err != nil {
		t.Fatal(err)
	}
	for _, b := range data {
		if b != '\n' && (b < ' ' || b > '~') {
			t.Fatalf("byte %#x is not printable ASCII", b)
		}
	}
	asIs := defaults("freebsd")
	if _, err := asIs.readFile(writeConfig(t, string(data))); err != nil || asIs != defaults("freebsd") {
		t.Errorf("as it is: %v, %+v", err, asIs)
	}
	uncommented := sampleKey.ReplaceAllString(string(data), "$1")
	var all Config
	if _, err := all.readFile(writeConfig(t, uncommented)); err != nil || all != defaults("freebsd") {
		t.Errorf("with every key uncommented: %v\ngot  %+v\nwant %+v", err, all, defaults("freebsd"))
	}
	keys := map[string]any{}
	if err := toml.Unmarshal([]byte(uncommented), &keys); err != nil {
		t.Fatal(err)
	}
	config := reflect.TypeFor[Config]()
	for i := range config.NumField() {
		key := strings.Split(config.Field(i).Tag.Get("toml"), ",")[0]
		if _, ok := keys[key]; !ok && key != "-" {
			t.Errorf("key %s is not in the sample", key)
		}
	}
}
