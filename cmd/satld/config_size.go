// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"errors"
	"math"

	"github.com/docker/go-units"
)

// byteSize is a number of bytes that is written with a unit, such as "512MiB" or "2g". It
// implements pflag.Value.
type byteSize int64

func (s byteSize) String() string { return units.BytesSize(float64(s)) }

// Set parses a size.
func (s *byteSize) Set(text string) error {
	bytes, err := units.RAMInBytes(text)
	if err != nil || bytes < 0 || bytes == math.MaxInt64 { // an overflow gives either, by processor
		return errors.New("must be a size such as 512MiB or 2GiB")
	}
	*s = byteSize(bytes)
	return nil
}

// Type implements pflag.Value.
func (s *byteSize) Type() string { return "size" }

// UnmarshalText implements encoding.TextUnmarshaler.
func (s *byteSize) UnmarshalText(text []byte) error { return s.Set(string(text)) }
