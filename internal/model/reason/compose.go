// SPDX-License-Identifier: BSD-2-Clause

package reason

import (
	"regexp"
	"strconv"
	"strings"
	"sync"
)

// Subject is the part of a Compose file that a message is about. The loaders and the daemon name it only in their texts.
type Subject struct {
	// Path is like services.web.ports.0. A star stands for any key, and [] for any item. It is "" if only Opens is known.
	Path    string
	Unknown bool     // the schema does not have the last key of Path
	Values  []string // what the message quotes
	Labels  []string // the labels of satld that it names
	Opens   string   // a file that is missing or cannot be read
	File    string   // the file that was being validated
	// Interpolating is set if the message is about the variables of one file, before the files are merged.
	Interpolating bool
	// Text is the message without the lead-ins that a line number makes needless.
	Text string
}

type subjectForm struct {
	*regexp.Regexp
	path, value string // templates for Expand
	unknown     bool
}

// subjectForms has the forms of messages. The first match counts.
var subjectForms = sync.OnceValue(func() []subjectForm {
	const path = `((?:services|networks|volumes|secrets|configs|include)[.\[][^\s:']*[^\s:'.,])`
	form := func(pattern, path, value string) subjectForm {
		return subjectForm{Regexp: regexp.MustCompile(`(?:^|: )` + pattern), path: path, value: value}
	}
	unknown := func(pattern, path string) subjectForm {
		f := form(pattern, path, "")
		f.unknown = true
		return f
	}
	return []subjectForm{
		unknown(`([^:]+) is no key of Compose`, "$1"),
		unknown(`(?:\(root\) | )?[Aa]dditional propert(?:y |ies ')([^']+?)(?:'| is not allowed)`, "$1"),
		unknown(`(\S+) [Aa]dditional propert(?:y |ies ')([^']+?)(?:'| is not allowed)`, "$1.$2"),
		form(`(?:error while interpolating|invalid interpolation format for) (\S+?)(?:: |\.$)`, "$1", ""),
		form(`services\.(\S+): can't set container_name and `, "services.$1.container_name", ""),
		form(`services\.(\S+): invalid RestartCondition`, "services.$1.deploy.restart_policy.condition", ""),
		form(`'?`+path+` or configs`, "$1.either", ""),
		form(`(?:non-string key in |cannot override |service (?:volume|device|ports) )?'?`+path, "$1", ""),
		form(`((?:services|networks|volumes|secrets|configs|name|version)) must be a`, "$1", ""),
		form(`service "(\S+)" refers to undefined (network|volume|secret|config) (\S+):`, "services.$1.${2}s", "$3"),
		form(`service "(\S+)" depends on (?:undefined|unknown) service "(\S+)"`, "services.$1.depends_on", "$2"),
		form(`service (\S+): (?:\S+ )?undefined (network|volume|secret|config) `, "services.$1.${2}s", ""),
		form(`service (\S+): (secret|config) not found: (\S+)`, "services.$1.${2}s", "$3"),
		form(`service (\S+): Unknown mode`, "services.$1.deploy.mode", ""),
		form(`service "?([^\s"]+)"? (?:has neither|declares) `, "services.$1", ""),
		form(`cannot extend service "(\S+)"`, "services.$1.extends", ""),
		form(`extends\.(\S+)\.service is required`, "services.$1.extends", ""),
		form(`dependency cycle detected: (\S+)`, "services.$1.depends_on", ""),
		form(`healthcheck\.test must start`, "services.*.healthcheck.test", ""),
		form(`(?i:invalid (?:hostPort|containerPort|proto|IP address)): (.+)`, "services.*.ports", "$1"),
		form(`invalid ranges specified .* and (\S+)`, "services.*.ports", "$1"),
		form(`no port specified: (.*)<empty>`, "services.*.ports", "$1"),
		form(`invalid spec: (\S+): `, "services.*.volumes", "$1"),
		form(`external network ([^\s:]+)`, "networks.$1", ""),
	}
})

var subjectParts = sync.OnceValue(func() (p struct{ validating, quoted, label, opens *regexp.Regexp }) {
	p.validating = regexp.MustCompile(`validating (.+?): +`)
	p.quoted = regexp.MustCompile(`"([^"]+)"|'([^' ]+)'|required variable (\w+)`)
	p.label = regexp.MustCompile(`\bsatl\.[\w.-]*\w`)
	p.opens = regexp.MustCompile(`(?:^|: )(?:open|stat|read) (.+?): [a-z ]+$`)
	return p
})

// LoaderLines returns the lines of a loader's error, without the heading of a list of errors.
func LoaderLines(message string) []string {
	return strings.Split(strings.TrimPrefix(message, "decoding failed due to the following error(s):\n\n"), "\n")
}

// SubjectOf returns what one line of a message is about.
func SubjectOf(message string) (s Subject, found bool) {
	parts := subjectParts()
	s.Text = strings.Replace(message, "Error response from daemon: ", "", 1)
	if m := parts.validating.FindStringSubmatch(s.Text); m != nil {
		s.File, s.Text = m[1], strings.Replace(s.Text, m[0], "", 1)
	}
	s.Text = strings.ReplaceAll(s.Text, "\U0001F47B", ".") // compose-go's stand-in for a dot in a key
	if m := parts.opens.FindStringSubmatch(s.Text); m != nil {
		s.Opens = m[1]
	}
	s.Labels = parts.label.FindAllString(s.Text, -1)
	s.Interpolating = strings.Contains(s.Text, "error while interpolating ") || strings.Contains(s.Text, "invalid interpolation format ")
	for _, f := range subjectForms() {
		at := f.FindStringSubmatchIndex(s.Text)
		if at == nil {
			continue
		}
		s.Path, s.Unknown = dotted(string(f.ExpandString(nil, f.path, s.Text, at))), f.unknown
		if plain, err := strconv.Unquote(`"` + s.Path + `"`); err == nil && f.unknown { // the schema escapes invisible characters
			s.Path = plain
		}
		if f.value != "" {
			s.Values = []string{string(f.ExpandString(nil, f.value, s.Text, at))}
			return s, true
		}
		for _, m := range parts.quoted.FindAllStringSubmatch(s.Text[at[1]:], -1) {
			s.Values = append(s.Values, m[1]+m[2]+m[3])
		}
		return s, true
	}
	return s, s.Opens != ""
}

// dotted turns services[web].ports[0] into services.web.ports.0.
func dotted(path string) string {
	return strings.NewReplacer(".[]", ".[]", ".[", ".", "[", ".", "]", "").Replace(path)
}
