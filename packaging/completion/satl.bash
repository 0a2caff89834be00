# SPDX-License-Identifier: BSD-2-Clause
source <(satl completion bash)
