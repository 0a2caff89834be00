# SPDX-License-Identifier: BSD-2-Clause
FROM debian:12
# The tests' stand-in for debian:12 has these packages already.
RUN command -v patroni || (apt-get update && DEBIAN_FRONTEND=noninteractive \
    apt-get install -y --no-install-recommends etcd-server etcd-client patroni python3-etcd postgresql)
RUN ln -s /usr/lib/postgresql/*/bin /pgbin && mkdir /data && chown postgres /data
ENV PATH=/pgbin:$PATH
USER postgres
