// SPDX-License-Identifier: BSD-2-Clause

package redact

import (
	"net/url"
	"regexp"
	"slices"
	"sync"
)

// passwordForms match connection strings. The first group of each is the password. Where programs disagree on
// where it ends, each reading has a form.
var passwordForms = sync.OnceValue(func() (forms []*regexp.Regexp) {
	const key = `(?i)(?:password|passwd|[;?&]pwd) *= *`
	for _, form := range []string{
		`://[^\s:/]*:([^\s@]+)@`,                          // a URL
		`://[^\s:/]*:([^\s/]+)@`,                          // a URL with an @ in its password
		`(?i)%3A%2F%2F[\w.~-]*%3A(\S+)%40`,                // a URL that is percent-encoded as a whole
		`[\w.-]:([^\s/]\S*)@(?:tcp[46]?\(|unix\(|/)`,      // MySQL: user:password@tcp(host)/name
		`(?i)jdbc:oracle:\w+:[^\s/@]+/([^\s@]+)@`,         // JDBC for Oracle
		key + `([^\s&;]+)`,                                // a parameter of a JDBC URL
		`(?i)(?:^|[\s"'])password *= *((?:\\.|[^\s\\])+)`, // libpq
		key + `'((?:\\.|[^'\\])+)'`,                       // libpq, in quotes
		key + `"([^"\n]+)"`,                               // a shell, or ADO.NET
		key + `\{((?:\}\}|[^}\n])+)\}`,                    // JDBC for SQL Server, and ODBC
		`(?i); *(?:password|pwd)=([^;\n]+)`,               // the same without braces
	} {
		forms = append(forms, regexp.MustCompile(form))
	}
	return forms
})

// Passwords returns the passwords in the connection strings of a text. They may overlap.
func Passwords(text string) (spans []Span) {
	for _, form := range passwordForms() {
		for _, m := range form.FindAllStringSubmatchIndex(text, -1) {
			spans = append(spans, Span{m[2], m[3]})
		}
	}
	return spans
}

var backslashed = regexp.MustCompile(`\\(.)`)

// readings returns a text, and what it says if it is percent-encoded or has the backslashes of libpq.
func readings(text string) []string {
	all := []string{text, backslashed.ReplaceAllString(text, "$1")}
	for _, unescape := range []func(string) (string, error){url.PathUnescape, url.QueryUnescape} {
		if plain, err := unescape(text); err == nil { // or else it is not encoded
			all = append(all, plain)
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}
