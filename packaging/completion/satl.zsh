#compdef satl
# SPDX-License-Identifier: BSD-2-Clause
source <(satl completion zsh)
_satl "$@"
