// SPDX-License-Identifier: BSD-2-Clause

package shim

import "errors"

func tuneJail(int) error { return errors.New("jails do not exist on Linux") }
