# SPDX-License-Identifier: BSD-2-Clause
satl completion fish | source
