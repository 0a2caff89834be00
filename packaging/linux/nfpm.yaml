# SPDX-License-Identifier: BSD-2-Clause
# The deb and rpm packages. scripts/release sets the variables, and runs nfpm where it has installed the files.
name: satld
arch: ${ARCH}
version: ${VERSION}
section: admin
maintainer: satld <root@localhost>
license: BSD-2-Clause
description: |
  Container services that get traffic only while they are healthy
  satld runs services on one machine or a cluster. Control it with satl, the
  Docker CLI or any other Docker client.
depends: [runc, nftables, ca-certificates]
overrides:
  rpm:
    depends: [(runc or crun), nftables, ca-certificates]
recommends: [procps, bash-completion]
contents:
  - {src: stage/usr/bin/*, dst: /usr/bin/}
  - {src: stage/usr/sbin/*, dst: /usr/sbin/}
  - {src: stage/usr/lib/systemd/system/*.service, dst: /usr/lib/systemd/system/}
  - {src: stage/usr/lib/systemd/system/wg-quick@.service.d/*, dst: /usr/lib/systemd/system/wg-quick@.service.d/}
  - {src: stage/usr/share, dst: /usr/share, type: tree}
  - {src: stage/etc/satl/satld.toml, dst: /etc/satl/satld.toml, type: config|noreplace}
scripts:
  postinstall: postinstall
  preremove: preremove
rpm:
  buildhost: localhost
