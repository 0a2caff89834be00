// SPDX-License-Identifier: BSD-2-Clause

package runc

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"

	"satld/internal/host/finding"
)

const (
	appArmorTopic finding.Topic = "apparmor"
	// appArmorProfiles has a directory for each loaded profile.
	appArmorProfiles = "sys/kernel/security/apparmor/policy/profiles"
)

// commonInImages matches the programs that distributions have profiles for and that containers often run. Other
// profiles are only a note, because nearly every host with AppArmor has some, such as that of man(1).
var commonInImages = regexp.MustCompile(`\b(mysqld|mariadbd|tcpdump|named|unbound|dnsmasq|slapd|squid|smbd|dovecot|clamd|freshclam|apache2|php-fpm|ntpd|dhcpd)\b`)

// checkAppArmor reports the profiles of the host that confine programs in containers. Containers have no
// profile, and when such a process executes a program, the kernel looks for one by the path in its own root.
func checkAppArmor(root fs.FS) []finding.Finding {
	if on, err := fs.ReadFile(root, "sys/module/apparmor/parameters/enabled"); err != nil || strings.TrimSpace(string(on)) != "Y" {
		return nil
	}
	const effect = "also confine the programs at their paths in containers, which may then fail with \"permission denied\""
	profiles, err := attachingProfiles(root)
	common := slices.DeleteFunc(slices.Clone(profiles), func(name string) bool { return !commonInImages.MatchString(name) })
	f := appArmorTopic.OK("no enforced profile is attached to a path")
	switch {
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, fs.ErrPermission): // as in a container
		f = appArmorTopic.Note("the host's AppArmor profiles cannot be listed here; they "+effect, "")
	case err != nil:
		f = appArmorTopic.Unchecked(err)
	case len(common) > 0:
		f = appArmorTopic.Warning(fmt.Sprintf("the host's AppArmor profiles %s %s; aa-disable(8) unloads one that the host does not need", strings.Join(common, ", "), effect), "")
	case len(profiles) > 0:
		f = appArmorTopic.Note(fmt.Sprintf("the host's AppArmor profiles %s %s", strings.Join(profiles, ", "), effect), "")
	}
	return []finding.Finding{f}
}

// attachingProfiles returns the names of the profiles that are enforced and attached to a path.
func attachingProfiles(root fs.FS) (names []string, err error) {
	entries, err := fs.ReadDir(root, appArmorProfiles)
	for _, e := range entries {
		var failed error
		read := func(file string) string {
			text, err := fs.ReadFile(root, path.Join(appArmorProfiles, e.Name(), file))
			failed = errors.Join(failed, err)
			return strings.TrimSpace(string(text))
		}
		// attach is a path, "<unknown>" for a pattern whose text the kernel lacks, or else the name.
		name, mode, attach := read("name"), read("mode"), read("attach")
		if failed != nil && !errors.Is(failed, fs.ErrNotExist) { // otherwise it was just unloaded
			return nil, failed
		}
		if (mode == "enforce" || mode == "kill") && (strings.HasPrefix(attach, "/") || attach == "<unknown>") {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names, err
}
