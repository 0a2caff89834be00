# SPDX-License-Identifier: BSD-2-Clause
# shellcheck shell=sh
# Runs shop.py. RELEASE selects the fault of a new version.
set -- python3 -m gunicorn --chdir /site --threads 32 -b :80 shop:app
case $RELEASE in
crashes)
	"$@" &
	trap 'kill $server; wait $server; exit' TERM
	server=$!
	sleep 30 &
	wait $!
	exit 1
	;;
upgrades)
	if [ ! -e /data/upgraded ]; then
		touch /data/upgraded
		exit 1
	fi
	;;
*)
	if [ -e /data/upgraded ]; then
		echo "the files are of a newer version" >&2
		exit 1
	fi
	;;
esac
exec "$@"
