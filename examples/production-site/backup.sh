# SPDX-License-Identifier: BSD-2-Clause
# Saves the site's volumes and this directory in DIRECTORY/site-TIME, and deletes such backups after two weeks.
set -eu
umask 077
PATH=$PATH:/usr/local/bin # cron may leave it out
backups=${1:?usage: sh backup.sh DIRECTORY}

mkdir -p "$backups/partial/volumes"
listed=$(satl volume ls -q --filter label=com.docker.stack.namespace=site)
# The list lacks the volumes of a node that is down. The database's must not be missed without an error.
for volume in $(printf '%s\n' site_data "$listed" | sort -u); do
	satl volume export "$volume" -o "$backups/partial/volumes/$volume.tar"
done
tar -cf "$backups/partial/project.tar" -C "$(dirname "$0")" .
mv "$backups/partial" "$backups/site-$(date -u +%Y%m%dT%H%M%SZ)"

find "$backups/" -mindepth 1 -maxdepth 1 -type d -name 'site-*Z' -mtime +13 -exec rm -r {} +
