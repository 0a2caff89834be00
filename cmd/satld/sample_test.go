// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"fmt"
	"io/fs"
	"maps"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/pelletier/go-toml/v2"

	"satld/test/testutil"
)

// sampleKey matches a commented-out key of the sample with its default.
var sampleKey = regexp.MustCompile(`(?m)^# ([a-z_]+ = .*|\[[a-z_]+\])$`)

// Each sample configuration has every key with its default. It loads as it is, and with
// every key uncommented.
func TestSampleConfiguration(t *testing.T) {
	for _, goos := range []string{"freebsd", "linux"} {
		t.Run(goos, func(t *testing.T) { testSample(t, goos) })
	}
}

func testSample(t *testing.T, goos string) {
	data, err := fs.ReadFile(os.DirFS("../../packaging"), goos+"/satld.toml.sample")
	if err != nil {
		t.Fatal(err)
	}
	for _, b := range data {
		if b != '\n' && (b < ' ' || b > '~') {
			t.Fatalf("byte %#x is not printable ASCII", b)
		}
	}
	asIs := defaults(goos)
	if _, err := asIs.readFile(writeConfig(t, string(data))); err != nil || fmt.Sprint(asIs) != fmt.Sprint(defaults(goos)) {
		t.Errorf("as it is: %v, %+v", err, asIs)
	}
	uncommented := sampleKey.ReplaceAllString(string(data), "$1")
	var all Config
	if _, err := all.readFile(writeConfig(t, uncommented)); err != nil || fmt.Sprint(all) != fmt.Sprint(defaults(goos)) {
		t.Errorf("with every key uncommented: %v\ngot  %+v\nwant %+v", err, all, defaults(goos))
	}
	keys := map[string]any{}
	if err := toml.Unmarshal([]byte(uncommented), &keys); err != nil {
		t.Fatal(err)
	}
	foreignKey := map[string]string{"linux": "zfs_root", "freebsd": "cgroup_parent"}[goos]
	config := reflect.TypeFor[Config]()
	for i := range config.NumField() {
		key := strings.Split(config.Field(i).Tag.Get("toml"), ",")[0]
		if _, ok := keys[key]; !ok && key != "-" && key != foreignKey {
			t.Errorf("key %s is not in the sample", key)
		}
	}
}

func TestManualPage(t *testing.T) {
	var commands string
	for _, name := range slices.Sorted(maps.Keys(subcommands)) {
		commands += testutil.ManualItem("Cm "+strings.TrimSuffix(subcommands[name].usage, " [flags]"), subcommands[name].help)
	}
	testutil.CheckManual(t, "satld.8", commands, helpFlags())
}
