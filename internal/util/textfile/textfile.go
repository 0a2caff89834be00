// SPDX-License-Identifier: BSD-2-Clause

// Package textfile decodes files that people write, whichever editor or shell saved them.
// Rules: docs/reference/configuration.md, "Text files".
package textfile

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"unicode/utf16"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"
)

const bom = "\ufeff"

// Decode returns text as UTF-8 without a byte order mark, with \n as the line end. It reads lines that
// are not Unicode as Windows-1252. Errors do not quote the text, which may be a secret.
func Decode(data []byte) ([]byte, error) {
	data, err := Unwrap(data)
	if err != nil {
		return nil, err
	}
	end := "\r\n"
	if !bytes.ContainsRune(data, '\n') {
		end = "\r"
	}
	text := make([]byte, 0, len(data))
	for line := range bytes.Lines(bytes.ReplaceAll(data, []byte(end), []byte("\n"))) {
		if utf8.Valid(line) {
			text = append(text, line...)
			continue
		}
		for _, b := range line {
			text = utf8.AppendRune(text, charmap.Windows1252.DecodeByte(b))
		}
	}
	return text, nil
}

// Guess returns a warning if Decode has to assume Windows-1252, and otherwise "".
func Guess(data []byte) string {
	i := slices.IndexFunc(bytes.Split(data, []byte("\n")), func(line []byte) bool { return !utf8.Valid(line) })
	if i < 0 || utf16Order(data) != nil {
		return ""
	}
	return fmt.Sprintf("line %d is not UTF-8 and is read as Windows-1252", i+1)
}

// Unwrap removes a byte order mark and converts UTF-16 to UTF-8. It keeps all other bytes, for formats that
// embed files, such as Dockerfiles with here-documents.
func Unwrap(data []byte) ([]byte, error) {
	if bytes.HasPrefix(data, []byte("\xff\xfe\x00\x00")) || bytes.HasPrefix(data, []byte("\x00\x00\xfe\xff")) {
		return nil, errors.New("the text is in UTF-32: save it as UTF-8")
	}
	if order := utf16Order(data); order != nil {
		units := make([]uint16, len(data)/2)
		for i := range units {
			units[i] = order.Uint16(data[2*i:])
		}
		runes := utf16.Decode(units)
		if len(data)%2 != 0 || !slices.Equal(utf16.Encode(runes), units) {
			return nil, errors.New("the text is damaged UTF-16: save it as UTF-8")
		}
		data = []byte(string(runes))
	}
	return bytes.TrimPrefix(data, []byte(bom)), nil
}

// utf16Order returns the byte order of UTF-16, or nil for other text. Without a mark, it recognizes
// UTF-16 by the zero bytes of its first two characters.
func utf16Order(data []byte) binary.ByteOrder {
	for _, order := range []binary.ByteOrder{binary.LittleEndian, binary.BigEndian} {
		latin := func(i int) bool { u := order.Uint16(data[i:]); return 0 < u && u <= 0xff }
		if len(data) >= 2 && order.Uint16(data) == 0xfeff || len(data) >= 4 && latin(0) && latin(2) {
			return order
		}
	}
	return nil
}

// ReadHead returns enough of r for FirstLine. It does not wait for the end of typed input.
func ReadHead(r io.Reader) ([]byte, error) {
	in := bufio.NewReader(r)
	head, err := in.ReadBytes('\n')
	if err == io.EOF {
		return head, nil
	}
	if err != nil || utf16Order(head) == nil {
		return head, err
	}
	rest, err := io.ReadAll(in) // the byte \n was half of a character
	return append(head, rest...), err
}

// FirstLine returns the decoded first line of a text, without its end.
func FirstLine(data []byte) (string, error) {
	text, err := Decode(data)
	line, _, _ := bytes.Cut(text, []byte("\n"))
	return string(bytes.TrimRight(line, "\r")), err
}

// Encodings returns a text in each encoding that Decode reads and that has its characters.
func Encodings(text string) [][]byte {
	all := [][]byte{[]byte(text), []byte(bom + text)}
	if data, err := charmap.Windows1252.NewEncoder().Bytes([]byte(text)); err == nil {
		all = append(all, data)
	}
	for _, order := range []binary.AppendByteOrder{binary.LittleEndian, binary.BigEndian} {
		var data []byte
		for _, unit := range utf16.Encode([]rune(bom + text)) {
			data = order.AppendUint16(data, unit)
		}
		all = append(all, data)
		if utf16Order(data[2:]) != nil {
			all = append(all, data[2:])
		}
	}
	return all
}
