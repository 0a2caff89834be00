// SPDX-License-Identifier: BSD-2-Clause

package fileline

import (
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/docker/go-units"
	"github.com/sirupsen/logrus"
)

// sizeKeys are the keys of a service whose numbers are bytes.
var sizeKeys = []string{"mem_limit", "mem_reservation", "memswap_limit", "shm_size", "build.shm_size", "deploy.resources.*.memory", "volumes.*.tmpfs.size"}

// countKeys are the other keys of a service of whose numbers the loaders would drop a fraction.
var countKeys = []string{
	"cpu_period", "cpu_quota", "cpu_shares", "mem_swappiness", "pids_limit", "healthcheck.retries",
	"deploy.resources.reservations.generic_resources.*.discrete_resource_spec.value",
}

var ulimitKeys = []string{"ulimits.*", "ulimits.*.soft", "ulimits.*.hard"}

var modeKeys = []string{"secrets.*.mode", "configs.*.mode", "volumes.*.tmpfs.mode"}

// CheckValues returns an error for a value that the loaders would drop, or read as another one than its author means.
func (f *Files) CheckValues() error {
	roots := f.merged(f.given...)
	for _, service := range f.declared("services") {
		definitions := f.withBases(get(get(roots, "services"), service))
		for _, rule := range []struct {
			keys    []string
			problem func(node) string
		}{{sizeKeys, f.sizeProblem}, {countKeys, f.countProblem}, {ulimitKeys, ulimitProblem}, {modeKeys, modeProblem}, {[]string{"volumes.*"}, f.readOnlyProblem}} {
			for _, key := range rule.keys {
				if err := checkScalars(definitions, "services."+service, key, rule.problem); err != nil {
					return err
				}
			}
		}
	}
	for _, volume := range f.declared("volumes") {
		if err := checkScalars(get(get(roots, "volumes"), volume), "volumes."+volume, "driver_opts.mode", optionProblem); err != nil {
			return err
		}
	}
	return nil
}

// checkScalars returns the first problem of the values of a key, in whose path a star stands for any key or item.
func checkScalars(nodes []node, owner, key string, problem func(node) string) error {
	for part := range strings.SplitSeq(key, ".") {
		if part == "*" {
			nodes = children(nodes)
		} else {
			nodes = inEffect(get(nodes, part))
		}
	}
	for _, n := range filter(nodes, node.isScalar) {
		if text := problem(n); text != "" {
			text = fmt.Sprintf("%s.%s: %s", owner, strings.ReplaceAll(key, ".*", ""), text)
			return located{errors.New(text), n.at() + ": " + text}
		}
	}
	return nil
}

// isNumber reports whether YAML reads a scalar as a number.
func (n node) isNumber() bool {
	return slices.Contains([]string{"!!int", "!!float"}, n.value.ShortTag())
}

// isUncountable reports whether a value is a number without a unit that no 64-bit integer holds.
func (f *Files) isUncountable(n node) bool {
	number, err := strconv.ParseFloat(strings.TrimRight(f.value(n), "bB"), 64)
	if n.isNumber() {
		err = n.value.Decode(&number)
	}
	return err == nil && (number != math.Trunc(number) || math.Abs(number) >= math.MaxInt64)
}

func (f *Files) sizeProblem(n node) string {
	bytes, err := units.RAMInBytes(f.value(n))
	roundsToZero := err == nil && bytes == 0 && strings.ContainsAny(f.value(n), "123456789") // which is no limit
	if !f.isUncountable(n) && !roundsToZero {
		return ""
	}
	return f.value(n) + " is no whole number of bytes\nWrite a number and the unit K, M or G, such as 512M or 1.5G."
}

func (f *Files) countProblem(n node) string {
	if !f.isUncountable(n) {
		return ""
	}
	return f.value(n) + " is no whole number\nWrite one such as 2."
}

// ulimitProblem refuses even a whole number such as 1e3, on which the loaders panic.
func ulimitProblem(n node) string {
	if n.value.ShortTag() != "!!float" {
		return ""
	}
	return n.value.Value + " is not written as a whole number\nWrite only digits, such as 1000."
}

// usualMode matches the digits of a mode such as 640 or 1777. It matches no usual mode in its decimal form, as `config` prints it.
var usualMode = regexp.MustCompile(`^[12]?[4-7][04-7][04-7]$`)

// LooksOctal reports whether the digits of a mode are meant as an octal number.
func LooksOctal(digits string) bool {
	return strings.HasPrefix(digits, "0") || lacksLeadingZero(digits)
}

func lacksLeadingZero(digits string) bool {
	if !usualMode.MatchString(digits) {
		return false
	}
	owner, group, others := digits[len(digits)-3], digits[len(digits)-2], digits[len(digits)-1]
	return owner >= group && group >= others // 504 is the decimal form of 0770
}

func modeProblem(n node) string {
	digits := n.value.Value
	if !n.isNumber() || !lacksLeadingZero(digits) {
		return ""
	}
	decimal, _ := strconv.Atoi(digits) // it has only digits
	return fmt.Sprintf("%s is a decimal number, and means the mode 0%o\nWrite 0%[1]s.", digits, decimal)
}

// optionProblem is for a number that becomes text: YAML would turn the mode 0770 into 504.
func optionProblem(n node) string {
	if read, changes := asText(n); changes {
		return fmt.Sprintf("YAML reads %s as %s\nPut the value in quotes: %[1]q", n.value.Value, read)
	}
	return ""
}

// asText returns the text that the loaders make of a number, and whether the file has another one.
func asText(n node) (text string, changes bool) {
	var whole int64
	var fraction float64
	switch tag := n.value.ShortTag(); {
	case tag == "!!int" && n.value.Decode(&whole) == nil:
		text = fmt.Sprint(whole)
	case tag == "!!float" && n.value.Decode(&fraction) == nil:
		text = fmt.Sprint(fraction)
	default:
		return n.value.Value, false
	}
	return text, text != n.value.Value
}

// warnOfChangedNumbers warns about variables and labels such as UMASK: 022 and VERSION: 3.10. Docker changes them too,
// so an application may rely on the result. The warning has no value, because that may be a password.
func warnOfChangedNumbers(service string, definitions []node) {
	for _, key := range []string{"environment", "labels"} {
		for _, n := range filter(children(inEffect(get(definitions, key))), node.isScalar) {
			if _, changes := asText(n); changes {
				logrus.Warnf("%s: services.%s.%s: YAML reads the value of %s as a number, and changes its digits: put it in quotes to keep them", n.at(), service, key, n.name())
			}
		}
	}
}
