// SPDX-License-Identifier: BSD-2-Clause

package reason

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"satld/internal/model/refusal"
)

// Subject is what an error about a Compose file says.
type Subject struct {
	// In the key of the Refusal, a star stands for any key, and [] for any item.
	refusal.Refusal
	Values []string // what may be written under that key
	Unread string   // a file that is missing or cannot be read
	File   string   // the file that was being validated
	// Interpolating is set if the error is about the variables of one file, before the files are merged.
	Interpolating bool
	// Text is the message, and Short is that without the lead-ins that a line number makes needless.
	Text, Short string
}

// IsUndeclared reports whether a service uses something that its file does not declare. In a stack file, only the deploy notices.
func (s Subject) IsUndeclared() bool {
	return slices.Contains([]refusal.Kind{UndeclaredVolume, UndeclaredNetwork, UndeclaredSecret, UndeclaredConfig}, s.Kind)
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
		unknown(`([^:]+) false schema$`, "$1"),
		unknown(`(?:\(root\) | )?[Aa]dditional propert(?:y |ies ')([^']+?)(?:'| is not allowed)`, "$1"),
		unknown(`(\S+) [Aa]dditional propert(?:y |ies ')([^']+?)(?:'| is not allowed)`, "$1.$2"),
		form(`(?:error while interpolating|invalid interpolation format for) (\S+?)(?:: |\.$)`, "$1", ""),
		form(`services\.(\S+): can't set container_name and `, "services.$1.container_name", ""),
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
	}
})

var (
	validating = regexp.MustCompile(`validating (.+?): +`)
	quoted     = regexp.MustCompile(`"([^"]+)"|'([^' ]+)'|required variable (\w+)`)
)

// LoaderLines returns the lines of a loader's error, without the heading of a list of errors.
func LoaderLines(message string) []string {
	return strings.Split(strings.TrimPrefix(message, "decoding failed due to the following error(s):\n\n"), "\n")
}

// SubjectOf reads one line of an error of compose-go or of docker's loader. Their errors have the key only in their texts.
func SubjectOf(message string) (s Subject) {
	s.Kind, s.Value = recognize(mistakeForms(), message)
	text := message
	if m := validating.FindStringSubmatch(text); m != nil {
		s.File, text = m[1], strings.Replace(text, m[0], "", 1)
	}
	text = strings.ReplaceAll(text, "\U0001F47B", ".") // compose-go's stand-in for a dot in a key
	s.Text, s.Short = plain(message), plain(text)
	s.Interpolating = strings.Contains(text, "error while interpolating ") || strings.Contains(text, "invalid interpolation format ")
	for _, f := range subjectForms() {
		at := f.FindStringSubmatchIndex(text)
		if at == nil {
			continue
		}
		s.Key = dotted(string(f.ExpandString(nil, f.path, text, at)))
		if f.unknown {
			s.Kind = UnknownKey
		}
		if unescaped, err := strconv.Unquote(`"` + s.Key + `"`); err == nil && f.unknown { // the schema escapes invisible characters
			s.Key = unescaped
		}
		if f.value != "" {
			s.Values = []string{string(f.ExpandString(nil, f.value, text, at))}
			return s
		}
		for _, m := range quoted.FindAllStringSubmatch(text[at[1]:], -1) {
			s.Values = append(s.Values, m[1]+m[2]+m[3])
		}
		return s
	}
	return s
}

// OfConversion adds its refusal to an error of docker's conversion of a stack to services.
func OfConversion(err error) error { return SubjectOf(err.Error()).Mark(err) }

// dotted turns services[web].ports[0] into services.web.ports.0.
func dotted(path string) string {
	return strings.NewReplacer(".[]", ".[]", ".[", ".", "[", ".", "]", "").Replace(path)
}
