# SPDX-License-Identifier: BSD-2-Clause
# shellcheck shell=sh disable=SC2154 # freebsd-test sets the variables
# Sourced by freebsd-test. Each test runs in its own process, and its result is recorded at once, so
# a crash or an interruption loses only that test.

logs=${FREEBSD_TEST_RESULTS:-bin/freebsd-tests}
results=$logs/results # each line is "RESULT PACKAGE NAME DURATION"

log_of() { echo "$logs/$(echo "$1" | tr / -).$2.log"; }

# run_test PACKAGE NAME
run_test() {
	started=$(date +%s) output=$(log_of "$1" "$2")
	minutes=$(awk -v slowdown="${SATL_TEST_SLOWDOWN:-1}" 'BEGIN { print int(30 * slowdown) }')
	run_program "$1" -test.v -test.timeout "${minutes}m" -test.run "^$2\$" >"$output" 2>&1
	case $? in
	0) grep -q "^--- PASS: $2 " "$output" && result=PASS || result=SKIP ;;
	255) fail "lost the connection during $2 of $1; continue with -c" ;;
	*) result=FAIL ;;
	esac
	echo "$result $1 $2 $(($(date +%s) - started))s" | tee -a "$results"
}

# report_tiers prints the outcome of the selected tests, also from before an interruption.
report_tiers() {
	awk 'NR == FNR { selected[$0]; next } ($2 " " $3) in selected' "$work/selected" "$results" >"$work/outcome"
	while read -r result package name _; do
		output=$(log_of "$package" "$name")
		if [ "$result" = FAIL ]; then
			printf '\nfailed: %s\n' "$output"
			grep -E '^ *--- FAIL: |^panic: |\.go:[0-9]+: ' "$output" | head -n 20
		else
			sed -n "s|.*SKIPPED|$package $name: skipped|p" "$output" | sort -u
		fi
	done <"$work/outcome"
	awk -v logs="$logs" '{ n[$1]++ } END {
		printf "\n%d passed, %d failed, %d skipped; the logs are in %s\n", n["PASS"], n["FAIL"], n["SKIP"], logs
		exit (n["FAIL"] > 0)
	}' "$work/outcome"
}

run_tiers() {
	"$GO" run ./scripts/tiers -list-freebsd >"$work/tests" || fail "cannot list the tests"
	grep "^$tier" "$work/tests" | cut -d ' ' -f 2- | grep -E -e "${pattern:-.}" >"$work/selected" || fail "no test matches $pattern"
	mkdir -p "$logs" && touch "$results" || exit 2
	[ -n "$continued" ] || : >"$results"
	built=''
	while read -r package name <&3; do
		! grep -qF " $package $name " "$results" || continue
		if [ "$built" != "$package" ]; then
			[ -z "$built" ] || remove_program # an orphan of an earlier test may still execute it
			for_host test -c -vet=off -tags freebsdhost -ldflags "-s -w" -o "$work/package.test" "./$package" &&
				copy_program "$work/package.test" || fail "cannot build and copy the tests of $package"
			built=$package
		fi
		run_test "$package" "$name" 3<&-
	done 3<"$work/selected"
	report_tiers
}
