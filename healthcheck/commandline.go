// SPDX-License-Identifier: BSD-2-Clause

package healthcheck

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
)

// arrayStart matches the beginning of a JSON array that cannot be the shell's [ or [[.
var arrayStart = regexp.MustCompile(`^\[([^\s\[]|\s*"[^"]*"\s*(,|\]$)|\s*\]|$)`)

// ParseCommand reads the command in a label: a shell line, or a JSON array. problem is what is wrong with it, or "".
func ParseCommand(line string) (argv []string, problem string) {
	if line = strings.TrimSpace(line); !arrayStart.MatchString(line) {
		argv = []string{"/bin/sh", "-c", line}
	} else if err := json.Unmarshal([]byte(line), &argv); err != nil {
		return nil, fmt.Sprintf(`must be a shell line, or a JSON array of strings such as ["/app/check", "-q"]: %v`, err)
	}
	switch {
	case line == "" || len(argv) == 0 || argv[0] == "":
		return nil, "names no command"
	case strings.ContainsRune(strings.Join(argv, ""), 0):
		return nil, "contains a NUL character"
	}
	return argv, ""
}
