// SPDX-License-Identifier: BSD-2-Clause

//go:build !linux

package firewall

import "errors"

func generation() (uint16, error) { return 0, errors.ErrUnsupported }
