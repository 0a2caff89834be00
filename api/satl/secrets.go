// SPDX-License-Identifier: BSD-2-Clause

package satl

// SecretMatch is the body of POST /satl/v1/secrets/match. The response lists those of the IDs whose secret has the data.
type SecretMatch struct {
	IDs  []string
	Data []byte
}

// SecretSearch is the body of POST /satl/v1/secrets/find. The response has a SecretQuotes for each of the texts.
type SecretSearch struct {
	IDs   []string // of secrets. Those that do not exist are skipped
	Texts [][]byte
}

// SecretQuotes has the parts of a text that quote a secret, a line or a piece of it, or a password in it.
type SecretQuotes struct {
	Spans []Span `json:",omitempty"` // they may overlap
}

// Span is a part of a text.
type Span struct {
	Start int // the offset of its first byte
	End   int // the offset after its last byte
}
