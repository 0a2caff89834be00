// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"regexp"
	"slices"
)

// These match how programs word an error.
var (
	notInstalled = regexp.MustCompile(`(?i)no module named|cannot find (?:module|package)|cannot load such file|can't locate \S+ in @INC|` +
		`ClassNotFoundException|NoClassDefFoundError|loading shared librar|cannot open shared object|shared object \S+ not found|` +
		`command not found|executable file not found|sh: (?:(?:line )?\d+: )?(?:exec: )?(?:line \d+: )?\S+: not found`)
	badSyntax    = regexp.MustCompile(`(?i)\b(?:syntax|indentation|parse|name|reference) ?error|unknown directive`)
	badUsage     = regexp.MustCompile(`(?i)(?:unrecognized|unknown|unexpected|invalid) (?:argument|option|flag|command)|no such command`)
	unexpanded   = regexp.MustCompile(`['"]\$\{?[A-Z_]+\}?['"]`)
	noDatabase   = regexp.MustCompile(`(?i)database "\S+" does not exist|unknown database`)
	noTable      = regexp.MustCompile(`(?i)relation "\S+" does not exist|no such table|table '\S+' doesn't exist`)
	noTLS        = regexp.MustCompile(`(?i)in SSL handshake|wrong.version.number|HTTP response to HTTPS client`)
	portInUse    = regexp.MustCompile(`(?i)address (?:already )?in use|connection in use|EADDRINUSE`)
	noSuchFile   = regexp.MustCompile(`(?i)no such file|ENOENT`)
	readOnly     = regexp.MustCompile(`(?i)read-only file ?system|EROFS|no usable temporary directory`)
	loginRefused = regexp.MustCompile(`(?i)authentication failed|access denied for user|no password supplied|WRONGPASS|NOAUTH`)
	unset        = regexp.MustCompile(`(?i)KeyError|\b(?:not (?:set|defined)|un(?:set|defined|bound)|required|missing|must (?:be set|set|specify))\b`)
	variableName = regexp.MustCompile(`\b[A-Z][A-Z\d]*(?:_[A-Z\d]+)+\b|KeyError: '[A-Z]+\b`)
	denied       = regexp.MustCompile(`(?i)permission denied|not permitted|EACCES|not writ|unable to open database`)
	notAFile     = regexp.MustCompile(`(?i)is a directory|EISDIR|no such file|ENOENT|not found|not a (regular file|file|directory)|missing or a directory`)
	noSpace      = regexp.MustCompile(`(?i)no space left on device|dis[ck] quota exceeded`)
	clientStatus = regexp.MustCompile(`(?:returned error: (?:HTTP/\S+ )?|ERROR |HTTP Error )([45]\d\d)\b`)

	// refusal matches how programs word ECONNREFUSED.
	refusal = regexp.MustCompile(`(?i)refused|(?:failed to|can't|cannot|could not) connect`)
	// unresolved matches how resolvers and their callers say that a name has no address.
	unresolved = regexp.MustCompile(`(?i)(?:name or service|servname provided, or) not known|failure in name resolution|name does not resolve|` +
		`no address associated|could not (?:translate host name|resolve host)|host not found|no such host|unknown ?(?:\w+ server )?host|\bENOTFOUND|EAI_AGAIN`)
	// loopback matches a name of the task itself.
	loopback = regexp.MustCompile(`\blocalhost\b|\b127\.0\.0\.1\b|(?:^|[^\w:])::1\b`)
	// hostAndPort matches an endpoint, as in db:5432 or "db" (10.0.0.2), port 5432.
	hostAndPort = regexp.MustCompile(`([\w.-]+|(?:^|[^\w:])::1)(?:" \([\w.:]+\))?(?:\]?:|['")]*,? port[ =])(\d{1,5})\b`)
	// restOfPassword matches a quoted host name with an @.
	restOfPassword = regexp.MustCompile(`['"][^\s'"/:]*@[\w.-]+['"]`)
	// hostName matches a word that may be the name of a host, and is no part of a path.
	hostName = regexp.MustCompile(`(?:^|[^\w./-]|//)([\w.-]+)`)
)

func matching(lines []string, pattern *regexp.Regexp) []string {
	return slices.DeleteFunc(slices.Clone(lines), func(line string) bool { return !pattern.MatchString(line) })
}
