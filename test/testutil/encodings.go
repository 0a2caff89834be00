// SPDX-License-Identifier: BSD-2-Clause

package testutil

import (
	"encoding/binary"
	"unicode/utf16"
)

// Encodings returns a text as plain UTF-8, and with a byte order mark as UTF-8 and as UTF-16 in both orders.
func Encodings(text string) [][]byte {
	marked := "\ufeff" + text
	var little, big []byte
	for _, unit := range utf16.Encode([]rune(marked)) {
		little, big = binary.LittleEndian.AppendUint16(little, unit), binary.BigEndian.AppendUint16(big, unit)
	}
	return [][]byte{[]byte(text), []byte(marked), little, big}
}
