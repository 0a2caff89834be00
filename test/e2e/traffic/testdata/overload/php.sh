# SPDX-License-Identifier: BSD-2-Clause
# shellcheck shell=sh
# An entrypoint script that outlives its servers. $1 is how long nginx waits for PHP.
echo "fastcgi_read_timeout $1;" >/run/timeout.conf
php-fpm -y /site/php-fpm.conf
nginx -e stderr -c /site/nginx.conf
trap exit TERM
sleep 100000 &
wait
