# SPDX-License-Identifier: BSD-2-Clause
# shellcheck shell=sh
# Runs the script $1, in which `job SECONDS` works for that long. Only a finished job is logged.
job() {
	from=$(date +%s)
	sleep "$1" &
	wait
	echo "worked $from $(date +%s)"
}
trap exit TERM
eval "$1"
