// SPDX-License-Identifier: BSD-2-Clause

package mounts

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/mount"

	"satld/internal/model/traits"
)

// available returns the source that `run -v` of a path gets on a host which a function has set up, or "" for none.
func available(t *testing.T, source string, setUp func(etc string) error) string {
	t.Helper()
	root := t.TempDir()
	for _, dir := range []string{"etc", "var/db"} {
		if err := os.MkdirAll(filepath.Join(root, dir), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	if err := setUp(filepath.Join(root, "etc")); err != nil {
		t.Fatal(err)
	}
	m, err := parseBind(source+":/target", "")
	if err != nil {
		t.Fatal(err)
	}
	got, err := Host(root).Available([]MountPoint{m}, t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	if told := Host(root).Omission(m) != ""; told != (len(got) == 0) {
		t.Errorf("%s: %d mounts, and an omission is told: %t", source, len(got), told)
	}
	if len(got) == 0 {
		return ""
	}
	return got[0].Source
}

func bare(string) error { return nil }

func TestHostWithoutLocalTimeIsInUTC(t *testing.T) {
	for name, setUp := range map[string]func(etc string) error{
		"missing":       bare,
		"a directory":   func(etc string) error { return os.Mkdir(etc+"/localtime", 0o755) },
		"a broken link": func(etc string) error { return os.Symlink("nowhere", etc+"/localtime") },
	} {
		source := available(t, traits.LocalTime, setUp)
		data, err := os.ReadFile(source)
		if err != nil || source == traits.LocalTime {
			t.Fatalf("%s: source %s: %v", name, source, err)
		}
		zone, err := time.LoadLocationFromTZData("", data)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if abbreviation, offset := time.Now().In(zone).Zone(); abbreviation != "UTC" || offset != 0 {
			t.Errorf("%s: the zone is %s%+d", name, abbreviation, offset)
		}
	}
	if got := available(t, traits.LocalTime, func(etc string) error { return os.WriteFile(etc+"/localtime", nil, 0o600) }); got != traits.LocalTime {
		t.Errorf("the host's own file is replaced by %s", got)
	}
	strict := &container.HostConfig{Mounts: []mount.Mount{{Type: mount.TypeBind, Source: traits.TimeZone, Target: "/a"}, {Type: mount.TypeBind, Source: traits.LocalTime, Target: "/b"}}}
	if _, err := Resolve(new(container.Config), strict, nil); err != nil {
		t.Errorf("--mount: %v", err)
	}
}

func TestNameOfTheTimeZone(t *testing.T) {
	copied := func(etc string) error { return os.WriteFile(etc+"/localtime", nil, 0o600) }
	for want, setUp := range map[string]func(etc string) error{
		"Etc/UTC\n": bare,
		"":          copied,
		"Asia/Tokyo\n": func(etc string) error {
			return errors.Join(copied(etc), os.WriteFile(etc+"/../var/db/zoneinfo", []byte("Asia/Tokyo\n"), 0o600))
		},
		"Europe/Oslo\n": func(etc string) error {
			rules := etc + "/zoneinfo/Europe/Oslo"
			return errors.Join(os.MkdirAll(filepath.Dir(rules), 0o755), os.WriteFile(rules, nil, 0o600), os.Symlink(rules, etc+"/localtime"))
		},
	} {
		if got, err := os.ReadFile(available(t, traits.TimeZone, setUp)); string(got) != want || err != nil {
			t.Errorf("got %q and %v, want %q", got, err, want)
		}
	}
}

func TestMissingSystemFilesAreLeftOut(t *testing.T) {
	for _, source := range []string{"/etc/machine-id", "/lib/modules", "/dev/dri", "/var/run/docker.sock", "/usr/bin/docker", "/var/log/journal"} {
		if got := available(t, source, bare); got != "" || !traits.System(source) {
			t.Errorf("%s is mounted from %q, or counts as data", source, got)
		}
	}
	// Containers write to these, or share them.
	for _, source := range []string{"/etc/letsencrypt", "/etc/ssl/certs/app", "/usr/local/etc/app", "/run/php", "/dev/shm/cache", "/var/lib/app", "/boot/config/app"} {
		if got := available(t, source, bare); got != source {
			t.Errorf("%s is mounted from %q", source, got)
		}
	}
}
