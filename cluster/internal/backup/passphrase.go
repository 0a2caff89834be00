// SPDX-License-Identifier: BSD-2-Clause

package backup

import (
	"slices"
	"strings"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/unicode/norm"

	"satld/internal/util/textfile"
)

// A backup is encrypted with the string that the client made of its passphrase file:
//
//	0.2.0           the bytes of the first line, which JSON turned into valid UTF-8
//	0.3.0 to 0.7.0  the decoded first line, also of Windows-1252 and of UTF-16 without a byte order mark
//	later           textfile.FirstLine
//
// A restore tries them all, so it need not know the release or the encoding.

const byteOrderMark = "\ufeff"

var (
	utf16LE = unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM)
	utf16BE = unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM)
)

// passphraseForms returns what a backup may be encrypted with, the likeliest first. input is a typed
// passphrase, or the undecoded content of its file.
func passphraseForms(input string) (forms []string) {
	add := func(all ...string) {
		for _, form := range all {
			form = string([]rune(form))              // JSON replaced each invalid byte in this way
			hasNUL := strings.Contains(form, "\x00") // the API refuses that
			if form != "" && !hasNUL && !slices.Contains(forms, form) {
				forms = append(forms, form)
			}
		}
	}
	lines := decodedLines(input)
	add(lines...)
	add(undecodedLine(input))
	add(input, strings.TrimRight(input, "\r\n")) // the API accepts line ends in a passphrase
	for _, line := range lines {
		add(norm.NFC.String(line), norm.NFD.String(line))
		for _, end := range []string{"\r\n", "\n", ""} {
			add(line + end)
			for _, file := range filesWith(line + end) {
				add(undecodedLine(file))
			}
		}
	}
	return forms
}

// decodedLines returns the first line of a file. If textfile refuses the file, it returns that line in each encoding.
func decodedLines(file string) []string {
	if line, err := textfile.FirstLine([]byte(file)); err == nil {
		return []string{line}
	}
	file = strings.TrimPrefix(file, byteOrderMark)
	texts := []string{file}
	for _, e := range []encoding.Encoding{charmap.Windows1252, utf16LE, utf16BE} {
		if text, err := e.NewDecoder().String(file); err == nil {
			texts = append(texts, strings.TrimPrefix(text, byteOrderMark))
		}
	}
	var lines []string
	for _, text := range texts {
		lines = append(lines, undecodedLine(string(textfile.UnixLines([]byte(text)))))
	}
	return lines
}

func undecodedLine(file string) string {
	line, _, _ := strings.Cut(file, "\n")
	return strings.TrimRight(line, "\r")
}

// filesWith returns the files in which a text may have been saved.
func filesWith(text string) []string {
	files := []string{text, byteOrderMark + text}
	add := func(e encoding.Encoding, text string) {
		if file, err := e.NewEncoder().String(text); err == nil { // the encoding has all its characters
			files = append(files, file)
		}
	}
	add(charmap.Windows1252, text)
	add(utf16LE, byteOrderMark+text)
	add(utf16BE, byteOrderMark+text)
	return files
}
